#include "lib/load/refreshes.hpp"

#include <algorithm>

namespace geolru {

Refreshes::Attempt::~Attempt() {
  if (held_ && !verification_ && !refreshes_.home_.is_inherited()) refreshes_.end(*this);
}

bool Refreshes::Attempt::is_needed() const {
  crdt::CallerStore& store = refreshes_.store_;
  if (is_found_) {
    const std::optional<crdt::Outgoing> latest = store.peek(store.hash(held_->key()));
    return !latest || (!latest->meta.deleted && latest->meta.as_of <= held_->as_of());
  }
  const crdt::WallMs now = refreshes_.port_.wall();
  const crdt::BlockRef served =
      held_->is_absent() ? store.get_held(held_->key(), now) : store.get_unused(held_->key(), now);
  return served && served->as_of() == held_->as_of();
}

std::optional<Refreshes::Attempt> Refreshes::try_begin(const crdt::Block& hit, bool is_found) {
  if (hit.refresh_at() == crdt::WallMs::max()) return std::nullopt;
  const crdt::WallMs now = port_.wall();
  if (store_.clock().now(now) < hit.refresh_at()) return std::nullopt;
  // A load within `max_drift` of the entry's write would expire within `max_drift` too (see crdt::Load).
  if (store_.options().replicated && now <= hit.as_of().ms() + store_.options().max_drift)
    return std::nullopt;

  const crdt::KeyHash hash = store_.hash(hit.key());
  const crdt::Lock lock{mutex_};
  if (!keys_.contains(hash) && !make_room(now)) return std::nullopt;
  State& state = keys_[hash];
  if (state.is_running) return std::nullopt;
  if (state.as_of != hit.as_of()) state = {.as_of = hit.as_of()};
  if (now < state.retry_at) return std::nullopt;
  state.is_running = true;
  return Attempt{*this, hit, std::nullopt, is_found};
}

/// Returns whether another key fits. A full table forgets the keys whose back-off is over.
bool Refreshes::make_room(crdt::WallMs now) {
  if (keys_.size() >= refreshes_max && now >= prune_at_) {
    prune_at_ = now + refresh_retry_min;
    std::erase_if(keys_,
                  [now](const auto& key) { return !key.second.is_running && key.second.retry_at <= now; });
  }
  return keys_.size() < refreshes_max;
}

void Refreshes::end(const Attempt& attempt) {
  const bool backs_off = attempt.is_needed();
  const crdt::KeyHash hash = store_.hash(attempt.held().key());
  const crdt::WallMs now = port_.wall();
  const crdt::Lock lock{mutex_};
  const auto key = keys_.find(hash);
  if (!backs_off) {
    keys_.erase(key);
    return;
  }
  State& state = key->second;
  state.is_running = false;
  state.retry_at = now + state.delay;
  state.delay = std::min(2 * state.delay, refresh_retry_max);
}

}  // namespace geolru
