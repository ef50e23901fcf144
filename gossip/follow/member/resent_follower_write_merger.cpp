#include "gossip/follow/member/resent_follower_write_merger.hpp"

#include <algorithm>

namespace geolru::gossip {

/// Returns true unless the write is in this node's own stream, or every peer is known to have it.
bool ResentFollowerWriteMerger::may_be_lacked(const Stamp& write) const {
  return write.origin != store_.self() && links_.any_established([&](const Link& link) {
    return link.peer().origin != write.origin && link.progress.watermarks().find(write.origin) < write.hlc;
  });
}

bool ResentFollowerWriteMerger::merge_answered(Now now, const crdt::Incoming& record, Notices& notices) {
  const crdt::Meta& meta = record.meta;
  const std::optional<crdt::Outgoing> held = store_.peek(meta.hash);
  if (replica_.covers(meta.stamp) || (held && crdt::compare({.meta = held->meta}, record) >= 0)) {
    // A full member may have kept only the stub, while the key's surviving owner never got the write.
    const bool is_revived =
        held && !held->block && held->meta.stamp == meta.stamp &&
        store_.revive(record, replica_.rules_for_follower(), now.wall) == crdt::Applied::stored;
    if (held && !is_revived && may_be_lacked(held->meta.stamp)) store_.forward(meta.hash);
    return true;
  }
  // A rule may have put a recent set below a GC horizon, where its stub would end the session on all nodes.
  if (record.has_value && store_.has_rule(record.key) && meta.as_of <= forgotten_for(record)) {
    crdt::Incoming set = record;
    set.meta.as_of = meta.stamp.hlc;
    if (const WallMs from = meta.stamp.hlc.ms(); !store_.cap().is_unlimited(meta.lifetime()))
      set.meta.ttl_ms = crdt::encode_ttl(from, std::max(meta.expires() - from, Ms{1}));
    return write_unanswered(now, set, Origin::none, notices);
  }
  const auto admitted = store_.clock().admit(meta.stamp.hlc, now.wall);
  if (!admitted) return false;
  crdt::Applied applied = crdt::Applied::outdated;
  while (applied == crdt::Applied::outdated) {
    const crdt::ApplyRules rules = replica_.rules_for_follower();
    // Below a GC horizon, a tombstone would hide a later value that this node has forgotten. A stub lets
    // readers fetch that value.
    crdt::Incoming merged = record;
    if (meta.as_of <= rules.unsafe_for(record, store_.options().key_rules) && meta.hash != crdt::clear_hash &&
        !crdt::is_tag_erase(meta))
      merged = {.meta = {meta.hash, meta.stamp, meta.as_of, meta.ttl_ms}};
    applied = replica_.apply(now, merged, *admitted, rules);
  }
  return applied != crdt::Applied::refused;
}

/// Returns whether `held` may be a record of an unanswered set, and lacks a value that the set can supply. The
/// member `sent_to` may have executed the set, and any member may have merged an earlier repetition. If `held`
/// is another caller's write, that was concurrent with the set's call, so either of the two may win.
bool ResentFollowerWriteMerger::may_be_stub_of(Now now, const crdt::Meta& held, const crdt::Incoming& set,
                                               Origin sent_to) {
  const Hlc forgotten_up_to = forgotten_for(set);
  const bool has_rule = store_.has_rule(set.key), has_same_ttl = held.ttl_ms == set.meta.ttl_ms;
  const bool is_alike = has_rule || (held.as_of == held.stamp.hlc && has_same_ttl);
  const bool is_of_call = held.stamp.origin == sent_to && is_alike && held.stamp.hlc <= set.meta.stamp.hlc &&
                          held.stamp.hlc > forgotten_up_to;
  const bool is_of_repetition =
      !has_rule && held.as_of == set.meta.as_of && has_same_ttl && held.as_of > forgotten_up_to;
  return set.has_value && (is_of_call || is_of_repetition) &&
         store_.wanted(held.hash, now.wall) == held.version();
}

bool ResentFollowerWriteMerger::has_stub_of_call(Now now, const crdt::Incoming& set, Origin sent_to) {
  const std::optional<crdt::Outgoing> held = store_.peek(set.meta.hash);
  return held && held->meta.stamp.origin == sent_to && held->meta.stamp.hlc >= set.meta.as_of &&
         may_be_stub_of(now, held->meta, set, sent_to);
}

bool ResentFollowerWriteMerger::write_unanswered(Now now, crdt::Incoming set, Origin sent_to,
                                                 Notices& notices) {
  crdt::Meta& meta = set.meta;
  const crdt::TtlCap cap = store_.options().cap();
  if (!store_.clock().admit(meta.as_of, now.wall)) return false;
  if (meta.as_of.ms() + cap.span() <= store_.clock().now(now.wall)) return true;
  const std::optional<crdt::Outgoing> held = store_.peek(meta.hash);
  const bool has_rule = set.has_value && store_.has_rule(set.key);
  // The sets of a key with a rule compete as of earlier times, so only their stamps show their order.
  if (const Hlc held_at = !held      ? Hlc{}
                          : has_rule ? held->meta.stamp.hlc
                                     : held->meta.as_of;
      held && held_at >= meta.as_of) {
    if (held->block || !may_be_stub_of(now, held->meta, set, sent_to)) {
      if (may_be_lacked(held->meta.stamp)) store_.forward(meta.hash);
      notices.others.push_back(held->meta);
      return true;
    }
    // The value is not put back under the stub's stamp, since other nodes may hold another value under it.
    meta.as_of = crdt::load_time_after(held_at);
  }
  if (has_rule && may_store(now, set, held, forgotten_for(set))) {
    const crdt::EntryOptions entry = crdt::options_of(crdt::Attributes{set.attributes}, meta.lifetime());
    const crdt::Operation operation{.key = set.key,
                                    .action = crdt::Operation::Action::set,
                                    .value = set.value,
                                    .ttl = std::max(meta.lifetime() - entry.stale_for, Ms{1}),
                                    .entry = entry};
    const crdt::Decision made =
        store_.execute(operation, {.lacks_nothing = true, .made_at = meta.as_of}, now.wall);
    if (made.meta) notices.made.push_back(*made.meta);
    return true;
  }
  // A set without its value does not name its key.
  const std::string_view key = set.has_value || !held || !held->block ? set.key : held->block->key();
  const bool may_be_kept = key.empty() || store_.options().key_rules.keeps(key);
  // The stamp need not be taken under the shard's lock, because watermarks are ticked by this same engine.
  meta.stamp = {store_.clock().tick(now.wall), store_.self()};
  const crdt::AdmittedHlc admitted = store_.clock().admit(meta.stamp.hlc, meta.stamp.hlc.ms()).value();
  crdt::Applied applied = crdt::Applied::outdated;
  while (applied == crdt::Applied::outdated) {
    crdt::ApplyRules rules = replica_.rules_for_follower();
    rules.provenance = crdt::Provenance::written;
    if (!may_store(now, set, held, rules.unsafe_for(set, store_.options().key_rules))) {
      // The stub removes older values. It lasts long, so that readers go on asking for a later one.
      set = {.meta = {meta.hash, meta.stamp, meta.as_of, crdt::encode_ttl(meta.as_of.ms(), cap.longest())}};
      rules.unsafe_up_to = meta.stamp.hlc;
      if (may_be_kept) replica_.kept_losses().on_repetition(now);
    }
    applied = replica_.apply(now, set, admitted, rules);
  }
  if (applied == crdt::Applied::stored) notices.made.push_back(meta);
  if (applied == crdt::Applied::stubbed) notices.others.push_back(meta);
  if (applied == crdt::Applied::stubbed && options_.on_repeated_stub) options_.on_repeated_stub(meta);
  return applied != crdt::Applied::refused;
}

/// Returns whether a set has its value, and no write that this node has forgotten can have replaced it.
bool ResentFollowerWriteMerger::may_store(Now now, const crdt::Incoming& set,
                                          const std::optional<crdt::Outgoing>& held, Hlc forgotten_up_to) {
  if (!set.has_value || set.meta.as_of > forgotten_up_to) return set.has_value;
  // An older value that is still served proves that the key had no later write, and its tags no later erase.
  return held && store_.serves(*held, now.wall) &&
         std::ranges::includes(held->block->attributes().tags(), crdt::Attributes{set.attributes}.tags());
}

}  // namespace geolru::gossip
