#include "lib/atomic/atomic_calls.hpp"

#include <algorithm>
#include <stdexcept>

#include "lib/cache_impl.hpp"

namespace geolru {

crdt::Renewal renewal_of(const AtomicOptions& options) {
  if (options.renews_fully) return crdt::Renewal::full;
  return options.renews ? crdt::Renewal::half : crdt::Renewal::none;
}

gossip::CallRequest AtomicCalls::prepare(crdt::Operation operation, const AtomicOptions& options) {
  check_key(operation.key);
  cache_.policy.check(options.set);
  if (options.timeout && *options.timeout <= crdt::Ms::zero()) {
    throw std::invalid_argument{"geolru: AtomicOptions::timeout is " +
                                std::to_string(options.timeout->count()) +
                                " ms; make it positive, or leave it unset"};
  }
  const gossip::CallTerms terms{
      .timeout = std::min(options.timeout.value_or(defaults_.timeout), wait_max),
      .reach = options.set.reach ? static_cast<gossip::Reach>(*options.set.reach) : defaults_.reach,
      .alone_if_unreachable = options.alone_if_unreachable,
      .is_alone = options.alone,
      .has_fetched = options.has_fetched,
      .confirms = options.confirm.value_or(defaults_.confirms),
      .is_followed = options.is_followed};
  check_value(operation.value.size(), terms);
  const auto [ttl, entry] = cache_.policy.for_set(options.set);
  operation.ttl = ttl;
  operation.entry = entry;
  operation.renewal = renewal_of(options);
  return {.id = next_id(), .operation = operation, .terms = terms};
}

void AtomicCalls::check_value(std::size_t bytes, const gossip::CallTerms& terms) const {
  const bool may_stay_here =
      !cache_.store.options().replicated || terms.is_alone || terms.alone_if_unreachable;
  const std::size_t most =
      may_stay_here ? crdt::limits::value_bytes_max : crdt::limits::whole_value_bytes_max;
  if (bytes > most)
    refuse_size(
        may_stay_here ? "value of an atomic call" : "value of an atomic call without alone_if_unreachable",
        bytes, most);
}

void AtomicCalls::check_added_tags(const crdt::Block* entry, const crdt::Tags& added) {
  crdt::Tags tags = entry != nullptr ? entry->attributes().tags() : crdt::Tags{};
  if (std::ranges::all_of(added, [&](crdt::Tag tag) { return tags.add(tag); })) return;
  throw std::invalid_argument{"geolru: with the tags of this change, the entry would have more than " +
                              std::to_string(crdt::Tags::size_max) +
                              "; replace it by a set, which names all"};
}

crdt::Decision AtomicCalls::execute_here(const crdt::Operation& operation, crdt::Execution how) {
  how.lacks_nothing = true;
  crdt::Decision decision = cache_.store.execute(operation, how, cache_.clock.now());
  if (decision.outcome == crdt::Outcome::written)
    cache_.on_write({.stamp = decision.stamp, .wake = decision.wake});
  return decision;
}

crdt::Stamp AtomicCalls::write_here(const gossip::CallRequest& request, const gossip::Errand& errand) {
  const crdt::Operation& operation = request.operation;
  const WriteThrottle::Permit permit{cache_.throttle, operation.value.size()};
  const crdt::Written written = is<gossip::errand::Set>(errand)
                                    ? cache_.store.set(operation.key, operation.value, operation.ttl,
                                                       cache_.clock.now(), operation.entry)
                                    : cache_.store.erase(operation.key, cache_.clock.now());
  cache_.on_write(written);
  return written.stamp;
}

void AtomicCalls::close() {
  is_closed_.store(true, std::memory_order_release);
  decisions_.end_all();
  confirmations_.end_all();
}

}  // namespace geolru
