#include <geolru/why.hpp>

#include <algorithm>
#include <array>
#include <format>
#include <utility>

#include <geolru/cache.hpp>

#include "lib/cache_impl.hpp"

namespace geolru {
namespace {

using SystemTime = std::chrono::system_clock::time_point;

Why::State to_state(const crdt::Explanation& explanation) {
  switch (explanation.state) {
    case crdt::Explanation::State::unknown:
      return Why::State::never_seen;
    case crdt::Explanation::State::served:
      return Why::State::served;
    case crdt::Explanation::State::other_key:
      return Why::State::collision;
    case crdt::Explanation::State::erased:
      return Why::State::erased;
    case crdt::Explanation::State::cleared:
      return Why::State::cleared;
    case crdt::Explanation::State::expired:
      return Why::State::expired;
    case crdt::Explanation::State::tag_erased:
      return Why::State::tag_erased;
    case crdt::Explanation::State::known_absent:
      return Why::State::absent;
    case crdt::Explanation::State::absent:
      break;
  }
  switch (explanation.absence) {
    case crdt::Absence::never_came:
      return Why::State::without;
    case crdt::Absence::evicted:
      return Why::State::evicted;
    case crdt::Absence::turned_away:
      return Why::State::turned_away;
    case crdt::Absence::too_large:
      return Why::State::too_large;
    case crdt::Absence::tag_erased:
      return Why::State::tag_erased;
    case crdt::Absence::doubtful:
      break;
  }
  return Why::State::doubtful;
}

static_assert(std::to_underlying(Why::Came::written) == std::to_underlying(crdt::Provenance::written));
static_assert(std::to_underlying(Why::Came::loaded) == std::to_underlying(crdt::Provenance::loaded));
static_assert(std::to_underlying(Why::Came::streamed) == std::to_underlying(crdt::Provenance::streamed));
static_assert(std::to_underlying(Why::Came::relayed) == std::to_underlying(crdt::Provenance::relayed));
static_assert(std::to_underlying(Why::Came::caught_up) == std::to_underlying(crdt::Provenance::caught_up));
static_assert(std::to_underlying(Why::Came::resynced) == std::to_underlying(crdt::Provenance::resynced));
static_assert(std::to_underlying(Why::Came::fetched) == std::to_underlying(crdt::Provenance::fetched));
static_assert(std::to_underlying(Why::Came::restored) == std::to_underlying(crdt::Provenance::restored));

SystemTime to_time(crdt::WallMs wall) { return SystemTime{wall.time_since_epoch()}; }

}  // namespace

Why Cache::why(std::string_view key) const { return impl().why(key); }

Why Cache::Impl::why(std::string_view key) {
  const crdt::Explanation explanation = store.explain(key, clock.now());
  Why why{.state = to_state(explanation)};
  const crdt::Version version = explanation.meta.version();
  const crdt::Stamp winner =
      explanation.cleared_by.hlc.is_zero() ? explanation.meta.stamp : explanation.cleared_by;
  if (!winner.hlc.is_zero()) {
    why.came = static_cast<Why::Came>(explanation.provenance);
    why.origin = to_hexadecimal(winner.origin);
    why.written = to_time(winner.hlc.ms());
    why.expires = to_time(explanation.meta.expires() - explanation.stale_for);
    why.came_after = explanation.arrived_after;
    if (winner.origin == store.self()) {
      why.writer = name;
      why.region = region;
    }
  }
  if (is_closed()) return why;
  const auto refusal = role().refusal(store.hash(key));
  if (refusal && refusal->version > version) why.refused_from = refusal->from;
  if (why.origin.empty() || !why.writer.empty()) return why;
  for (const gossip::MemberView& member : ask_engine(&gossip::Engine::members)) {
    if (member.origin != winner.origin) continue;
    why.writer = member.name;
    why.region = member.region;
  }
  return why;
}

std::string to_string(const Why& why) {
  static constexpr std::array states{"served",
                                     "never seen",
                                     "expired",
                                     "erased",
                                     "cleared",
                                     "evicted",
                                     "turned away, since what is read here fills the cache",
                                     "known of, but its value never came",
                                     "doubtful: it may have been overwritten",
                                     "another key has the same hash",
                                     "larger than the cache has room for",
                                     "one of its tags was erased",
                                     "known to be absent: a loader found no value"};
  static constexpr std::array ways{"here",      "by a loader here", "streamed", "relayed",
                                   "caught up", "resynced",         "fetched",  "restored"};
  std::string text = states[static_cast<std::size_t>(why.state)];
  if (!why.origin.empty()) {
    // A write may be stamped a little ahead of the clock.
    const auto age = std::max(
        std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now() - why.written),
        std::chrono::milliseconds{0});
    text += why.state == Why::State::cleared ? ": the clear was written by " : ": written by ";
    text += why.writer.empty() ? "the life " + why.origin : why.writer;
    if (!why.region.empty()) text += " (" + why.region + ")";
    text += std::format(" {} ms ago, {}", age.count(), ways[static_cast<std::size_t>(why.came)]);
    if (why.came > Why::Came::loaded) text += std::format(" after {} ms", why.came_after.count());
  }
  if (!why.refused_from.empty()) text += "; a later write that " + why.refused_from + " sent was refused";
  return text;
}

}  // namespace geolru
