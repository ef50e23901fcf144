#include "crdt/merge.hpp"

#include <algorithm>

#include "crdt/attributes.hpp"

namespace geolru::crdt {
namespace {

/// Returns whether a forgotten write may have ended the incoming value.
///
/// A held value that is still current rules that out, provided it has all tags of the incoming value. This
/// exception matters for amendments, whose version is about as old as the value that they amend. Without it,
/// a node would discard amended values whenever their sender lags a little.
bool is_doubtful(const HeldRecord& held, const Incoming& incoming, const MergeFacts& facts) {
  if (incoming.meta.as_of > facts.unsafe_up_to) return false;
  if (!facts.is_held_current || !may_keep_value(incoming, facts)) return true;
  return !std::ranges::includes(Attributes{held.record.attributes}.tags(),
                                Attributes{incoming.attributes}.tags());
}

/// Returns whether a stub has overtaken its value. The early lane of a late stream sends stubs, and so does a
/// full node that repairs a peer, while the writer's stream still carries the values. A stub whose value was
/// evicted does not wait for it. A tombstone may have overtaken the lineage of an emptied hash.
bool awaits_value(const HeldRecord& held) {
  return !held.record.has_value && (held.absence == Absence::never_came || held.absence == Absence::doubtful);
}

/// Considers everything but tag erases.
bool is_in_force(const HeldRecord& held, const Incoming& incoming, const MergeFacts& facts) {
  return may_keep_value(incoming, facts) && !is_doubtful(held, incoming, facts) &&
         incoming.meta.version() > facts.cleared;
}

}  // namespace

bool may_keep_value(const Incoming& incoming, const MergeFacts& facts) {
  return incoming.has_value && !facts.no_space && incoming.meta.expires() > facts.now &&
         incoming.meta.stamp.hlc > facts.unsafe_up_to;
}

bool is_servable(const HeldRecord& held, const Incoming& incoming, const MergeFacts& facts) {
  return is_in_force(held, incoming, facts) && !facts.is_tag_erased;
}

Merged merge(const HeldRecord& held, const Incoming& incoming, const MergeFacts& facts) {
  const std::weak_ordering order = compare(held.record, incoming);
  if (order > 0) return {Merged::Holds::held_record};

  const bool has_value = is_in_force(held, incoming, facts);
  if (order == 0 && !(has_value && awaits_value(held))) return {Merged::Holds::held_record};

  if (!has_value) {
    const Absence absence = is_doubtful(held, incoming, facts) ? Absence::doubtful : Absence::never_came;
    return {Merged::Holds::incoming_stub, facts.no_space.value_or(absence)};
  }
  if (facts.is_tag_erased) return {Merged::Holds::incoming_stub, Absence::tag_erased};
  return {Merged::Holds::incoming_value};
}

}  // namespace geolru::crdt
