// gossip/cluster/watermarks.hpp – what this node has closed, and when each origin last moved. Serialised.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "crdt/retention_priority.hpp"
#include "crdt/stamps.hpp"
#include "gossip/core/stamps.hpp"

namespace geolru::gossip {

/// The origins that a node knew of at some time, by origin.
struct KnownOrigins {
  std::vector<Origin> origins;
  std::uint64_t hash = 0;  ///< Equal lists have equal hashes.
};

class Watermarks {
 public:
  /// closed(o), sorted by origin.
  [[nodiscard]] const Stamps& all() const { return stamps_; }
  [[nodiscard]] Hlc of(Origin origin) const { return crdt::find_stamp(stamps_, origin); }

  /// Raises closed(o). True if it moved. An origin of which nothing was known counts as silent for `quiet` already.
  bool advance(Origin origin, Hlc to, SteadyMs now, Ms quiet = {});

  /// How much of a close that lies ahead of this node's wall time counts.
  struct Admissible {
    Hlc counts;  ///< No more than this. A close at c is one at every time before it, too;
    Hlc trusted;  ///< unless it lies beyond this: by so late a clock its sender may have forgotten what lives here.
  };
  /// The same, but what does not count yet does when `count_up_to` comes to it.
  void advance(Origin origin, Hlc to, const Admissible& admissible, SteadyMs now, Ms quiet = {});
  /// Whether some close waits for its time.
  [[nodiscard]] bool has_early_watermarks() const { return !ahead_.empty(); }
  void count_up_to(const Admissible& admissible, SteadyMs now);

  /// Rises with every row.
  [[nodiscard]] std::uint64_t revision() const { return revision_; }
  /// Calls `visit(origin, closed)` for the rows that have risen since then, by origin.
  template <typename Visit>
  void for_each_since(std::uint64_t revision, Visit visit) const {
    for (std::size_t i = 0; i < stamps_.size(); ++i) {
      if (rows_[i].revision > revision) visit(stamps_[i].first, stamps_[i].second);
    }
  }

  /// The origins of closed(). All callers share one list, while it stays the same.
  [[nodiscard]] std::shared_ptr<const KnownOrigins> known();

  /// How long closed(o) has stood still; Ms::max() for an origin never heard of.
  [[nodiscard]] Ms stalled_for(Origin origin, SteadyMs now) const;

  /// Empty, or the invariant that does not hold.
  [[nodiscard]] std::string_view check() const {
    const bool is_sorted = std::ranges::is_sorted(stamps_, {}, &Stamps::value_type::first);
    return is_sorted && rows_.size() == stamps_.size() ? std::string_view{} : "each closed stamp has its row";
  }

  [[nodiscard]] bool is_full() const;
  /// Remembers that an origin is or was a member's, while its row is here.
  void note_member(Origin origin);
  [[nodiscard]] bool was_member(Origin origin) const;
  /// Drops so many rows, of the origins that matter least, and closed longest ago. These may be told once more.
  void drop(std::size_t count, const crdt::PriorityOf& priority_of);

  /// Drops origins closed before `horizon`: whatever they wrote has expired everywhere.
  void forget_before(WallMs horizon);

 private:
  struct Row {
    SteadyMs moved_at{};
    std::uint64_t revision = 0;
    bool was_member = false;
  };
  [[nodiscard]] std::optional<std::size_t> place_of(Origin origin) const;
  template <typename Stays>
  void keep_rows(Stays stays);

  Stamps stamps_;
  Stamps ahead_;           // The highest close each origin was given, where it lies above closed_.
  std::vector<Row> rows_;  // Invariant: of the same origins as closed_.
  std::uint64_t revision_ = 0;
  std::shared_ptr<const KnownOrigins> known_;  // Invariant: the origins of closed_, if any.
};

}  // namespace geolru::gossip
