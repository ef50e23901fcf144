// lib/following.cpp – a follower's set, erase, update, touch and look-up. A follower is a node that caches
// only what it reads, and sends these calls to a cluster member, which executes them. This file also defines
// `set_async` and `erase_async`, for both followers and members.
#include <list>
#include <stdexcept>

#include "lib/atomic/running.hpp"
#include "lib/cache_impl.hpp"

namespace geolru {

gossip::CallRequest Cache::Impl::set_request(std::string_view key, std::string_view value,
                                             const SetOptions& options) {
  const auto [ttl, entry] = policy.for_set(options);
  return {.id = atomic_calls.next_id(),
          .operation = {.key = key, .value = value, .ttl = ttl, .entry = entry},
          .terms = {.confirms = confirms_writes}};
}

WriteToken Cache::Impl::set_at_member(std::span<const std::pair<std::string_view, std::string_view>> entries,
                                      const SetOptions& options) {
  constexpr std::size_t sets_at_once = 1'024, bytes_at_once = std::size_t{4} << 20;
  WriteToken token;
  Sleeper sleeper{peers.follows()};
  while (!entries.empty()) {
    std::list<Asking> sets;
    for (std::size_t bytes = 0; !entries.empty() && sets.size() < sets_at_once && bytes < bytes_at_once;
         entries = entries.subspan(1)) {
      gossip::CallRequest request = set_request(entries.front().first, entries.front().second, options);
      bytes += entries.front().second.size();
      request.terms.confirms = confirms_writes && entries.size() == 1;
      request.terms.is_followed =
          entries.size() > 1 && sets.size() + 1 < sets_at_once && bytes < bytes_at_once;
      if (!sets.emplace_back(atomic_calls, request, gossip::errand::Set{}).poll(sleeper)) sets.pop_back();
    }
    for (Asking& each : sets) {
      sleeper.block_on([&] { return each.poll(sleeper); });
      token = token_of(each.result().stamp);
    }
  }
  return token;
}

WriteToken Cache::Impl::erase_at_member(const std::vector<crdt::KeyHash>& hashes) {
  WriteToken token;
  for (std::span<const crdt::KeyHash> rest = hashes; !rest.empty();) {
    const auto some = rest.first(std::min(rest.size(), crdt::limits::records_per_frame_max));
    rest = rest.subspan(some.size());
    const gossip::CallRequest request{.id = atomic_calls.next_id(),
                                      .terms = {.confirms = confirms_writes && rest.empty()}};
    token = token_of(
        run_blocking<Asking>(atomic_calls, request, gossip::errand::Erase{{some.begin(), some.end()}}).stamp);
  }
  return token;
}

std::optional<WriteToken> Cache::Impl::update_at_member(std::string_view key, const ValueChange& change,
                                                        const SetOptions& options) {
  gossip::CallRequest request = atomic_calls.prepare({.key = key,
                                                      .condition = crdt::Operation::Condition::unchanged,
                                                      .action = crdt::Operation::Action::set,
                                                      .keeps_expiry = options.keep_ttl},
                                                     {.set = options, .alone = true});
  request.terms.is_update = true;
  for (crdt::BlockRef held = look_at_member(key);; request.id = atomic_calls.next_id()) {
    const std::optional<std::string> value =
        change(held && !held->is_hash() ? std::optional{held->value()} : std::nullopt);
    if (atomic_calls.home().is_inherited()) refuse_inherited();
    if (!value) return std::nullopt;
    atomic_calls.check_value(value->size(), request.terms);
    request.operation.seen = crdt::identify_entry(held.get());
    request.operation.value = *value;
    if (options.tags.empty()) request.operation.entry.tags = held ? held->attributes().tags() : crdt::Tags{};
    gossip::Decision decision = run_blocking<Asking>(atomic_calls, request);
    if (decision.outcome == crdt::Outcome::written) return token_of(decision.stamp);
    // The member could not apply the update. Erases the key, so that the old value is no longer served.
    if (decision.outcome != crdt::Outcome::conflict) return erase_at_member({store.hash(key)});
    held = std::move(decision.entry);
  }
}

crdt::BlockRef Cache::Impl::touch_at_member(const crdt::Operation& operation, crdt::Ms slack) {
  crdt::BlockRef held = store.get_held(operation.key, clock.now());
  const crdt::Ms added = held ? clock.now() + operation.ttl - held->fresh_until() : crdt::Ms::max();
  if (added >= crdt::Ms::zero() && added < slack && !held->is_absent()) return held;
  if (operation.key.size() > crdt::limits::key_bytes_max) return {};
  return run_blocking<Asking>(
             atomic_calls, gossip::CallRequest{.id = atomic_calls.next_id(),
                                               .operation = operation,
                                               .terms = {.reach = gossip::Reach::region, .is_alone = true}})
      .entry;
}

crdt::BlockRef Cache::Impl::look_at_member(std::string_view key) {
  crdt::BlockRef block = store.get_unused(key, clock.now());
  std::optional<Value> value;
  const Miss miss{.key = key, .value = &value, .block = &block, .is_look = true};
  if (!block) loader.fetch({&miss, 1});
  return block;
}

void Cache::Impl::require_member() const {
  if (peers.follows())
    throw std::logic_error{"geolru: a follower sees only the keys that it has read; call this on a member"};
}

void Cache::Impl::write_async(const gossip::CallRequest& request, const gossip::Errand& errand,
                              WriteCallback done) {
  if (peers.follows()) {
    auto finish = [then = std::move(done)](const gossip::Decision& decision) {
      deliver(then, token_of(decision.stamp));
    };
    return run_async<Writing>(async.callbacks(), atomic_calls, std::move(finish), request, errand);
  }
  const crdt::Stamp write = atomic_calls.write_here(request, errand);
  auto finish = [write, then = std::move(done)](bool) { deliver(then, token_of(write)); };
  confirms_writes
      ? run_async<Awaiting>(async.callbacks(), atomic_calls, std::move(finish), gossip::Wait{write})
      : finish(true);
}

void Cache::set_async(std::string_view key, std::string_view value, WriteCallback done, SetOptions options) {
  check_key(key);
  check_value(value);
  impl().policy.check(options);
  impl().write_async(impl().set_request(key, value, options), gossip::errand::Set{}, std::move(done));
}

void Cache::erase_async(std::string_view key, WriteCallback done) {
  check_key(key);
  impl().write_async({impl().atomic_calls.next_id(), {.key = key}, {.confirms = impl().confirms_writes}},
                     gossip::errand::Erase{{impl().store.hash(key)}}, std::move(done));
}

}  // namespace geolru
