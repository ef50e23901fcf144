#include "crdt/key_rules.hpp"

#include <algorithm>
#include <span>

#include "crdt/base/mix.hpp"

namespace geolru::crdt {
namespace {

/// Returns the longest time that `wish` may live after a backdated version. It keeps an entry without a TTL
/// recognisable as such.
Ms lifetime_from(Hlc as_of, const EntryPlan& wish, const AmendmentRules& rules) {
  if (rules.cap.is_unlimited(wish.ttl())) return wish.ttl();
  const Ms longest = wish.ttl() > rules.cap.reach() ? no_expiry : rules.cap.reach();
  return rules.cap.limited(std::min(rules.now - as_of.ms() + wish.ttl(), longest));
}

Amendment backdated(Hlc as_of, Ms lifetime, const EntryPlan& wish, WallMs now) {
  const EntryOptions entry = options_of(Attributes{wish.attributes()}, wish.ttl());
  const EntryPlan plan{entry, std::max(now - as_of.ms(), Ms{0}), wish.ttl() - entry.stale_for, lifetime};
  return {as_of, plan, as_of.ms() + plan.ttl()};
}

}  // namespace

bool KeyRules::add(const std::string& prefix, KeyRule rule) {
  Row inherited = find(prefix) != nullptr ? *find(prefix) : Row{};
  if (rule != KeyRule::none && inherited.rule != KeyRule::none && inherited.rule_from == prefix.size())
    return inherited.rule == rule;
  inherited.number = rows_.size();
  for (auto each = rows_.emplace(prefix, inherited).first;
       each != rows_.end() && each->first.starts_with(prefix); ++each) {
    Row& row = each->second;
    if (rule == KeyRule::none) {
      row.is_kept = true;
    } else if (row.rule_from <= prefix.size()) {
      row.rule = rule;
      row.rule_from = prefix.size();
    }
  }
  items_.emplace_back(prefix, rule);
  (rule == KeyRule::none ? has_kept_ : has_rules_) = true;
  has_sessions_ = has_sessions_ || rule == KeyRule::session;
  index_heads();
  return true;
}

/// Indexes the last item. The others are indexed again only if it shortens the heads, so at most eight times.
void KeyRules::index_heads() {
  Head mask = 0;
  std::memset(&mask, 0xff, std::min(sizeof(Head), items_.back().first.size()));
  const bool is_shortest = items_.size() == 1 || mask < head_mask_;
  if (is_shortest) {
    head_mask_ = mask;
    has_head_ = {};
  }
  for (const auto& [prefix, rule] : std::span{items_}.last(is_shortest ? items_.size() : 1))
    has_head_[slot_of((prefix + std::string(sizeof(Head), 0)).data())] = true;
}

/// The library's own counters and dogpile's locks have no rule, even if a list names all keys.
KeyRule KeyRules::of(std::string_view key) const {
  const Row* const row = has_rules_ ? find(key) : nullptr;
  return row == nullptr || is_counter_cell(key) || key.starts_with("geolru.dogpile.lock:") ? KeyRule::none
                                                                                           : row->rule;
}

/// The longest match is also a prefix of the last item that is not above the key. So each round either finds
/// it, or shortens the key to what the two have in common.
const KeyRules::Row* KeyRules::search(std::string_view key) const {
  key = name_for_users(key);
  for (auto each = rows_.upper_bound(key); each != rows_.begin(); each = rows_.upper_bound(key)) {
    const auto& [prefix, row] = *--each;
    if (key.starts_with(prefix)) return &row;
    key = {key.begin(), std::ranges::mismatch(key, prefix).in1};
  }
  return nullptr;
}

std::uint64_t KeyRules::fingerprint() const {
  std::uint64_t sum = 0;
  for (const auto& [prefix, rule] : items_) sum += mix(hash_content(prefix) + static_cast<unsigned>(rule));
  return sum;
}

/// The set competes as of one period ago, so it loses to an erase that is still on its way. After a more
/// recent write, it has to compete later than that. Its row may then be old, so it ends one period after that
/// write.
Amendment plan_database_set(const EntryPlan& wish, const KeyPast& past, Ms period,
                            const AmendmentRules& rules) {
  const Hlc known = std::max(past.held.value_or(Meta{}).as_of, past.group_erased);
  const Hlc as_of = load_time_after(std::max({known, past.unknown_up_to, Hlc::at(rules.now - period)}));
  Ms lifetime = lifetime_from(as_of, wish, rules);
  WallMs ends = known.ms() + period;
  // A restart or a GC horizon may have moved the held row's version past its erase. Its expiry still shows the period.
  if (const Meta held = past.held.value_or(Meta{});
      held.as_of == known && known != held.stamp.hlc && held.expires() > rules.now)
    ends = std::min(ends, held.expires());
  if (ends > rules.now) lifetime = std::min(lifetime, ends - as_of.ms());
  return backdated(as_of, std::max(lifetime, Ms{1}), wish, rules.now);
}

Amendment plan_session_set(const EntryPlan& wish, const KeyPast& past, bool is_replicated,
                           const AmendmentRules& rules) {
  const Amendment ordinary{std::nullopt, wish, rules.now + wish.ttl()};
  const Meta held = past.held.value_or(Meta{});
  // A clear ends only the sessions that existed, or it would block every login. A tombstone with an odd
  // version is no logout, but a save of an empty session, or a load that found nothing.
  const bool is_group_erased = past.held && past.group_erased >= held.as_of;
  if (is_group_erased || is_outright_erase(held)) {
    const Hlc erase = std::max(held.as_of, past.group_erased);
    // Requests may have read the session until a late erase arrived.
    const WallMs came_by = std::min(past.late_news_at, is_group_erased ? WallMs::max() : past.came_by);
    if (rules.now >= std::max(erase.ms(), came_by) + logout_final_for) return ordinary;
    // The set repeats the erase, so that it has a stamp to confirm, and yet beats no later login.
    const EntryPlan tombstone{{}, Ms{0}, rules.cap.standard()};
    return {.as_of = Hlc{(erase.raw | 1) + 1}, .plan = tombstone, .is_dropped = true};
  }
  if (!is_replicated) return ordinary;
  if (past.held && !past.is_doubtful) {
    const AmendmentWish save{
        .changes_value = true, .ttl = wish.ttl(), .renewal = Renewal::full, .is_no_counter = true};
    const Amendment amended = plan_amendment(held, {}, save, rules);
    return amended.as_of ? backdated(*amended.as_of, amended.plan.ttl(), wish, rules.now) : ordinary;
  }
  if (past.unknown_up_to.is_zero()) return ordinary;
  // This node may have forgotten the session, so the set must still lose to a logout that is on its way.
  const Hlc recently = Hlc::at(rules.now - std::min(write_late_after, rules.cap.reach() / 2));
  const Hlc as_of = load_time_after(std::max({held.as_of, past.group_erased, past.unknown_up_to, recently}));
  return backdated(as_of, lifetime_from(as_of, wish, rules), wish, rules.now);
}

}  // namespace geolru::crdt
