#include "lib/load/verifications.hpp"

#include <algorithm>
#include <functional>
#include <thread>
#include <utility>

#include "crdt/base/mix.hpp"

namespace geolru {

std::optional<Verifications::Check> Verifications::try_begin(std::string_view key, double share,
                                                             const crdt::Block* found) {
  const crdt::WallMs now = port_.coarse_wall();
  if (now < next_check_at_.load()) return std::nullopt;
  const crdt::KeyHash hash = store_.hash(key);
  const auto is_due = [&](const Suspect* suspect) {
    return suspect != nullptr ? is_ripe(*suspect, now) : now >= next_first_check_at_.load();
  };
  const Suspect* const seen = find(hash);
  if (!is_due(seen) || (seen == nullptr && !is_drawn(share))) return std::nullopt;
  // The call returns the entry that it checks, and a copy that is in doubt may have been erased.
  if (found == nullptr && port_.doubts_copies()) return std::nullopt;
  crdt::BlockRef held = found != nullptr ? crdt::BlockRef::share(found) : store_.get_held(key, now);
  if (!held) return std::nullopt;  // The key stays a suspect, since the call may yet find it on another node.

  const crdt::Lock lock{mutex_};
  Suspect* const suspect = find(hash);
  if (now < next_check_at_.load() || suspect != seen || !is_due(suspect)) return std::nullopt;
  const bool is_served = !held->is_hash() && held->fresh_until() > port_.wall();
  if (suspect != nullptr && (!is_served || suspect->as_of != held->as_of())) {
    suspect->hash = crdt::KeyHash{};  // Frees the slot: the suspect entry is stale or replaced.
    return std::nullopt;
  }
  if (!is_served) return std::nullopt;
  // Postpones the suspect's next check now instead of in `judge`, because `judge` is not called if the loader
  // throws or reads a source that lags.
  if (suspect != nullptr) suspect->checked_at = now;
  count_check(port_.wall());
  return Check{std::move(held), suspect != nullptr ? Round::second : Round::first};
}

bool Verifications::judge(const crdt::Block& entry, Round round, bool agrees) {
  const crdt::KeyHash hash = store_.hash(entry.key());
  const crdt::Lock lock{mutex_};
  if (Suspect* const found = find(hash)) found->hash = crdt::KeyHash{};
  if (!agrees && round == Round::first) add_suspect(hash, entry.as_of());
  return !agrees && round == Round::second;
}

bool Verifications::take_log_turn() {
  const crdt::WallMs now = port_.wall();
  const crdt::Lock lock{mutex_};
  if (now < next_line_at_) return false;
  next_line_at_ = now + log_interval;
  return true;
}

Verifications::Suspect* Verifications::find(crdt::KeyHash hash) {
  for (Suspect& each : set_of(hash)) {
    if (each.hash.load() == hash) return &each;
  }
  return nullptr;
}

bool Verifications::is_ripe(const Suspect& suspect, crdt::WallMs now) const {
  return std::min(now, store_.heard_before()) >= suspect.checked_at.load() + erase_wait;
}

/// Returns true with probability `share`. Racing threads may draw the same number, which is harmless.
bool Verifications::is_drawn(double share) {
  const std::uint64_t thread = crdt::mix(std::hash<std::thread::id>{}(std::this_thread::get_id()));
  std::atomic<std::uint64_t>& count = draws_[thread % draws_.size()].count;
  const std::uint64_t number = count.load(std::memory_order_relaxed);
  count.store(number + 1, std::memory_order_relaxed);
  const std::uint64_t bits = crdt::mix(number + std::to_underlying(store_.self()));
  return static_cast<double>(bits >> 32) * 0x1p-32 < share;
}

void Verifications::count_check(crdt::WallMs now) {
  std::shift_left(checks_.begin(), checks_.end(), 1);
  checks_.back() = now;
  next_check_at_ = checks_.front() + crdt::Ms{1'001};
  next_first_check_at_ = now + first_check_interval;
}

/// Records an entry that differed from its source once. Does nothing if all the slots for `hash` are in use;
/// a later check can find the difference again.
void Verifications::add_suspect(crdt::KeyHash hash, crdt::Hlc as_of) {
  const crdt::WallMs now = port_.wall();
  const auto is_free = [&](const Suspect& each) {
    if (each.hash.load() == crdt::KeyHash{} || now - each.checked_at.load() > suspect_lifetime) return true;
    const std::optional<crdt::Outgoing> held = store_.peek(each.hash.load());
    return !held || held->meta.as_of != each.as_of;
  };
  Set& set = set_of(hash);
  const auto place = std::ranges::find_if(set, is_free);
  if (place == set.end()) return;
  place->checked_at = now;
  place->as_of = as_of;
  place->hash = hash;
}

}  // namespace geolru
