// crdt/lineage/join.hpp – merges the concurrent changes of a counter or a hash. Pure functions. `EngineStore::apply`
// gathers the facts, and writes the result.
//
// The register still keeps the greater of two records (merge.hpp). If that winner has a lineage and lacks something that
// the loser says, the member at which they meet writes a *successor* just above both. It does not matter which of the
// two the member held. Once no record has news for another, the register alone makes all nodes agree.
#pragma once

#include <optional>

#include "crdt/lineage/change.hpp"
#include "crdt/lineage/encoding.hpp"
#include "crdt/register.hpp"

namespace geolru::crdt {

/// Returns whether two encoded lineages descend from one creation.
[[nodiscard]] bool have_same_birth(std::string_view a, std::string_view b);

/// Returns whether two lineages describe the same life of a key. Two created numbers without an addition stay apart,
/// because they may be locks, and the release of one would end the other.
[[nodiscard]] bool are_joinable(const LineageHead& a, const LineageHead& b, bool is_hash);

/// Returns the lineage with the changes of both. The join commutes, associates and is idempotent, apart from the order
/// of fields and runs. That needs one condition: neither side has forgotten a run which the other has extended.
/// Otherwise changes are lost, but none counts twice.
[[nodiscard]] Lineage join(Lineage a, Lineage b);

/// The record that a member writes above the winner of a merge.
struct Successor {
  enum class Kind : std::uint8_t {
    erase,       ///< An erase, a clear or a tag erase has ended the winner, although its version is lower.
    repetition,  ///< A set or a creation has ended the winner in that way. `content` is the loser's.
    reminder,  ///< `content` is the winner's, and remembers an earlier end of the key that the loser has shown.
    join,
  };
  Kind kind = Kind::erase;
  EncodedLineage content = {};
  bool has_losers_ttl = false;
};

/// Returns nullopt if the winner needs no successor. The winner has a value that may be served. The loser has such a
/// value, or is a tombstone or a stub, which may still have its lineage. `group_erased` is the last clear, or erase of one
/// of the winner's tags.
[[nodiscard]] std::optional<Successor> successor_of(const Incoming& winner, const Incoming& loser,
                                                    Hlc group_erased, const PlainRecordRules& rules,
                                                    WallMs now);

}  // namespace geolru::crdt
