#include "lib/atomic/operations.hpp"

#include <algorithm>
#include <format>
#include <stdexcept>
#include <utility>

#include "lib/load/key_load.hpp"

namespace geolru {
namespace {

using crdt::Outcome;

/// The engine ends every call by itself. A caller gives up this much later than its timeout in case a failed
/// allocation has lost the result.
constexpr crdt::Ms result_lost_after{60'000};

/// Returns when to poll a pending call again. Postpones `deadline` while the engine still waits, as it does for
/// a slow copy. The engine is asked well before the deadline, so that a result on its way is not taken for lost.
gossip::SteadyMs next_poll(Core& core, gossip::CallId id, gossip::SteadyMs& deadline) {
  const gossip::SteadyMs ask_at = deadline - result_lost_after / 2;
  if (core.port.steady() < ask_at) return ask_at;
  bool is_waiting = false;
  core.port.with_engine([&](gossip::Engine& engine, gossip::Now) { is_waiting = engine.is_waiting(id); });
  return is_waiting ? std::exchange(deadline, deadline + result_lost_after / 2) : deadline;
}

}  // namespace

// -- Asking ------------------------------------------------------------------------------------------

Poll DecisionRequest::advance(Waker& waker) {
  if (!wait_) {
    request_.operation = operation_.view();
    if (core_.is_local()) {
      if (is<gossip::forwarded::Decide>(forwarded_)) decision_ = core_.decide_here(request_);
      return finished;
    }
    const WriteThrottle::Permit permit{core_.throttle, operation_.bytes()};
    wait_.emplace(core_.decisions, request_.id, waker);
    decision_.outcome = Outcome::unknown;
    if (std::optional<gossip::Decision> decision = core_.role().submit(request_, forwarded_)) {
      decision_ = *std::move(decision);
      return finished;
    }
    deadline_ = deadline_after(core_.port, request_.terms.timeout + result_lost_after);
  }
  if (wait_->is_pending() && core_.port.steady() < deadline_) return next_poll(core_, request_.id, deadline_);
  if (std::optional<gossip::Decision> decision = wait_->take_answer()) {
    decision_ = *std::move(decision);
  } else if (request_.terms.alone_if_unreachable) {
    decision_ = core_.decide_here(request_);
  }
  return finished;
}

// -- Modifying ---------------------------------------------------------------------------------------

ModifyOperation::ModifyOperation(Core& core, const gossip::CallRequest& request, ValueChange change,
                                 const AtomicOptions& options)
    : core_{core},
      key_{request.operation.key},
      request_{request},
      change_{std::move(change)},
      can_read_{options.can_read} {
  request_.operation.key = key_;
  request_.operation.condition = crdt::Operation::Condition::unchanged;
  request_.copy = core.store.get_unused(key_, core.port.wall());
}

Poll ModifyOperation::poll(Waker& waker) {
  for (;;) {
    if (!asking_) attempt();
    if (const Poll until = asking_->poll(waker)) return until;
    last_ = asking_->result();
    asking_.reset();
    if (last_.outcome != Outcome::conflict) return finished;
    request_.copy = std::move(last_.entry);
    request_.terms.is_alone = last_.was_alone;
    last_.outcome = Outcome::unreachable;
  }
}

/// An exception of the change counts like "leave the key alone". So it ends the call only if the value that
/// caused it was current, and it releases the key's reservation.
void ModifyOperation::attempt() {
  const crdt::Block* const seen = request_.copy.get();
  std::optional<std::string> value;
  bool takes = false;
  error_ = nullptr;
  try {
    const bool is_readable = seen == nullptr || !can_read_ || (!seen->is_hash() && can_read_(seen->value()));
    takes = is_readable && !change_ && seen != nullptr;
    if (is_readable && change_) value = change_(plain_value(seen));
    if (value) core_.check_atomic_value(value->size(), request_.terms);
    if (value) check_added_tags(seen, request_.operation.entry.tags);
  } catch (...) {
    if (is_thread_ending()) throw;
    error_ = current_error();
    value.reset();
  }
  if (core_.home.is_inherited()) refuse_inherited();
  crdt::Operation& operation = request_.operation;
  operation.seen = crdt::identify_entry(seen);
  using Action = crdt::Operation::Action;
  operation.action = takes ? Action::erase : value ? Action::amend : Action::keep;
  operation.value = value ? std::string_view{*value} : std::string_view{};
  asking_.emplace(core_, request_);
}

// -- Counting ----------------------------------------------------------------------------------------

CountOperation::CountOperation(Core& core, std::string_view name, std::int64_t amount, crdt::Ms window,
                               const AtomicOptions& options)
    : core_{core} {
  const crdt::StoreOptions& rules = core.store.options();
  if (window <= crdt::Ms::zero() || window > rules.cap().reach()) {
    throw std::invalid_argument{
        std::format("geolru: the window of a count is {} ms; make it positive and at most {}", window.count(),
                    describe_reach(rules.cap()))};
  }
  const crdt::Ms now = core.store.clock().now(core.port.wall()).time_since_epoch();
  const std::string window_name = std::to_string(window.count()) + ':' + std::to_string(now / window) + ':';
  const auto cell_of = [&](std::string_view region) {
    return std::string{crdt::cell_prefix}.append(window_name).append(region).append(1, '\0').append(name);
  };

  // A follower in a fallback region adds to that region's counter, since that region executes its calls.
  std::string key = cell_of(core.region);
  const auto list_cells = [&](gossip::Engine& engine, gossip::Now at) {
    const std::string_view host = engine.status(at).host_region;
    for (const std::string& region : engine.other_regions(at)) {
      if (region != host) other_keys_.push_back(cell_of(region));
    }
    if (!host.empty()) other_keys_.push_back(std::exchange(key, cell_of(host)));
  };
  if (rules.replicated) core.port.with_engine(std::ref(list_cells));
  using Action = crdt::Operation::Action;
  gossip::CallRequest request = core.prepare(
      {.key = key, .action = amount == 0 ? Action::keep : Action::increment, .amount = amount}, options);
  // A node whose clock is behind still reads the cell for up to max_drift after the window.
  request.operation.ttl = std::min(window - now % window + rules.max_drift, rules.cap().reach());
  request.operation.keeps_expiry = true;
  request.operation.entry = {};
  request.operation.entry.tags.add(core.store.tag(name));
  // The cell is the key that holds this region's share of the counter. A fetch of the cell asks only this
  // region, unless this node still knows a version of the cell, which shows that its value was evicted.
  const std::optional<crdt::Version> stub = core.store.wanted(core.store.hash(key), core.port.wall());
  if (stub.value_or(crdt::Version{}) == crdt::Version{}) request.terms.reach = gossip::Reach::region;
  request.terms.confirms = false;  // Every reader in the region asks the decider.
  own_.emplace(core, request);
}

Poll CountOperation::poll(Waker& waker) {
  const Poll own_until = has_own_ ? finished : own_->poll(waker);
  has_own_ = !own_until;
  if (!std::exchange(has_begun_, true)) read_others(waker);
  const Poll others_until = fetching_ ? fetching_->poll() : finished;
  if (own_until || others_until)
    return std::min(own_until.value_or(no_deadline), others_until.value_or(no_deadline));
  add_up();
  return finished;
}

/// Reads the cells that this node holds, and asks its neighbours for the others.
void CountOperation::read_others(Waker& waker) {
  other_values_.resize(other_keys_.size());
  std::vector<Miss> misses;
  for (std::size_t i = 0; i < other_keys_.size(); ++i) {
    const Miss miss{.key = other_keys_[i], .value = &other_values_[i], .options = {.reach = Reach::region}};
    if (const crdt::BlockRef cell = core_.store.get_held(miss.key, core_.port.wall())) {
      miss.fill(*cell);
    } else {
      misses.push_back(miss);
    }
  }
  if (!misses.empty()) fetching_.emplace(core_, misses, FetchOperation::Then::returns, waker);
}

void CountOperation::add_up() {
  const gossip::Decision own = own_->result();
  result_.outcome = own.outcome;
  if (own.outcome == Outcome::written) result_.stamp = own.stamp;
  if (own.outcome != Outcome::written && own.outcome != Outcome::kept) return;
  std::int64_t sum = own.entry ? crdt::parse_decimal(own.entry->value()).value_or(0) : 0;
  for (std::size_t i = 0; i < other_keys_.size(); ++i) {
    // If this region has evicted another region's cell, a later call finds it again.
    if (!other_values_[i]) core_.role().fetch_in_background(other_keys_[i]);
    const std::int64_t cell =
        other_values_[i] ? crdt::parse_decimal(other_values_[i]->view()).value_or(0) : 0;
    if (__builtin_add_overflow(sum, cell, &sum)) {
      result_.outcome = Outcome::declined;
      return;
    }
  }
  result_.sum = sum;
  result_.outcome = Outcome::written;
}

// -- Awaiting --------------------------------------------------------------------------------------

Poll WriteWait::poll(Waker& waker) {
  if (!wait_) {
    if (wanted_.goal == gossip::Wait::Goal::confirmed &&
        (wanted_.write.hlc.is_zero() || core_.is_local() || core_.port.is_alone())) {
      is_everywhere_ = !core_.is_stranded(wanted_.write);
      return finished;
    }
    id_ = core_.next_id();
    wait_.emplace(core_.confirmations, id_, waker);
    if (const std::optional<bool> result = core_.is_local() ? std::nullopt : core_.port.wait(id_, wanted_)) {
      is_everywhere_ = *result;
      return finished;
    }
    deadline_ = deadline_after(
        core_.port,
        wanted_.timeout + (core_.is_local() ? crdt::Ms{} : 2 * core_.defaults.timeout + result_lost_after));
  }
  if (wait_->is_pending() && core_.port.steady() < deadline_) return next_poll(core_, id_, deadline_);
  is_everywhere_ = wait_->take_answer().value_or(gossip::Confirmed{}).is_everywhere;
  return finished;
}

}  // namespace geolru
