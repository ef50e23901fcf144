// server/keys/drafts.hpp – the keys that one command or script uses, each with its uncommitted changes (its
// draft). Use it only on the event loop's thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "server/keys/draft.hpp"
#include "server/keys/seen_keys.hpp"

namespace geolru::server {

/// Supplies the entries from which drafts start.
class EntrySource {
 public:
  /// Returns whether the key was gathered, or this node can tell its state without a fetch.
  [[nodiscard]] virtual bool knows(std::string_view key) = 0;
  /// Returns the entry of a gathered key, or else what this node holds.
  [[nodiscard]] virtual std::optional<FetchedEntry> entry(std::string_view key) const = 0;

 protected:
  ~EntrySource() = default;
};

/// The keys for which one run of a command has returned a value, and those for which it has returned none.
struct ReadCounts {
  std::size_t hits = 0, misses = 0;
};

class Drafts {
 public:
  /// If `seen` is given, a key that has expired during the transaction looks as if it were still there.
  Drafts(EntrySource& source, ExpiryRules rules, const SeenKeys* seen = nullptr)
      : source_{source}, rules_{rules}, seen_{seen} {}

  /// Returns the draft of a stored key. `is_read` is false if the key's present value cannot matter.
  [[nodiscard]] Draft& at(std::string_view key, bool is_read) {
    if (const auto found = drafts_.find(key); found != drafts_.end()) return found->second;
    if (is_read && !source_.knows(key)) unfetched_.emplace_back(key);
    Draft& draft = insert(key, source_.entry(key));
    if (seen_ == nullptr) return draft;
    if (seen_->hidden().contains(key)) draft.hide();
    if (const Expired* const expired = draft.exists() ? nullptr : seen_->find_expired(key))
      draft.pretend(*expired);
    return draft;
  }
  /// Adds a draft that starts from the entry `seen`, without looking the key up.
  Draft& insert(std::string_view key, std::optional<FetchedEntry>&& seen) {
    bytes_ += 2 * (draft_bytes + key.size());
    return drafts_.try_emplace(std::string{key}, std::move(seen), rules_, bytes_).first->second;
  }
  /// Adds a draft that goes on from the uncommitted changes of other commands.
  void adopt(std::string_view key, const Draft& so_far) {
    drafts_.try_emplace(std::string{key}, so_far, bytes_);
  }

  [[nodiscard]] DraftsByKey& all() { return drafts_; }
  /// Called for each key after each command of a script or a step. Limits the hashes that stay decoded for reads, because
  /// `bytes` does not count them.
  void note_use(std::string_view key) {
    const auto found = drafts_.find(key);
    if (found == drafts_.end()) return;
    Draft& draft = found->second;
    if (!draft.caches_fields() || std::ranges::find(decoded_, &draft) != decoded_.end()) return;
    decoded_.push_back(&draft);
    if (decoded_.size() <= decoded_max) return;
    decoded_.front()->drop_cached_fields();
    decoded_.erase(decoded_.begin());
  }
  /// Records a renewal that `session_slack` has left out.
  void note_skipped_renewal() { ++skipped_renewals_; }
  [[nodiscard]] std::size_t skipped_renewals() const { return skipped_renewals_; }

  /// The keys that were read although they had not been gathered, and that another node may hold. If there
  /// are any, the drafts are worthless, and the command must run again after a fetch.
  [[nodiscard]] const std::vector<std::string>& unfetched() const { return unfetched_; }

  void count_read(bool is_hit) { ++(is_hit ? reads_.hits : reads_.misses); }
  [[nodiscard]] ReadCounts reads() const { return reads_; }

  /// The approximate memory of the drafts and their new values.
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  /// About the size of a draft. It is fixed, so that the same scripts fit `max_script_bytes` in every release.
  static constexpr std::size_t draft_bytes = 368;
  static constexpr std::size_t decoded_max = 16;

  EntrySource& source_;
  ExpiryRules rules_;
  const SeenKeys* seen_;
  std::size_t bytes_ = 0;
  ReadCounts reads_;
  std::size_t skipped_renewals_ = 0;
  DraftsByKey drafts_;
  std::vector<Draft*> decoded_;  // The drafts that may cache fields, oldest first.
  std::vector<std::string> unfetched_;
};

}  // namespace geolru::server
