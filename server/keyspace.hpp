// server/keyspace.hpp – the writes of clients. Loop-bound.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <geolru/cache.hpp>

#include "server/client.hpp"
#include "server/draft.hpp"
#include "server/tracking.hpp"

namespace geolru::server {

using Entry = std::pair<std::string_view, std::string_view>;

/// Every write of a client goes through this class, which tags it with the client's database, notes it for
/// WAIT, and invalidates the caches of tracking clients. Keys are stored keys, with their database's prefix.
class Keyspace {
 public:
  Keyspace(Cache& cache, Tracking& tracking, const Options& options);

  [[nodiscard]] ExpiryRules rules() const { return rules_; }

  /// Writes the changes of a command.
  void commit(Client& writer, const DraftsByKey& drafts);

  /// Sets strings without reading them. `lifetime` must be neither over nor kept.
  void set_many(Client& writer, std::span<const Entry> entries, Lifetime lifetime);

  void erase_tag(Client& writer, std::string_view tag);

  /// Flushing database 0 empties all databases.
  void flush(Client& writer, unsigned database);

 private:
  void commit(Client& writer, std::string_view key, const Draft& draft);
  [[nodiscard]] SetOptions options_for(unsigned database, Lifetime lifetime,
                                       std::vector<std::string> tags) const;
  void note_write(Client& writer, WriteToken token, std::string_view key);

  Cache& cache_;
  Tracking& tracking_;
  ExpiryRules rules_;
};

}  // namespace geolru::server
