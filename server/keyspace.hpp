// server/keyspace.hpp – the writes of clients, and Redis' view of expiry. Loop-bound.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <geolru/cache.hpp>

#include "server/client.hpp"
#include "server/tracking.hpp"

namespace geolru::server {

using Ms = std::chrono::milliseconds;
using Entry = std::pair<std::string_view, std::string_view>;

/// Returns the time since the Unix epoch.
[[nodiscard]] Ms unix_time();

/// The lifetime that a command gives a key.
struct Lifetime {
  enum class Kind : std::uint8_t {
    standard,    ///< The cache's default TTL.
    limited,     ///< `ttl`. Zero or less erases the key.
    persistent,  ///< As long as the cache allows.
    kept,        ///< That of the replaced value, whose tags stay too.
  };
  Kind kind = Kind::standard;
  Ms ttl{};

  friend bool operator==(const Lifetime&, const Lifetime&) = default;
  [[nodiscard]] bool is_over() const { return kind == Kind::limited && ttl <= Ms::zero(); }
};

struct Expiry {
  Ms at{};  ///< Since the Unix epoch.
  Ms left{};
  bool is_persistent = false;
};

/// Every write of a client goes through this class, which tags it with the client's database, notes it for
/// WAIT, and invalidates the caches of tracking clients. Keys are stored keys, with their database's prefix.
///
/// Every entry of the cache expires, but clients rely on keys without a TTL: a rate limiter sends EXPIRE only
/// if TTL answers -1. So an entry that was written with all of `max_ttl` counts as persistent, and a TTL that
/// a client gives is kept below `max_ttl`.
class Keyspace {
 public:
  Keyspace(Cache& cache, Tracking& tracking, Ms max_ttl)
      : cache_{cache}, tracking_{tracking}, max_ttl_{max_ttl} {}

  /// Returns nullopt if this node does not hold the key.
  [[nodiscard]] std::optional<Expiry> expiry(std::string_view key) const;

  void set(Client& writer, Entry entry, Lifetime lifetime, std::vector<std::string> tags = {});

  /// `lifetime` must be neither over nor kept.
  void set_many(Client& writer, std::span<const Entry> entries, Lifetime lifetime);

  /// Replaces the value by the result of `change`, unless that is nullopt. The key keeps its tags. Returns
  /// whether it was written.
  using Change = std::function<std::optional<std::string>(std::optional<std::string_view> held)>;
  bool update(Client& writer, std::string_view key, Lifetime lifetime, const Change& change);

  /// Writes the value again with another lifetime, or erases the key if that lifetime is over. Returns false
  /// if there was no value to write again.
  bool change_lifetime(Client& writer, std::string_view key, Lifetime lifetime);

  /// Erases the key in the whole cluster.
  void erase(Client& writer, std::string_view key);

  void erase_tag(Client& writer, std::string_view tag);

  /// Flushing database 0 empties all databases.
  void flush(Client& writer, unsigned database);

 private:
  [[nodiscard]] SetOptions options_for(const Client& writer, Lifetime lifetime,
                                       std::vector<std::string> tags) const;
  void note_write(Client& writer, WriteToken token, std::string_view key);

  Cache& cache_;
  Tracking& tracking_;
  Ms max_ttl_;
};

}  // namespace geolru::server
