// server/keys/keyspace.hpp – applies clients' writes to the cache. Use it only on the event loop's thread.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <geolru/cache.hpp>

#include "server/config/settings.hpp"
#include "server/keys/client.hpp"
#include "server/keys/drafts.hpp"
#include "server/keys/tracking.hpp"

namespace geolru::server {

using Entry = std::pair<std::string_view, std::string_view>;

/// Every write of a client goes through this class, which tags it with the client's database, notes it for
/// WAIT and for its confirmation, and invalidates the caches of tracking clients. Keys are stored keys, with
/// their database's prefix.
class Keyspace {
 public:
  Keyspace(Cache& cache, Tracking& tracking, const Settings& settings);

  [[nodiscard]] ExpiryRules rules() const;

  /// Throws CommandError if a changed key is too long. Called before any of the changes is written.
  static void check_keys(const DraftsByKey& drafts);
  /// Throws TRYAGAIN if one of the keys is a withheld session or kept key, because a miss would log its user out.
  void require_sessions(std::span<const std::string_view> keys) const;
  [[nodiscard]] bool is_session(std::string_view key) const;
  /// Returns true if `session_slack` applies to the key.
  [[nodiscard]] bool has_slack(std::string_view key) const {
    return session_slack_ > Ms::zero() && is_session(key);
  }
  /// Gives the draft of an existing key a new lifetime, unless that is a renewal within `session_slack`.
  void set_lifetime(Drafts& drafts, std::string_view key, Lifetime lifetime) const;
  /// Returns true if the rule of `database_keys` applies to the key.
  [[nodiscard]] bool is_row(std::string_view key) const;
  /// Returns the words for a key in the log. A listed key's id may be a secret, so only its prefix appears.
  [[nodiscard]] std::string name_to_log(std::string_view key) const;
  /// Returns false if `commit` can write the draft.
  [[nodiscard]] bool needs_decider(std::string_view key, const Draft& draft) const {
    return draft.depends_on_seen() || draft.is_emptied() ||
           ((draft.is_add() || draft.is_save()) && is_session(key));
  }
  /// Writes a draft without asking a decider. The change must not depend on the key's previous entry.
  void commit(Client& writer, std::string_view key, const Draft& draft);

  /// Returns the arguments of `Cache::swap_async` that commit a draft. They refer to the draft.
  [[nodiscard]] std::pair<EntryChange, AtomicOptions> swap_for(std::string_view key,
                                                               const Draft& draft) const;
  /// The same for an increment, a new lifetime or both, which the decider applies to whatever entry it has.
  [[nodiscard]] std::pair<EntryChange, AtomicOptions> swap_for(std::string_view key, const Draft& draft,
                                                               std::optional<std::int64_t> added,
                                                               Lifetime lifetime) const;
  /// The same for an erase that gives up soon. The caller must then call `erase`.
  [[nodiscard]] std::pair<EntryChange, AtomicOptions> swap_for_erase() const;
  void erase(Client& writer, std::string_view key) { note_write(writer, cache_.erase(key), key); }
  /// Ends a hold, or the reservation that follows a conflict, unless `turn` is 0.
  void end_reservation(std::string_view key, std::uint64_t turn) const;
  [[nodiscard]] AtomicOptions atomic_options() const { return atomic_options_; }
  /// Returns the options of a call that fails soon if its decider is silent.
  [[nodiscard]] AtomicOptions impatient_options() const;
  /// Records a write for the client's next WAIT. If the setting `confirm_writes` is on, also delays the
  /// client's reply until the neighbours have applied the write. Pass `is_confirmed` to skip that delay.
  void note_token(Client& writer, WriteToken token, bool is_confirmed = false, bool is_large = false) const;
  /// Called when a decider has written a key for the client.
  void note_write(Client& writer, WriteToken token, std::string_view key, bool is_confirmed = false,
                  bool is_large = false);

  /// Sets strings without reading them. `lifetime` must be neither over nor kept.
  void set_many(Client& writer, std::span<const Entry> entries, Lifetime lifetime);

  void erase_tag(Client& writer, std::string_view tag);

  /// Empties one database, or all of them.
  void flush(Client& writer, std::optional<unsigned> database);

 private:
  [[nodiscard]] bool is_slight_renewal(const Draft& draft, Lifetime lifetime) const;
  /// Returns an upper bound of the expiry that a renewal can give the entry. Times count from the Unix epoch.
  [[nodiscard]] Ms latest_expiry(const FetchedEntry& entry, Ms ttl, Ms now) const;
  [[nodiscard]] AtomicOptions options_of_swap(const Draft& draft, std::size_t value_bytes) const;
  [[nodiscard]] SetOptions options_for(unsigned database, Lifetime lifetime,
                                       std::vector<std::string> tags) const;

  Cache& cache_;
  Tracking& tracking_;
  const Options& options_;
  AtomicOptions atomic_options_;
  Ms session_slack_;
  bool confirms_writes_;
};

}  // namespace geolru::server
