// fuzz/merge_model.hpp – says what a store with enough memory must hold after some records have arrived.
// Serialised.
//
// The model shares no rule with crdt/: it has its own order, expiry, clears and tag erases. For each key hash it
// keeps all arrivals of the greatest write, and derives every answer from those sets when it is asked.
//
// "Twins" are writes that differ only in their content. Only a cloned process makes them.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "crdt/store/write.hpp"

namespace merge_model {

using namespace geolru::crdt;

/// The times are a few milliseconds, so that random histories meet each boundary exactly.
inline constexpr Ms max_ttl{8}, max_drift{2}, retention{12};

/// Returns the tag of the server's database 1, whose entries survive a flush.
inline Tag database_one() { return tag_of(hash_key("geolru:db1", 0)); }

struct Content {
  std::string key;
  std::string_view value;
  std::string attributes;  ///< The encoded attributes, which the model never decodes.
  std::set<Tag> tags;
  Ms fresh_for{};

  friend bool operator==(const Content&, const Content&) = default;
};

/// A write in the form in which it arrives.
struct Record {
  Meta meta;
  std::optional<Content> content;  ///< Empty for a stub or an erase.
  bool is_too_large = false;       ///< The value exceeds the store's capacity. It is sent or only announced.
  Hlc unsafe_up_to;                ///< See `ApplyRules`.
};

/// Returns a tuple that is greater for the write that wins.
inline auto rank(const Meta& meta) {
  return std::tuple{meta.as_of.raw, meta.stamp.origin, meta.stamp.hlc.raw, meta.deleted, meta.ttl_ms};
}

class Model {
 public:
  /// Called with each wall time and each stamp that the store sees.
  void see(WallMs time) { now_ = std::max(now_, time); }

  /// Adds a record, and returns the results that `apply` may give. `served` is the value that a read of the
  /// record's key returned just before, or null. It matters only up to `unsafe_up_to`.
  std::set<Applied> add(const Record& record, const Content* served) {
    const Meta& meta = record.meta;
    if (is_past_retention(meta)) return {Applied::forgettable};
    if (record.content && hash_key(record.content->key, 0) != meta.hash) return {Applied::refused};
    const Arrival arrival{record, is_doubtful(record, served)};
    Arrivals& arrivals = arrivals_[meta.hash];
    if (!arrivals.empty() && rank(meta) < rank(arrivals[0].meta)) {
      if (is_past_retention(arrivals[0].meta)) return {Applied::unchanged, Applied::stubbed};
      return {Applied::unchanged};
    }
    if (!arrivals.empty() && rank(meta) > rank(arrivals[0].meta)) arrivals.clear();
    const bool is_repeated = std::ranges::any_of(arrivals, [&](const Arrival& earlier) {
      return !earlier.is_doubtful && earlier.content == record.content;
    });
    arrivals.push_back(arrival);
    const bool is_kept = has_trusted_value(arrival) && may_keep(meta.hash, &*record.content);
    if (arrivals.size() == 1) return {is_kept ? Applied::stored : Applied::stubbed};
    if (!record.content) return {Applied::unchanged};
    if (has_lost_twin(arrivals)) return {Applied::unchanged, Applied::stubbed, Applied::stored};
    if (is_repeated) return {Applied::unchanged};
    if (is_kept) return {Applied::stored};
    if (may_keep(meta.hash, nullptr)) return {Applied::unchanged, Applied::stubbed};
    return {Applied::unchanged};
  }

  /// Returns the greatest write of a key hash, or null.
  [[nodiscard]] const Meta* winner(KeyHash hash) const {
    const auto found = arrivals_.find(hash);
    return found == arrivals_.end() ? nullptr : &found->second[0].meta;
  }
  /// Returns whether a store may have forgotten this write.
  [[nodiscard]] bool is_past_retention(const Meta& meta) const {
    return meta.stamp.hlc.ms() + retention <= now_;
  }
  [[nodiscard]] bool is_fresh(const Meta& meta, const Content& content) const {
    return meta.as_of.ms() + content.fresh_for > now_;
  }
  /// Returns whether a write has the time of the last clear, so that only their origins order them.
  [[nodiscard]] bool ties_with_clear(const Meta& meta) const {
    const Meta* const clear = winner(clear_hash);
    return clear != nullptr && clear->as_of.raw == meta.as_of.raw;
  }

  /// Returns the values that a store may keep for a key hash; null stands for no value. There is exactly one
  /// answer unless a twin was lost.
  [[nodiscard]] std::vector<const Content*> values(KeyHash hash) const {
    if (!is_in_force(hash)) return {nullptr};
    const Arrivals& arrivals = arrivals_.at(hash);
    std::vector<const Content*> usable;
    for (const Arrival& arrival : arrivals) {
      if (is_usable(arrival)) usable.push_back(&*arrival.content);
    }
    if (usable.empty() || has_lost_twin(arrivals)) {
      usable.push_back(nullptr);
      return usable;
    }
    return {std::ranges::max(usable, {}, [](const Content* content) {
      return std::tuple{hash_content(content->value), content->key, content->value, content->attributes};
    })};
  }

  /// Returns whether a reader should fetch the key's value from a peer, or nullopt if a twin was lost.
  [[nodiscard]] std::optional<bool> is_wanted(KeyHash hash) const {
    if (!is_in_force(hash)) return false;
    const Arrivals& arrivals = arrivals_.at(hash);
    if (has_lost_twin(arrivals)) return std::nullopt;
    return !arrivals[0].is_too_large && std::ranges::none_of(arrivals, has_trusted_value);
  }
  /// Returns whether the key's value is wanted, and its stub did not arrive in doubt.
  [[nodiscard]] std::optional<bool> is_awaited(KeyHash hash) const {
    const std::optional<bool> wanted = is_wanted(hash);
    return wanted == true ? !arrivals_.at(hash)[0].is_doubtful : wanted;
  }

 private:
  struct Arrival : Record {
    bool is_doubtful = false;
  };
  using Arrivals = std::vector<Arrival>;  // In the order of arrival, and never empty.

  static bool has_trusted_value(const Arrival& arrival) {
    return arrival.content && !arrival.is_doubtful && !arrival.is_too_large;
  }

  /// A forgotten write may have replaced a record up to `unsafe_up_to`. That is ruled out for a backdated value
  /// with a later stamp, if the key serves a value that has all of the record's tags.
  static bool is_doubtful(const Record& record, const Content* served) {
    if (record.meta.as_of.raw > record.unsafe_up_to.raw) return false;
    return !record.content || record.meta.stamp.hlc.raw <= record.unsafe_up_to.raw || served == nullptr ||
           !std::ranges::includes(served->tags, record.content->tags);
  }

  /// Returns whether the winner of a key hash is a set that has neither expired nor been cleared.
  [[nodiscard]] bool is_in_force(KeyHash hash) const {
    const Meta* const meta = winner(hash);
    if (meta == nullptr || meta->deleted || meta->as_of.ms() + Ms{meta->ttl_ms} <= now_) return false;
    const Meta* const clear = winner(clear_hash);
    return clear == nullptr ||
           std::pair{meta->as_of.raw, meta->stamp.origin} > std::pair{clear->as_of.raw, clear->stamp.origin};
  }

  [[nodiscard]] bool is_erased_by_tag(const Meta& meta, const Content& content) const {
    const auto erases = [&](Tag tag) {
      const Meta* const erase = winner(tag_hash(tag));
      return erase != nullptr && erase->as_of.raw >= meta.as_of.raw;
    };
    return std::ranges::any_of(content.tags, erases) ||
           (erases(database_zero) && !content.tags.contains(database_one()));
  }

  [[nodiscard]] bool is_usable(const Arrival& arrival) const {
    return has_trusted_value(arrival) && !is_erased_by_tag(arrival.meta, *arrival.content);
  }

  /// Returns whether one twin was doubtful, too large or erased by a tag, and another has a trusted value. A
  /// stub cannot be compared with a value, so the order of arrival then decides which twin stays, if any.
  [[nodiscard]] bool has_lost_twin(const Arrivals& arrivals) const {
    return std::ranges::any_of(arrivals, [&](const Arrival& lost) {
      const auto is_twin = [&](const Arrival& other) {
        return has_trusted_value(other) && other.content != lost.content;
      };
      const bool is_lost = lost.is_too_large || (lost.content && !is_usable(lost));
      return is_lost && std::ranges::any_of(arrivals, is_twin);
    });
  }

  [[nodiscard]] bool may_keep(KeyHash hash, const Content* content) const {
    return std::ranges::any_of(values(hash), [&](const Content* value) {
      return value == nullptr || content == nullptr ? value == content : *value == *content;
    });
  }

  WallMs now_{};
  std::map<KeyHash, Arrivals> arrivals_;
};

}  // namespace merge_model
