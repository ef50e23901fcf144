#include "gossip/replication/repair/stub_reserve_monitor.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "gossip/liveness/absent_peers.hpp"

namespace geolru::gossip {
namespace {

/// The memory that a key costs during a partition, which is the mean size of a stub in a large table.
constexpr double bytes_per_new_key = 18;
/// The time constant of the moving average of new keys.
constexpr double rate_window_ms = 10'000;

constexpr char reserve_low[] =
    "the writes that an absent member or region lacks have filled at least three quarters of reserve_bytes. "
    "If the reserve overflows, that side drops the values that this side lacks when it returns; end the cut, "
    "write fewer new keys, or restart the nodes one by one with a larger reserve_bytes";

}  // namespace

void StubReserveMonitor::on_tick(Now now, bool is_ready, bool is_peer_absent) {
  const crdt::StoreStats held = store_.stats();
  const std::size_t reserve = store_.options().reserve_bytes;
  if (is_ready) {
    estimate_tolerance(
        {now.steady, static_cast<double>(held.live + held.stubs + held.stubs_dropped)},
        held.stub_budget_bytes + std::min(crdt::Reserve::share_of(reserve), ~held.stub_budget_bytes));
  }
  // A store that overflows forgets many stubs at once, and so falls below the threshold. The problem then
  // stays until the peer is back, because that peer will have to drop values.
  const bool has_overflowed = is_low_ && held.stubs_dropped != stubs_dropped_when_low_;
  if (!is_low_) stubs_dropped_when_low_ = held.stubs_dropped;
  const bool was_low = std::exchange(is_low_, is_peer_absent && (is_reserve_low(store_) || has_overflowed));
  if (is_low_ && !was_low)
    outbox_.log(now, Severity::warning, Topic::reserve_low, std::string_view{}, reserve_low);
}

void StubReserveMonitor::estimate_tolerance(const Sample& sample, std::size_t stub_bytes) {
  const std::optional<Sample> last = std::exchange(last_, sample);
  if (!last) return;
  const auto elapsed_ms = static_cast<double>((sample.at - last->at).count());
  const double decay = std::exp(-elapsed_ms / rate_window_ms);
  new_keys_ = new_keys_ * decay + sample.keys - last->keys;
  window_ms_ = window_ms_ * decay + elapsed_ms;
  // Older stubs protect no entry that is not far, so memory that lasts for so long lasts for ever.
  const double key_ms = static_cast<double>(stub_bytes) / bytes_per_new_key * window_ms_;
  const bool is_limited = key_ms < new_keys_ * static_cast<double>(store_.options().cap().reach().count());
  partition_tolerance_ = is_limited ? Ms{std::llround(key_ms / new_keys_)} : limits::ttl_max;
}

void StubReserveMonitor::add_to(Health& health) const {
  if (is_low_) add_problem(health.problems, "reserve_low", reserve_low);
}

}  // namespace geolru::gossip
