// gossip/replica.cpp – merges records of peers by the receiver rule, and believes their closes. Serialised.
#include "gossip/replica.hpp"

#include "gossip/timing.hpp"

namespace geolru::gossip {

const Stamps& Replica::floors() {
  if (const std::uint64_t revision = store_.floors_revision(); revision != floors_revision_) {
    floors_ = store_.floors();  // first, as it may throw
    floors_revision_ = revision;
  }
  return floors_;
}

bool Replica::is_silent(Now now, Origin origin) const {
  return origin != store_.self() && knowledge_.silent_for(origin, now.steady) >= timing::suspect_after;
}

Hlc Replica::danger_of(const Link& link, bool is_late) {
  const auto danger_by = [&](const Stamps& floors) {
    return is_late ? danger(floors, Stamps{}) : danger(floors, link.peer_closed);
  };
  if (expected_floors_.empty()) return danger_by(floors());
  Stamps all = floors();
  for (const auto& [origin, floor] : expected_floors_) crdt::raise_stamp(all, origin, floor);
  return danger_by(all);
}

crdt::ApplyRules Replica::rules_for(const Link& link, bool is_late) {
  crdt::ApplyRules rules{.danger = danger_of(link, is_late), .relay = link.relays()};
  rules.floors_revision = floors_revision_;
  return rules;
}

crdt::Applied Replica::take(Now now, const Link& link, const crdt::Incoming& record,
                            crdt::AdmittedHlc admitted, crdt::ApplyRules& rules, bool is_late) {
  crdt::Applied applied = store_.apply(record, admitted, rules, now.wall);
  while (applied == crdt::Applied::outdated ||
         (applied == crdt::Applied::refused && room_.make_in_store(now))) {
    const crdt::ApplyRules fresh = rules_for(link, is_late);
    rules.danger = fresh.danger;
    rules.floors_revision = fresh.floors_revision;
    applied = store_.apply(record, admitted, rules, now.wall);
  }
  return applied;
}

bool Replica::take_news(Now now, const Link& link, const crdt::Incoming& record, bool is_late) {
  const auto admitted = store_.clock().admit(record.meta.stamp.hlc, now.wall);
  if (!admitted) return false;
  crdt::ApplyRules rules = rules_for(link, is_late);
  rules.relay = false;  // its stream brings it once more, and has it passed on
  rules.provenance = crdt::Provenance::fetched;
  rules.is_missed = true;
  return take(now, link, record, *admitted, rules, is_late) == crdt::Applied::stored;
}

bool Replica::revive(Now now, const Link& link, const crdt::Incoming& record, Revival how) {
  // The stub's stamp was admitted; the value comes with the same version, and nothing but the value is taken.
  crdt::Applied applied = crdt::Applied::outdated;
  while (applied == crdt::Applied::outdated) {
    crdt::ApplyRules rules = rules_for(link, how.is_late);
    rules.relay = how.relays;
    rules.is_missed = how.is_missed;
    applied = store_.revive(record, rules, now.wall);
  }
  return applied == crdt::Applied::stored;
}

std::optional<crdt::Outgoing> Replica::show(crdt::KeyHash hash) const {
  if (is_withheld()) return std::nullopt;
  return store_.show(hash);
}

std::optional<crdt::Outgoing> Replica::give(Now now, crdt::KeyHash hash) const {
  if (is_withheld()) return std::nullopt;
  return store_.give(hash, now.wall);
}

void Replica::close_own_at(Now now, Hlc at) {
  if (!is_withheld()) knowledge_.close(store_.self(), at, now.steady);
}

void Replica::close_own_written(Now now) {
  knowledge_.close(store_.self(), store_.newest(store_.self()), now.steady);
}

void Replica::keep_unclosed(Now now) {
  if (now.steady - closes_told_at_ < timing::closes_told) return;
  closes_told_at_ = now.steady;
  const auto closed = std::make_shared<Stamps>(knowledge_.closed());
  crdt::raise_stamp(*closed, store_.self(), Hlc{~std::uint64_t{0}});  // this node lacks no write of its own
  store_.keep_unclosed(closed);
}

void Replica::close_known(Now now, const Stamps& closes) {
  const Ms retention = store_.options().retention() + timing::rows_linger;
  const WallMs horizon = store_.clock().now(now.wall) - retention;
  const auto admissible = admissible_at(now);
  for (const auto& [origin, stamp] : closes) {
    if (origin == store_.self() || stamp.ms() < horizon) continue;
    static_cast<void>(store_.clock().admit(std::min(stamp, admissible.counts), now.wall));
    room_.make_for_closed(now, origin);
    knowledge_.close(origin, stamp, admissible, now.steady, quiet_since(now, stamp));
  }
}

/// For how long an origin that closed up to there has been silent. Whoever closed last so long ago is not alive because
/// this node hears of it only now.
Ms Replica::quiet_since(Now now, Hlc closed) const {
  const Ms in_time = store_.options().max_drift + timing::remote_close_idle;
  return store_.clock().now(now.wall) - closed.ms() - in_time;
}

Knowledge::Admissible Replica::admissible_at(Now now) const {
  const Ms drift = store_.clock().drift_max();
  return {.counts = Hlc::at(now.wall + drift), .trusted = Hlc::end_of(now.wall + 2 * drift)};
}

void Replica::count_closes(Now now) {
  if (!knowledge_.has_closes_ahead()) return;
  const auto admissible = admissible_at(now);
  static_cast<void>(store_.clock().admit(admissible.counts, now.wall));
  knowledge_.count_up_to(admissible, now.steady);
}

}  // namespace geolru::gossip
