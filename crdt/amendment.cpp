#include "crdt/amendment.hpp"

#include <algorithm>
#include <cmath>

namespace geolru::crdt {
namespace {

/// A change moves at least this many ticks, so that a concurrent touch loses to it.
constexpr std::uint64_t change_step = 16;
/// A change that sets a TTL is renewed this much further than a touch, so that a concurrent touch loses to it.
constexpr Ms change_lead{3'000};
/// A touch of a far entry moves this many ticks, so that it beats the two restamps that a partition can hide.
constexpr std::uint64_t far_touch_step = 6;
constexpr std::uint64_t ticks_per_ms = 1 << 16;
/// A member repeats an amendment only against a record that is at most this many ticks higher. That covers three
/// touches, and stays well below `change_step`.
constexpr std::uint64_t repeat_reach = 6;

/// Returns the tick that a change reaches when the millisecond `written` has this age. The square root tells
/// apart changes that are seconds apart in a young entry, and fills half of the millisecond only after 18
/// hours. The other half is left for further steps.
Hlc place_by_age(WallMs written, WallMs now) {
  const auto root = static_cast<std::uint64_t>(std::sqrt(std::max(now - written, Ms{0}).count()));
  return Hlc::at(written, static_cast<std::uint16_t>(std::min(4 * root, ticks_per_ms / 2)));
}

/// Returns whether the record may be a load that hides a later write. Its short TTL bounds that harm, so no
/// amendment may lengthen it.
bool is_short_lived(const Meta& record, Ms max_drift) {
  return record.as_of.raw % 2 == 1 && Ms{record.ttl_ms} <= max_drift;
}

/// Returns the step, in hybrid clock ticks, by which an entry's version `held` rises when the entry first
/// gets a TTL. The step must exceed that of concurrent value changes, or a counter would never expire.
///
/// A full step is 1 ms and can push the hybrid clock ahead of wall time. The step therefore shrinks as `held`
/// leads wall time by more. Otherwise many new counters would push the clock beyond max_drift.
///
/// The lead may instead come from a peer's fast clock, which is no reason for a small step. So while the lead
/// is below max_drift / 2, the step is at least 1/64 of the time since `rules.first_ttl_at`, up to 1 ms.
std::uint64_t first_ttl_step(Hlc held, const AmendmentRules& rules) {
  constexpr Ms idle_for_full_step{64};
  const auto lead = static_cast<std::uint64_t>(std::clamp(held.ms() - rules.wall, Ms{0}, Ms{31}).count());
  const Ms idle = std::clamp(rules.wall - rules.first_ttl_at, Ms{0}, idle_for_full_step);
  const std::uint64_t earned = held.ms() - rules.wall < rules.max_drift / 2
                                   ? ticks_per_ms * idle.count() / idle_for_full_step.count()
                                   : 0;
  return std::max(ticks_per_ms / ((lead + 1) * (lead + 1)), earned);
}

/// A concurrent restamp has the old expiry. Touches that leave that within its hour may lose to it, so that frequent
/// touches seldom add up to overtake a change.
bool must_beat_restamps(const Meta& held, const AmendmentWish& wish, const AmendmentRules& rules) {
  const auto hour_of = [](WallMs time) { return std::chrono::floor<std::chrono::hours>(time); };
  if (held.lifetime() <= rules.cap.span()) return false;
  return wish.ttl <= rules.cap.span() / 2 || hour_of(rules.now + *wish.ttl) != hour_of(held.expires());
}

/// Returns the lowest version time of the amendment. It is odd, unless it is that of the held record.
Hlc time_after(const Meta& held, const Attributes& attributes, const AmendmentWish& wish, bool gets_first_ttl,
               const AmendmentRules& rules) {
  if (gets_first_ttl) return {(held.as_of.raw + first_ttl_step(held.as_of, rules)) | 1};
  if (wish.changes_value)
    return {std::max(held.as_of.raw + change_step, place_by_age(held.as_of.ms(), rules.now).raw) | 1};
  if (must_beat_restamps(held, wish, rules)) return {(held.as_of.raw + far_touch_step) | 1};
  // Records of one version must have equal attributes, and the end of a fresh period would differ.
  return attributes.fresh_for() ? load_time_after(held.as_of) : time_of_touch(held, rules.self);
}

/// Returns how long after its version the amended entry may live.
Ms lifetime_max_for(const Meta& held, const AmendmentWish& wish, const TtlCap& cap) {
  const Ms had = held.lifetime(), wanted = wish.ttl.value_or(had);
  // The standard lifetime marks an entry as having no TTL. Without a cap, a session that is given that TTL does without
  // the mark, because keeping it would raise the session's version at each renewal.
  if (wanted == cap.standard() && had <= wanted && (cap.is_set() || !wish.ttl || !wish.is_no_counter))
    return wanted;
  // A far entry stays far unless even a renewal by half of the span reaches its TTL.
  if (wanted > (had > cap.span() ? cap.span() / 2 : cap.span())) return no_expiry;
  // The cap does not shorten the entry of a node that has a longer one.
  return std::max(had, wanted) > cap.longest() ? cap.span() : cap.reach();
}

/// Returns the version time up to which the amendment is renewed, so that it reaches `needed` if possible.
Hlc renewed_time(Hlc as_of, WallMs needed, Ms lifetime_max, const AmendmentWish& wish,
                 const AmendmentRules& rules) {
  const Ms margin = lifetime_max / (wish.renewal == Renewal::full ? 16 : 2);
  const Ms lead = wish.changes_value && wish.ttl ? std::min(change_lead, margin / 4) : Ms{0};
  if (needed + lead <= as_of.ms()) return as_of;
  // A renewal beats concurrent amendments, so an amendment that asks for no TTL renews only a very old version.
  if (!wish.ttl && as_of.ms() >= rules.now - margin * 3 / 2) return as_of;
  return std::max(as_of, Hlc::at(std::min(needed, rules.now - margin) + lead, 1));
}

/// Plans an entry whose times count from `from`, and which keeps `options`, the attributes of `held`.
Amendment ending_at(WallMs expires, std::optional<Hlc> as_of, const Meta& held, EntryOptions options,
                    WallMs now) {
  const WallMs from = as_of ? as_of->ms() : now;
  const Ms age = std::max(now - from, Ms{0});
  const Ms limit = std::max(expires - from, Ms{1});
  if (options.refresh_after)
    options.refresh_after = std::max(held.as_of.ms() + *options.refresh_after - from, Ms{0}) - age;
  const EntryPlan plan{options, age, std::max(limit - age - options.stale_for, Ms{1}), limit};
  return {as_of, plan, from + plan.ttl()};
}

}  // namespace

Amendment plan_amendment(const Meta& held, const Attributes& attributes, const AmendmentWish& wish,
                         const AmendmentRules& rules) {
  const Ms lifetime_max = lifetime_max_for(held, wish, rules.cap);
  EntryOptions kept = options_of(attributes, held.lifetime());
  if (wish.changes_value) kept.is_hash = wish.is_hash;
  for (const Tag tag : wish.added_tags) kept.tags.add(tag);
  const bool gains_tag = kept.tags.size() > attributes.tag_count();
  const bool had_ttl = !rules.cap.is_unlimited(held.lifetime());
  const bool has_ttl =
      !rules.cap.is_unlimited(lifetime_max) || wish.ttl.value_or(held.lifetime()) != lifetime_max;
  // The entry ends by this long after its version. Otherwise a chain of touches could outlive the tombstone
  // that beats it.
  const Ms limit = has_ttl ? lifetime_max - Ms{1} : lifetime_max;
  WallMs expires = held.expires();
  if (wish.ttl) {
    expires = rules.now + std::min(*wish.ttl, lifetime_max);
    expires += kept.stale_for;
  } else if (!has_ttl && wish.renewal != Renewal::none) {
    expires = rules.now + lifetime_max;
  }
  // An entry with a TTL must not happen to live as long as one without.
  const auto end_from = [&](WallMs from) {
    const Ms lifetime = std::min(expires - from, limit);
    return from + (has_ttl ? rules.cap.limited(lifetime) : lifetime);
  };

  const bool is_short = is_short_lived(held, rules.max_drift);
  const bool is_rewritten = is_short && expires > held.expires() && wish.renewal == Renewal::full;
  if (wish.is_ordinary || is_rewritten)
    return ending_at(end_from(rules.now), std::nullopt, held, kept, rules.now);

  const bool gets_first_ttl = has_ttl && !had_ttl && !wish.is_no_counter;
  Hlc as_of = time_after(held, attributes, wish, gets_first_ttl, rules);
  if (gains_tag) as_of = std::max(as_of, load_time_after(wish.added_tags_erased_at));
  if (is_short) return ending_at(std::min(expires, held.expires()), as_of, held, kept, rules.now);
  // The version of a far entry may be older than any exact TTL reaches.
  if (wish.renewal != Renewal::none || held.lifetime() > rules.cap.span())
    as_of = renewed_time(as_of, expires - limit, lifetime_max, wish, rules);
  Amendment planned =
      ending_at(has_ttl ? end_from(as_of.ms()) : as_of.ms() + limit, as_of, held, kept, rules.now);
  planned.gets_first_ttl = gets_first_ttl;
  return planned;
}

Amendment plan_successor(Hlc as_of, const Meta& source, const EntryOptions& options,
                         const AmendmentRules& rules) {
  const bool has_ttl = !rules.cap.is_unlimited(source.lifetime());
  WallMs expires =
      as_of.ms() + (has_ttl ? rules.cap.limited(source.expires() - as_of.ms()) : source.lifetime());
  if (options.is_absent) expires = as_of.ms() + rules.cap.cut(rules.now - as_of.ms() + rules.cap.standard());
  return ending_at(expires, as_of, source, options, rules.now);
}

EntryOptions options_of(const Attributes& attributes, Ms ttl) {
  return {.tags = attributes.tags(),
          .refresh_after = attributes.refresh_after(),
          .stale_for = ttl - std::min(attributes.fresh_for().value_or(ttl), ttl),
          .is_hash = attributes.is_hash()};
}

/// A touch steps only if it would not win the tie, so that touches seldom add up to overtake a change. It wins against
/// this node's own record by the stamp, and against a lower origin. An even time is left to its writer.
Hlc time_of_touch(const Meta& held, Origin self) {
  const Origin origin = held.stamp.origin;
  const bool wins_tie = origin == self || (origin < self && held.as_of.raw % 2 == 1);
  return wins_tie ? held.as_of : load_time_after(held.as_of);
}

std::optional<Hlc> time_to_repeat(const Incoming& held, const Incoming& winner, const RepeatFacts& facts) {
  const Meta &ours = held.meta, &theirs = winner.meta;
  const auto is_backdated = [](const Meta& record) { return record.as_of < record.stamp.hlc; };
  if (!is_backdated(ours) || !is_backdated(theirs) || theirs.deleted) return std::nullopt;
  if (is_short_lived(theirs, facts.max_drift) || theirs.as_of.raw > ours.as_of.raw + repeat_reach)
    return std::nullopt;
  // The later stamp proves that the winner did not know `held`. The later expiry keeps two nodes from repeating
  // their records in turn.
  if (ours.stamp.hlc <= theirs.stamp.hlc || ours.expires() <= theirs.expires()) return std::nullopt;
  // An expired record travels without its value, and the sender's clock may be ahead.
  const bool has_expired = theirs.expires() <= facts.now + facts.max_drift;
  const bool is_same = winner.has_value && winner.value == held.value && winner.attributes == held.attributes;
  // Every member must act against an expired winner, or its readers would miss. Otherwise the writer suffices.
  if (!has_expired && !(is_same && facts.is_own)) return std::nullopt;
  // The new version must not pass an erase. The winner may be a load that has replaced one, or an erase may be on
  // its way. Neither is possible if this node still serves `held` after applying all writes of that millisecond.
  const Hlc as_of = load_time_after(theirs.as_of);
  if (as_of.ms() != ours.as_of.ms() || as_of.ms() >= facts.applied_before) return std::nullopt;
  return as_of;
}

}  // namespace geolru::crdt
