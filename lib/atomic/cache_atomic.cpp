// lib/atomic/cache_atomic.cpp – `touch`, confirmations and the atomic calls of a Cache; see geolru/cache.hpp.
#include <algorithm>
#include <format>
#include <new>
#include <stdexcept>
#include <utility>

#include <geolru/cache.hpp>

#include "lib/atomic/operations.hpp"
#include "lib/atomic/running.hpp"
#include "lib/cache_impl.hpp"
#include "lib/config/entry_policy.hpp"
#include "lib/role/follower_operations.hpp"

namespace geolru {
namespace {

using Action = crdt::Operation::Action;
using Condition = crdt::Operation::Condition;

crdt::Ms checked_ttl(const char* call, crdt::Ms ttl, const EntryPolicy& policy) {
  if (ttl > crdt::Ms::zero()) return policy.allowed(ttl);
  throw std::invalid_argument{
      std::format("geolru: the TTL of {} is {} ms; make it positive, or erase the key", call, ttl.count())};
}

struct Touch {
  crdt::Operation operation;
  crdt::Ms slack;
};

/// Checks the arguments, and counts the call in the usage.
Touch prepare_touch(Core& core, std::string_view key, crdt::Ms ttl, const TouchOptions& options) {
  ttl = checked_ttl("touch", ttl, core.policy);
  if (!is_share(options.slack)) {
    throw std::invalid_argument{std::format(
        "geolru: TouchOptions::slack is {}; set it to a share of the TTL, from 0 to 1", options.slack)};
  }
  core.store.samples().note_write(key);
  return {.operation = {.key = key,
                        .action = Action::expire,
                        .ttl = ttl,
                        .renewal = options.renews ? crdt::Renewal::half : crdt::Renewal::none,
                        .max_ttl = core.store.options().max_ttl},
          .slack = std::chrono::floor<crdt::Ms>(options.slack * ttl)};
}

gossip::CallRequest add_request(Core& core, std::string_view key, std::string_view value,
                                const AtomicOptions& options) {
  return core.prepare({.key = key, .condition = Condition::absent, .action = Action::set, .value = value},
                      options);
}

gossip::CallRequest take_request(Core& core, std::string_view key, const AtomicOptions& options) {
  return core.prepare({.key = key, .condition = Condition::present, .action = Action::erase}, options);
}

gossip::CallRequest increment_request(Core& core, std::string_view key, std::int64_t amount,
                                      const AtomicOptions& options) {
  return core.prepare({.key = key, .action = Action::increment, .amount = amount, .keeps_expiry = true},
                      options);
}

gossip::CallRequest expire_request(Core& core, std::string_view key, crdt::Ms ttl,
                                   const AtomicOptions& options) {
  gossip::CallRequest request = core.prepare({.key = key, .action = Action::expire}, options);
  request.operation.ttl = checked_ttl("expire", ttl, core.policy);
  return request;
}

gossip::CallRequest modify_request(Core& core, std::string_view key, const AtomicOptions& options) {
  return core.prepare({.key = key, .keeps_expiry = options.set.keep_ttl}, options);
}

gossip::CallRequest swap_request(Core& core, std::string_view key, const std::optional<FetchedEntry>& seen,
                                 const EntryChange& change, const AtomicOptions& options) {
  static_assert(std::to_underlying(EntryChange::Kind::increment) == std::to_underlying(Action::increment));
  const crdt::Block* const entry = seen ? seen->block.get() : nullptr;
  if (seen && (entry == nullptr || !entry->has_key(key)))
    throw std::invalid_argument{"geolru: swap was given an entry that the cache did not return for this key"};
  gossip::CallRequest request =
      core.prepare({.key = key,
                    .condition = change.is_unconditional ? Condition::always : Condition::unchanged,
                    .action = static_cast<Action>(change.kind),
                    .seen = crdt::identify_entry(change.is_unconditional ? nullptr : entry),
                    .amount = change.amount,
                    .value = change.value,
                    .keeps_expiry = change.keeps_ttl,
                    .is_save = change.is_save},
                   options);
  request.terms.manner = {change.holds, change.is_impatient, change.needs_no_value};
  // No entry has this identity, so even a decider of release 0.9 reserves the key, though only briefly.
  if (change.holds) request.operation.seen = 1;
  if (change.edited_fields.size() <= crdt::limits::whole_value_bytes_max)
    request.operation.edited_fields = change.edited_fields;
  const bool copies_tags = change.kind == EntryChange::Kind::set && change.keeps_tags && entry != nullptr;
  if (change.kind == EntryChange::Kind::amend || copies_tags)
    check_added_tags(entry, request.operation.entry.tags);
  for (const crdt::Tag tag : copies_tags ? entry->attributes().tags() : crdt::Tags{})
    request.operation.entry.tags.add(tag);
  // An absent key has no expiry to change, and `declined` must mean a conflict.
  if (!seen && change.kind == EntryChange::Kind::expire && !change.is_unconditional)
    request.operation.action = Action::keep;
  if (!seen && change.is_add) request.operation.condition = Condition::absent;
  if (change.expires) {
    const crdt::WallMs at{
        std::max(std::chrono::floor<crdt::Ms>(change.expires->time_since_epoch()), crdt::Ms{1})};
    const crdt::Ms longest = std::min(core.store.options().cap().longest(), crdt::coarse_ttl_max);
    request.operation.expires = std::min(at, core.port.wall() + longest - crdt::Ms{1});
  }
  if (change.turn != 0) request.id = gossip::CallId{change.turn};
  if (entry != nullptr && !core.store.may_have_forgotten_erase_of(*entry))
    request.copy = crdt::BlockRef::share(entry);
  return request;
}

gossip::Decision decide_blocking(Core& core, const gossip::CallRequest& request) {
  return core.is_local() ? core.decide_here(request) : run_blocking<DecisionRequest>(core, request);
}

Decided::Outcome outcome_of(const gossip::Decision& decision) {
  switch (decision.outcome) {
    case crdt::Outcome::written:
      return Decided::Outcome::written;
    case crdt::Outcome::unreachable:
      return Decided::Outcome::unreachable;
    case crdt::Outcome::unknown:
      return Decided::Outcome::unknown;
    default:
      return Decided::Outcome::declined;
  }
}

}  // namespace

Decided Cache::Impl::to_decided(const gossip::Decision& decision) {
  Decided decided{.outcome = outcome_of(decision), .token = token_of(decision.stamp)};
  if (const crdt::BlockRef& block = decision.taken ? decision.taken : decision.entry;
      block && !block->is_hash())
    decided.value.emplace(*block, block->value());
  return decided;
}

Swapped Cache::Impl::to_swapped(gossip::Decision decision) {
  Swapped swapped{.outcome = outcome_of(decision),
                  .token = token_of(decision.stamp),
                  .is_conflict = decision.outcome == crdt::Outcome::conflict,
                  .has_erased = static_cast<bool>(decision.taken)};
  if (decision.outcome == crdt::Outcome::kept) swapped.outcome = Decided::Outcome::written;
  if (decision.outcome == crdt::Outcome::conflict && !decision.was_alone)
    swapped.turn = std::to_underlying(decision.id);
  try {
    swapped.entry = to_entry(std::move(decision.entry));
  } catch (const std::bad_alloc&) {
    swapped.outcome = Decided::Outcome::unknown;
  }
  return swapped;
}

void Cache::Impl::ask_async(const gossip::CallRequest& request, DecidedCallback done) {
  auto finish = [then = std::move(done)](const gossip::Decision& decision) {
    deliver(then, to_decided(decision));
  };
  run_async<DecisionRequest>(async.callbacks(), *this, std::move(finish), request);
}

// -- Sliding expiry ----------------------------------------------------------------------------------

std::optional<std::chrono::milliseconds> Cache::touch(std::string_view key, std::chrono::milliseconds ttl,
                                                      TouchOptions options) {
  Impl& cache = impl();
  const auto [operation, slack] = prepare_touch(cache, key, ttl, options);
  return cache.ttl_after_touch(cache.role().touch(operation, slack));
}

void Cache::touch_async(std::string_view key, std::chrono::milliseconds ttl, TouchCallback done,
                        TouchOptions options) {
  Impl& cache = impl();
  const auto [operation, slack] = prepare_touch(cache, key, ttl, options);
  auto finish = [&cache, then = std::move(done)](crdt::BlockRef entry) {
    const std::optional<crdt::Ms> remaining = cache.ttl_after_touch(std::exchange(entry, {}));
    deliver(then, remaining);
  };
  if (!cache.role().has_member()) return finish(cache.role().touch(operation, slack));
  run_async<TouchOperation>(cache.async.callbacks(), cache, std::move(finish), operation, slack);
}

std::optional<crdt::Ms> Cache::Impl::ttl_after_touch(const crdt::BlockRef& entry) {
  if (!entry) return std::nullopt;
  return std::max(entry->fresh_until() - store.clock().now(clock.now()), crdt::Ms{1});
}

// -- Confirmations -----------------------------------------------------------------------------------

bool Cache::Impl::confirm(WriteToken token) {
  return run_blocking<WriteWait>(*this, gossip::Wait{stamp_of(token)});
}

bool Cache::confirm(WriteToken token) { return impl().confirm(token); }

void Cache::confirm_async(WriteToken token, ConfirmCallback done) {
  Impl& cache = impl();
  if (cache.loop.is_alone()) return deliver(done, !cache.is_stranded(Impl::stamp_of(token)));
  auto finish = [then = std::move(done)](bool is_everywhere) { deliver(then, is_everywhere); };
  run_async<WriteWait>(cache.async.callbacks(), cache, std::move(finish),
                       gossip::Wait{Impl::stamp_of(token)});
}

// -- Atomic calls ------------------------------------------------------------------------------------

Decided Cache::add(std::string_view key, std::string_view value, const AtomicOptions& options) {
  return Impl::to_decided(decide_blocking(impl(), add_request(impl(), key, value, options)));
}

Decided Cache::take(std::string_view key, const AtomicOptions& options) {
  if (options.can_read) return modify_with(key, nullptr, options);
  return Impl::to_decided(decide_blocking(impl(), take_request(impl(), key, options)));
}

Decided Cache::increment(std::string_view key, std::int64_t amount, const AtomicOptions& options) {
  return Impl::to_decided(decide_blocking(impl(), increment_request(impl(), key, amount, options)));
}

Decided Cache::expire(std::string_view key, std::chrono::milliseconds ttl, const AtomicOptions& options) {
  return Impl::to_decided(decide_blocking(impl(), expire_request(impl(), key, ttl, options)));
}

Decided Cache::modify_with(std::string_view key, ValueChange change, const AtomicOptions& options) {
  const auto [decision, error] =
      run_blocking<ModifyOperation>(impl(), modify_request(impl(), key, options), std::move(change), options);
  if (error) std::rethrow_exception(error);
  return Impl::to_decided(decision);
}

Swapped Cache::swap(std::string_view key, const std::optional<FetchedEntry>& seen, const EntryChange& change,
                    const AtomicOptions& options) {
  gossip::Decision decision = decide_blocking(impl(), swap_request(impl(), key, seen, change, options));
  if (change.needs_no_value) decision.entry = {};
  return impl().to_swapped(std::move(decision));
}

std::optional<std::int64_t> Cache::count(std::string_view name, std::int64_t amount,
                                         std::chrono::milliseconds window, const AtomicOptions& options) {
  return run_blocking<CountOperation>(impl(), name, amount, window, options).sum;
}

void Cache::add_async(std::string_view key, std::string_view value, DecidedCallback done,
                      const AtomicOptions& options) {
  impl().ask_async(add_request(impl(), key, value, options), std::move(done));
}

void Cache::take_async(std::string_view key, DecidedCallback done, const AtomicOptions& options) {
  if (options.can_read) return impl().modify_async(key, nullptr, std::move(done), options);
  impl().ask_async(take_request(impl(), key, options), std::move(done));
}

void Cache::increment_async(std::string_view key, std::int64_t amount, DecidedCallback done,
                            const AtomicOptions& options) {
  impl().ask_async(increment_request(impl(), key, amount, options), std::move(done));
}

void Cache::expire_async(std::string_view key, std::chrono::milliseconds ttl, DecidedCallback done,
                         const AtomicOptions& options) {
  impl().ask_async(expire_request(impl(), key, ttl, options), std::move(done));
}

void Cache::modify_async(std::string_view key, ValueChange change, DecidedCallback done,
                         const AtomicOptions& options) {
  if (!change) throw std::invalid_argument{"geolru: modify_async was given an empty function"};
  impl().modify_async(key, std::move(change), std::move(done), options);
}

void Cache::Impl::modify_async(std::string_view key, ValueChange change, DecidedCallback done,
                               const AtomicOptions& options) {
  auto finish = [then = std::move(done)](const ModifyOperation::Result& result) {
    Decided decided = Impl::to_decided(result.decision);
    if ((decided.error = result.error)) decided.outcome = Decided::Outcome::declined;
    deliver(then, std::move(decided));
  };
  run_async<ModifyOperation>(async.callbacks(), *this, std::move(finish), modify_request(*this, key, options),
                             std::move(change), options);
}

void Cache::swap_async(std::string_view key, const std::optional<FetchedEntry>& seen,
                       const EntryChange& change, SwappedCallback done, const AtomicOptions& options) {
  Impl& cache = impl();
  auto finish = [&cache, then = std::move(done)](gossip::Decision decision) {
    deliver(then, cache.to_swapped(std::move(decision)));
  };
  run_async<DecisionRequest>(cache.async.callbacks(), cache, std::move(finish),
                             swap_request(cache, key, seen, change, options));
}

void Cache::count_async(std::string_view name, std::int64_t amount, std::chrono::milliseconds window,
                        CountCallback done, const AtomicOptions& options) {
  count_checked_async(
      name, amount, window,
      [then = std::move(done)](std::optional<std::int64_t> sum, const Decided&) { deliver(then, sum); },
      options);
}

void Cache::count_checked_async(std::string_view name, std::int64_t amount, std::chrono::milliseconds window,
                                Callback<std::optional<std::int64_t>, Decided> done,
                                const AtomicOptions& options) {
  Impl& cache = impl();
  auto finish = [then = std::move(done)](CountOperation::Result result) {
    deliver(then, result.sum, Impl::to_decided({.outcome = result.outcome, .stamp = result.stamp}));
  };
  run_async<CountOperation>(cache.async.callbacks(), cache, std::move(finish), name, amount, window, options);
}

}  // namespace geolru
