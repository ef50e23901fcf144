// lib/loader_fetch.cpp – see loader.hpp: waiting for other nodes, for their values and for leases.
#include <algorithm>
#include <list>

#include "lib/loader.hpp"

namespace geolru {

gossip::Claimed Loader::Lease::claim(crdt::KeyHash hash) {
  const gossip::ClaimId id{++loader_.last_claim_};
  decltype(loader_.claims_)::Wait wait{loader_.claims_, id};
  hash_ = hash;
  id_ = id;
  loader_.cache_.loop.claim(hash, id);
  // The engine answers within `load_wait`, unless the loop thread is held up.
  auto answer = wait.until_answered(loader_.load_wait_ + loader_.fetch_timeout_);
  if (!answer) return {.hash = hash, .answer = gossip::Claimed::Answer::alone, .id = id};
  if (answer->answer != gossip::Claimed::Answer::granted) id_.reset();
  return *std::move(answer);
}

void Loader::Lease::end() noexcept {
  const auto id = std::exchange(id_, std::nullopt);
  if (id && !loader_.cache_.inherited) loader_.cache_.loop.end_claim(hash_, *id, result_);
}

/// Claims the lease of a key if the region shares its keys, and fetches the key. Returns true if that has
/// answered the request, and false if the loader has to run.
bool Loader::ask_other_nodes(Request& request, Lease& lease) {
  const Miss& miss = request.miss;
  gossip::Claimed claimed;
  crdt::Ms timeout = fetch_timeout_;
  if (cache_.store.shares_keys()) {
    const gossip::SteadyMs deadline = gossip::steady_now() + load_wait_;
    claimed = lease.claim(cache_.store.hash(miss.key));
    // `load_wait` limits the wait for the lease and the fetch together.
    if (load_wait_ != crdt::Ms::zero())
      timeout = std::clamp(deadline - gossip::steady_now(), crdt::Ms::zero(), fetch_timeout_);
  }
  if (claimed.answer == gossip::Claimed::Answer::shared) {
    // A stored value comes from the write that overtook the shared load, or from a later load.
    if (take_stored(miss) || !claimed.value) return true;
    if (miss.rejected == nullptr || miss.rejected->view() != claimed.value->value()) {
      miss.value->emplace(*claimed.value, claimed.value->value());
      return true;
    }
  }
  if (!claimed.was_fetched) fetch({&miss, 1}, timeout);
  if (!*miss.value) *miss.value = flights_.restart(miss.key, miss.rejected, cache_.clock.now(), request.seat);
  return miss.value->has_value();
}

bool Loader::may_fetch() const {
  return fetch_timeout_ != crdt::Ms::zero() && !closed_.load(std::memory_order_acquire);
}

void Loader::fetch(std::span<const Miss> misses, crdt::Ms timeout) {
  if (!may_fetch()) return;
  const gossip::SteadyMs deadline = gossip::steady_now() + timeout;
  std::vector<Miss> rest = fetch_batch(misses, deadline);
  while (!rest.empty() && gossip::steady_now() < deadline) rest = fetch_batch(rest, deadline);
}

/// Requests all values at once, because the answer to one part could fill the peer's send window and leave
/// the next part unanswered. Returns the misses that should be requested again.
std::vector<Miss> Loader::fetch_batch(std::span<const Miss> misses, gossip::SteadyMs deadline) {
  std::list<decltype(fetches_)::Wait> waits;
  std::vector<crdt::KeyHash> hashes;
  std::vector<Miss> wanted;
  for (const Miss& miss : misses) {
    const crdt::KeyHash hash = cache_.store.hash(miss.key);
    if (!cache_.store.wanted(hash, cache_.clock.now())) {
      take_stored(miss);  // The value may have arrived since the miss.
      continue;
    }
    waits.emplace_back(fetches_, hash);
    hashes.push_back(hash);
    wanted.push_back(miss);
  }
  const std::size_t asked = cache_.loop.fetch(hashes);
  if (asked == 0) return {};

  std::vector<Miss> absent;
  std::size_t bytes = 0;
  for (const Miss& miss : std::span{wanted}.first(asked)) {
    static_cast<void>(
        waits.front().until_answered(std::max(deadline - gossip::steady_now(), crdt::Ms::zero())));
    waits.pop_front();
    if (take_stored(miss)) {
      bytes += (*miss.value)->size();
    } else {
      absent.push_back(miss);
    }
  }
  wanted.erase(wanted.begin(), wanted.begin() + static_cast<std::ptrdiff_t>(asked));
  // A peer gives no more at a time than its send window holds, and reports the rest as missing.
  if (bytes >= crdt::limits::records_frame_bytes_target)
    wanted.insert(wanted.end(), absent.begin(), absent.end());
  return wanted;
}

/// Fills in the stored value, without counting another hit or use. Returns false if there is none that the
/// caller accepts.
bool Loader::take_stored(const Miss& miss) {
  const crdt::BlockRef held = cache_.store.get_unused(miss.key, cache_.clock.now());
  if (!held || (miss.rejected != nullptr && miss.rejected->view() == held->value())) return false;
  miss.value->emplace(*held, held->value());
  return true;
}

void Loader::fetch_in_background(std::string_view key) {
  if (!may_fetch() || cache_.loop.is_alone()) return;
  const crdt::KeyHash hash = cache_.store.hash(key);
  if (!cache_.store.may_be_wanted(hash, cache_.clock.now())) return;
  if (fetch_rate_limiter_.may_ask(hash, gossip::steady_now())) cache_.loop.fetch({&hash, 1});
}

}  // namespace geolru
