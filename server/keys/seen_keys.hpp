// server/keys/seen_keys.hpp – remembers how a running transaction sees the keys whose stored state may differ.
// Use it only on the event loop's thread.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "server/keys/draft.hpp"

namespace geolru::server {

/// Redis lets no key expire inside a transaction, and rate limiters rely on that: after `SET k 0 EX 1 NX`, an
/// INCR must not create a counter without a TTL. So once a key that the transaction has seen has expired, the
/// commands that would keep its expiry run on its remembered state, and store nothing.
///
/// A transaction that erases a session and writes it again saves it, and is no logout. So that erase only hides
/// the key from the transaction, and is made at the end if the key has not been written after all.
class SeenKeys {
 public:
  /// Starts to remember. `slack` is how much earlier than this node a decider may see a key expire. At most
  /// `bytes_max` of keys and values are remembered.
  void begin(Ms slack, std::size_t bytes_max);
  /// Called when a request of the transaction has been served.
  void on_served();
  using Keys = std::set<std::string, std::less<>>;
  /// Returns the keys that are still hidden, which the caller must erase.
  [[nodiscard]] Keys end() { return std::exchange(*this, {}).hidden_; }
  [[nodiscard]] const Keys& hidden() const { return hidden_; }
  [[nodiscard]] bool is_active() const { return bytes_max_ != 0; }

  /// Notes the state in which a command has left a key.
  void note(std::string_view key, const Draft& draft);
  void forget(std::string_view key);
  void forget_all() {
    keys_.clear();
    bytes_ = 0;
  }
  /// Returns whether a key with this TTL is worth remembering.
  [[nodiscard]] bool remembers(Ms ttl) const { return is_active() && ttl <= ttl_max; }

  /// Returns whether the key may expire while the next command is on its way to the key's decider.
  [[nodiscard]] bool is_ending(std::string_view key) const;
  /// For a key that is absent: returns its remembered state if it has expired, and otherwise null.
  [[nodiscard]] const Expired* find_expired(std::string_view key) const;
  /// Hides a key from `find_expired` for the present request, which would not keep the key's expiry.
  void set_aside(std::string_view key) { keys_.find(key)->second.set_aside_for = request_; }

 private:
  /// A transaction lasts longer than this only if its client stops reading.
  static constexpr Ms ttl_max{60'000};
  struct Seen {
    Expired state;
    std::size_t set_aside_for = 0;
  };

  std::map<std::string, Seen, std::less<>> keys_;
  Keys hidden_;
  std::size_t bytes_ = 0, bytes_max_ = 0;
  std::size_t request_ = 1;
  Ms slack_{}, request_began_{};
};

}  // namespace geolru::server
