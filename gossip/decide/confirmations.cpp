#include "gossip/decide/confirmations.hpp"

#include <algorithm>

namespace geolru::gossip {
namespace {

/// The neighbours are asked again at this interval, because a stream that is not live passes no request on.
constexpr Ms confirmation_retry{25};
/// A neighbour is late if it must be asked this often. A stall of this node costs only one of these rounds.
constexpr unsigned rounds_when_late = 3;
constexpr Ms lateness_remembered{30'000};

}  // namespace

std::optional<bool> Confirmations::begin(Now now, Asker asker, const Stamp& write) {
  if (waiters_.size() >= limits::atomic_calls_max) return false;
  if (write.origin != store_.self()) {
    Link* const writer = links_.with(write.origin);
    if (writer == nullptr || !speaks_decide(*writer) || !has_room_for_calls(*writer)) return false;
    outbox_.send(*writer, Confirmation{.id = asker.id, .write = write.hlc});
    await_writer(now, asker.id, *writer);
    return std::nullopt;
  }
  if (write.hlc > store_.clock().last()) return false;  // No neighbour may be blamed for an invented write.
  const Waiter waiter{
      .asker = asker, .write = write.hlc, .give_up_at = now.steady + call_timeout(options_.fetch_timeout)};
  if (const std::optional<bool> result = result_of(now, waiter)) return result;
  waiters_.push_back(waiter);
  timers_.now(Timer::confirmations);  // All confirmations that begin until then share one round.
  return std::nullopt;
}

void Confirmations::await_writer(Now now, CallId id, const Link& writer) {
  const SteadyMs give_up_at = now.steady + 2 * call_timeout(options_.fetch_timeout);
  waiters_.push_back({.asker = {.id = id}, .write = {}, .writer = writer.id, .give_up_at = give_up_at});
  timers_.schedule_by(Timer::confirmations, give_up_at);
}

void Confirmations::on_message(Now now, Link& link, const Confirmation& message) {
  if (message.kind == Confirmation::Kind::ask) {
    const Asker asker{link.id, message.id};
    if (const std::optional<bool> result = begin(now, asker, {message.write, store_.self()}))
      end(asker, *result);
    return;
  }
  const auto waiter = std::ranges::find_if(
      waiters_, [&](const Waiter& each) { return each.writer == link.id && each.asker.id == message.id; });
  if (waiter == waiters_.end()) return;
  end(waiter->asker, message.kind == Confirmation::Kind::applied);
  waiters_.erase(waiter);
}

/// Returns true if the peer is a neighbour that has yet to acknowledge the write.
bool Confirmations::is_awaited(const Link& link, const Waiter& waiter) const {
  // A node without an address streams to one neighbour, which relays a write before it acknowledges it.
  const bool is_exempt =
      options_.advertise.empty() ? link.roles.role() == Role::none : link.roles.is_joining();
  return link.is_near() && !is_exempt && link.id != waiter.asker.link &&
         link.progress.watermarks().find(store_.self()) < waiter.write;
}

/// Returns nullopt while the confirmation must wait.
std::optional<bool> Confirmations::result_of(Now now, const Waiter& waiter) {
  const bool is_overdue = now.steady >= waiter.give_up_at;
  if (waiter.writer != LinkId{})
    return is_overdue || links_.find(waiter.writer) == nullptr ? std::optional{false} : std::nullopt;

  // A node that is still joining does not know its neighbours.
  bool has_skipped = admission_.is_joining();
  if (has_skipped && !has_missed_joining_ && !is_overdue) return std::nullopt;
  has_missed_joining_ = has_missed_joining_ || has_skipped;
  for (const auto& [origin, link] : links_.established()) {
    if (link->roles.is_joining()) election_.on_decided(waiter.write);
    if (!is_awaited(*link, waiter)) continue;
    if (link->progress.watermarks().find(store_.self()) >= missed_[*link]) {
      if (!is_overdue) return std::nullopt;
      missed_[*link] = waiter.write;
    }
    has_skipped = true;
  }
  if (has_skipped) ++stats_.confirmations_skipped;
  return !has_skipped;
}

void Confirmations::update(Now now) {
  const bool is_time = timers_.is_due(Timer::confirmations, now.steady);
  if (!std::exchange(is_due_, false) && !is_time) return;
  std::vector<Waiter> remaining;
  for (const Waiter& waiter : waiters_) {
    if (const std::optional<bool> result = result_of(now, waiter)) {
      end(waiter.asker, *result);
    } else {
      remaining.push_back(waiter);
    }
  }
  waiters_ = std::move(remaining);
  if (!is_time && !waiters_.empty()) return;
  timers_.stop(Timer::confirmations);
  for (Waiter& waiter : waiters_) {
    timers_.schedule_by(Timer::confirmations, std::min(waiter.give_up_at, now.steady + confirmation_retry));
    awaited_ = std::max(awaited_, waiter.write);
    if (now.steady < waiter.next_round_at) continue;
    waiter.next_round_at = now.steady + confirmation_retry;
    if (++waiter.rounds == rounds_when_late) note_late(now, waiter);
  }
}

void Confirmations::note_late(Now now, const Waiter& waiter) {
  for (const auto& [origin, link] : links_.established()) {
    Lateness& lateness = lateness_[*link];
    if (!is_awaited(*link, waiter) || link->progress.watermarks().find(store_.self()) < lateness.write)
      continue;
    lateness.write = waiter.write;
    lateness.times[lateness.count++ % lateness.times.size()] = now.steady;
  }
}

void Confirmations::add_to(Health& health, Now now) const {
  for (const auto& [origin, link] : links_.established()) {
    const Lateness& lateness = lateness_[*link];
    const SteadyMs oldest = lateness.times[lateness.count % lateness.times.size()];
    if (lateness.count < lateness.times.size() || now.steady - oldest >= lateness_remembered) continue;
    const Words text{"the neighbour ",
                     Quoted{link->peer().name},
                     " has delayed confirmed writes by ",
                     (rounds_when_late - 1) * confirmation_retry,
                     " or more, at least ",
                     lateness.times.size(),
                     " times within ",
                     lateness_remembered,
                     "; check whether it is short of CPU or throttled"};
    return health.problems.push_back({.code = "neighbour_slow", .text = text.text()});
  }
}

void Confirmations::end(const Asker& asker, bool is_everywhere) {
  if (asker.is_local()) return ended_.push_back({asker.id, is_everywhere});
  Link* const link = links_.find(asker.link);
  if (link == nullptr || !has_room_for_calls(*link)) return;
  using Kind = Confirmation::Kind;
  outbox_.send(*link, Confirmation{asker.id, is_everywhere ? Kind::applied : Kind::skipped, {}});
}

}  // namespace geolru::gossip
