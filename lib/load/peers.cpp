#include "lib/load/peers.hpp"

namespace geolru {
namespace {

using FetchPurpose = gossip::FetchRequest::Purpose;

static_assert(static_cast<int>(Reach::automatic) == static_cast<int>(gossip::Reach::automatic) &&
              static_cast<int>(Reach::region) == static_cast<int>(gossip::Reach::region) &&
              static_cast<int>(Reach::everywhere) == static_cast<int>(gossip::Reach::everywhere));

}  // namespace

bool Peers::is_worth_fetching(const Miss& miss) const {
  if (!may_ask() || follows()) return may_ask();
  if (!loop_.is_alone() && (loop_.is_joining() || store_.wanted(store_.hash(miss.key), clock_.now())))
    return true;
  held().take(miss);
  return false;
}

gossip::FetchRequest Peers::request_for(const Miss& miss, bool loads) {
  const FetchPurpose of_fetch = miss.options.rewrites ? FetchPurpose::rewrite : FetchPurpose::fetch;
  return {.hash = store_.hash(miss.key),
          .id = gossip::FetchId{++last_id_},
          .reach = static_cast<gossip::Reach>(miss.options.reach.value_or(limits_.reach)),
          .purpose = loads ? FetchPurpose::load : of_fetch,
          .load_time = load_time_.average(),
          .kind = gossip::kind_of_key(miss.key),
          .is_look = miss.is_look};
}

bool Peers::is_chasing(std::string_view key) {
  bool is_chasing = false;
  loop_.with_engine([&](gossip::Engine& engine, gossip::Now now) {
    is_chasing = engine.is_chasing(now, store_.hash(key));
  });
  return is_chasing;
}

void Peers::fetch_in_background(std::string_view key) {
  if (!has_any()) return;
  const crdt::KeyHash hash = store_.hash(key);
  if (!follows() && !store_.may_be_wanted(hash, clock_.now())) return;
  if (!rate_limiter_.may_ask(hash, gossip::steady_now())) return;
  if (follows()) {
    // Sends the request that `Cache::get` sends. If the member that serves this follower lacks the value, the
    // member fetches the value in the background.
    const gossip::FetchRequest request = request_for({.key = key, .value = nullptr, .is_look = true}, false);
    loop_.fetch({&request, 1});
    return;
  }
  const gossip::FetchRequest request{.hash = hash,
                                     .reach = static_cast<gossip::Reach>(limits_.reach),
                                     .purpose = FetchPurpose::background,
                                     .kind = gossip::kind_of_key(key)};
  loop_.fetch({&request, 1});
}

gossip::ClaimId Peers::claim(std::string_view key, std::optional<ClaimWaits::Wait>& wait, Waker& waker) {
  const gossip::ClaimId id{++last_id_};
  wait.emplace(claims_, id, waker);
  loop_.claim(store_.hash(key), id, true);
  return id;
}

void Peers::close() {
  closed_.store(true, std::memory_order_release);
  fetches_.end_all();
  claims_.end_all();
}

}  // namespace geolru
