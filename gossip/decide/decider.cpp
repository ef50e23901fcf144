#include "gossip/decide/decider.hpp"

#include <algorithm>

namespace geolru::gossip {
namespace {

/// How long a key stays reserved for a caller that does not come back.
constexpr Ms reservation_time{50};
/// Maximum bytes of all queued requests, each of which counts `queued_overhead` beyond its key and value.
constexpr std::size_t queued_bytes_max = 16 * 1024 * 1024;
constexpr std::size_t queued_overhead = 1024;

static_assert(static_cast<int>(crdt::Executed::Outcome::too_large) == static_cast<int>(Ruling::too_large));

}  // namespace

bool merge_record(Now now, crdt::StoreCore& store, Replica& replica, const Link& link,
                  const crdt::Incoming& record) {
  const std::optional<crdt::Outgoing> held = store.peek(record.meta.hash);
  if (held && held->meta.stamp == record.meta.stamp) {
    if (record.has_value && !held->block)
      static_cast<void>(replica.revive(now, link, record, {.is_missed = true}));
    return true;
  }
  if (!store.clock().admit(record.meta.stamp.hlc, now.wall)) return false;
  if (!replica.take_news(now, link, record) && record.has_value)
    static_cast<void>(replica.revive(now, link, record, {.is_missed = true}));
  return true;
}

void Decider::on_request(Now now, Link& link, const ReceivedDecideRequest& received) {
  Request request{.asker = {link.id, received.id}, .confirms = received.confirms};
  if (received.deadline != SteadyMs{}) request.deadline = received.deadline;
  const crdt::KeyHash hash = store_.hash(received.operation.key);
  if (!election_.decides(hash)) return answer(request.asker, {.ruling = Ruling::moved});
  // The caller's record ensures that a call sees its node's earlier writes.
  for (const crdt::Incoming& record : received.records) {
    if (!record.is_held && !merge_record(now, store_, replica_, link, record))
      return answer(request.asker, {.ruling = Ruling::moved});
    const std::optional<crdt::Outgoing> held = store_.peek(hash);
    if (record.is_held && (!held || crdt::compare({.meta = held->meta}, record) < 0))
      return answer(request.asker, {.ruling = Ruling::lacks});
    // A full store may have evicted the value again.
    if (record.has_value && held && !held->block && record.meta.as_of > replica_.unsafe_for(link))
      request.copy = crdt::copy_entry(record);
  }
  submit(now, request, received.operation);
}

void Decider::submit(Now now, const Request& request, const crdt::Operation& operation) {
  const crdt::KeyHash hash = store_.hash(operation.key);
  if (!election_.decides(hash)) return answer(request.asker, {.ruling = Ruling::moved});
  if (begin_fetch(now, hash, request, operation)) return;
  const auto reservation = reservations_.find(hash);
  const bool is_reserved = reservation != reservations_.end();
  if (is_reserved && reservation->second.holder != request.asker)
    return enqueue(now, reservation->second, request, operation);
  const bool has_lost = execute(now, request, operation) == Ruling::conflict;
  // A holder can still lose to ordinary writes. It then goes to the back of the queue with its next attempt.
  if (is_reserved && (!has_lost || !reservation->second.queue.empty())) return pass_on(now, reservation);
  if (has_lost && (is_reserved || reservations_.size() < limits::atomic_calls_max))
    reserve(now, reservations_[hash], request.asker);
}

/// A caller may have no link to the node that holds a value. So before a value that was here counts as lost,
/// this node looks for it too. Returns true if the request waits for that.
bool Decider::begin_fetch(Now now, crdt::KeyHash hash, const Request& request,
                          const crdt::Operation& operation) {
  if (!operation.lost || request.copy || request.asker.is_local() || options_.fetch_timeout == Ms::zero() ||
      reservations_.contains(hash) || reservations_.size() >= limits::atomic_calls_max)
    return false;
  const std::optional<crdt::Version> wanted = store_.wanted(hash, now.wall);
  if (!wanted || !(*wanted == crdt::Version{} ? store_.has_trace(hash) : wanted == operation.lost))
    return false;
  Reservation& reservation = reservations_[hash];
  reservation.until = now.steady + options_.fetch_timeout;
  timers_.schedule_by(Timer::reservations, now.steady + reservation_time);
  enqueue(now, reservation, request, operation);
  const FetchRequest fetch{.hash = hash, .reach = Reach::region, .is_for_call = true};
  fetcher_.fetch(now, {&fetch, 1});
  return true;
}

void Decider::on_fetched(Now now, const FetchEnded& ended) {
  const auto reservation = reservations_.find(ended.hash);
  if (reservation == reservations_.end() || reservation->second.holder != Asker{}) return;
  // A full store may evict the value again.
  std::deque<Queued>& queue = reservation->second.queue;
  if (!queue.empty()) queue.front().request.copy = ended.record.block;
  pass_on(now, reservation);
}

/// Does nothing if the answer could not be sent. The caller then times out.
Ruling Decider::execute(Now now, const Request& request, const crdt::Operation& operation) {
  if (now.steady >= request.deadline) {
    answer(request.asker, {.ruling = Ruling::moved});
    return Ruling::moved;
  }
  crdt::Execution how{.copy = request.copy.get()};
  if (!request.asker.is_local()) {
    const Link* const link = links_.find(request.asker.link);
    if (link == nullptr || !has_room_for_calls(*link)) return Ruling::moved;
    how.value_bytes_max = limits::whole_value_bytes_max;
  }
  Answer result{.executed = store_.execute(operation, how, now.wall)};
  const Ruling ruling = result.ruling = static_cast<Ruling>(result.executed.outcome);
  if (ruling == Ruling::written) {
    const Stamp stamp = result.executed.meta->stamp;
    election_.on_decided(stamp.hlc);
    if (!links_.empty()) timers_.now(Timer::pump);
    result.is_confirming = request.confirms && !confirmations_.begin(now, request.asker, stamp).has_value();
  }
  if (ruling <= Ruling::declined) ++stats_.decisions;
  answer(request.asker, std::move(result));
  return ruling;
}

/// Tells a caller that its request is queued. The caller then waits longer, if the notice arrives in time.
void Decider::notify_queued(Now now, Request& request) {
  const Link* const link = links_.find(request.asker.link);
  if (link != nullptr && has_room_for_calls(*link) &&
      now.steady + link->clock.round_trip() < request.deadline)
    request.deadline = std::max(request.deadline, now.steady + 2 * queue_notice_interval);
  answer(request.asker, {.ruling = Ruling::queued});
}

void Decider::enqueue(Now now, Reservation& reservation, const Request& request,
                      const crdt::Operation& operation) {
  Queued queued{{.asker = request.asker, .confirms = request.confirms, .deadline = request.deadline},
                OwnedOperation{operation}};
  const std::size_t bytes = queued.operation.bytes() + queued_overhead;
  if (queued_bytes_ + bytes > queued_bytes_max) return answer(request.asker, {.ruling = Ruling::moved});
  reservation.queue.push_back(std::move(queued));
  queued_bytes_ += bytes;
  notify_queued(now, reservation.queue.back().request);
}

void Decider::reserve(Now now, Reservation& reservation, const Asker& holder) {
  reservation.holder = holder;
  reservation.until = now.steady + reservation_time;
  timers_.schedule_by(Timer::reservations, reservation.until);
}

/// Executes the queued requests in order, until one has a conflict and becomes the holder. Otherwise ends the
/// reservation.
void Decider::pass_on(Now now, Reservations::iterator reservation) {
  const bool still_decides = election_.decides(reservation->first);
  for (std::deque<Queued>& queue = reservation->second.queue; !queue.empty();) {
    const Queued next = std::move(queue.front());
    queue.pop_front();
    queued_bytes_ -= next.operation.bytes() + queued_overhead;
    if (!still_decides) {
      answer(next.request.asker, {.ruling = Ruling::moved});
    } else if (execute(now, next.request, next.operation.view()) == Ruling::conflict) {
      return reserve(now, reservation->second, next.request.asker);
    }
  }
  reservations_.erase(reservation);
}

void Decider::on_tick(Now now) {
  for (auto each = reservations_.begin(); each != reservations_.end();) {
    const auto reservation = each++;
    if (now.steady >= reservation->second.until || !election_.decides(reservation->first))
      pass_on(now, reservation);
  }
  const bool is_notice_due = now.steady - noticed_at_ >= queue_notice_interval - reservation_time;
  if (is_notice_due) noticed_at_ = now.steady;
  timers_.stop(Timer::reservations);
  for (auto& [hash, reservation] : reservations_) {
    timers_.schedule_by(Timer::reservations, std::min(reservation.until, now.steady + reservation_time));
    if (!is_notice_due) continue;
    for (Queued& queued : reservation.queue) notify_queued(now, queued.request);
  }
}

void Decider::answer(const Asker& asker, Answer answer) {
  answer.id = asker.id;
  if (asker.is_local()) return answers_.push_back(std::move(answer));
  Link* const link = links_.find(asker.link);
  if (link == nullptr || !has_room_for_calls(*link)) return;
  const crdt::Executed& executed = answer.executed;
  DecideAnswer message{.id = asker.id, .ruling = answer.ruling, .is_confirming = answer.is_confirming};
  // The stub of an entry that is merely stale here would keep its value from the caller's store.
  if (executed.meta && (executed.entry || executed.meta->deleted || answer.ruling == Ruling::lacks))
    message.records.push_back({*executed.meta, executed.entry});
  if (executed.taken) message.taken = executed.taken->value();
  outbox_.send(*link, message);
}

}  // namespace geolru::gossip
