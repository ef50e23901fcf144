// lib/cache.cpp – the construction of a Cache, and its writing calls. The read path is in cache_read.cpp.
#include <geolru/cache.hpp>

#include <stdexcept>
#include <utility>

#include "lib/cache_impl.hpp"
#include "lib/config/setup.hpp"
#include "lib/inspect.hpp"

namespace geolru {

void refuse_size(const char* what, std::size_t bytes, std::size_t most) {
  throw std::length_error{"geolru: the " + std::string{what} + " has " + std::to_string(bytes) +
                          " bytes; at most " + std::to_string(most) + " are allowed"};
}

Cache::Cache(Options options) {
  Setup setup = prepare(options);
  ForkRegistration::require_handlers();
  impl_ = std::make_unique<Impl>(std::move(setup), std::move(options));
  // In a forked child this object becomes empty, and the state that it shares with the parent is never
  // destroyed.
  impl_->fork_registration.emplace(
      [](void* cache) {
        [[maybe_unused]] const Impl* const abandoned = static_cast<Cache*>(cache)->impl_.release();
      },
      this);
}

Cache::~Cache() {
  if (!impl_) return;
  impl_->async.stop();  // First, because the callback of a watch may be waiting for an asynchronous load.
  impl_->watchers.stop_all();
  close();
}

void Cache::close() {
  if (impl_) impl_->close();
}

// -- Reading -----------------------------------------------------------------------------------------

bool Cache::contains(std::string_view key) const { return ttl(key).has_value(); }

std::optional<std::chrono::milliseconds> Cache::ttl(std::string_view key) const {
  Impl& cache = impl();
  if (!cache.peers.follows()) return cache.store.ttl(key, cache.clock.now());
  const std::optional<FetchedEntry> entry = cache.to_entry(cache.look_at_member(key));
  return entry && !entry->is_hash ? std::optional{entry->ttl} : std::nullopt;
}

// -- Writing -----------------------------------------------------------------------------------------

[[gnu::always_inline]] inline WriteToken Cache::Impl::set(std::string_view key, std::string_view value,
                                                          crdt::Ms ttl) {
  WriteThrottle::Permit permit{throttle, key.size() + value.size()};
  const crdt::LookupKey prepared = store.prepare_write(key);
  const crdt::Written written = store.set(prepared, value, ttl, clock.now());
  permit.release();
  return confirmed(wrote(written));
}

[[gnu::noinline]] WriteToken Cache::Impl::set(std::string_view key, std::string_view value,
                                              const SetOptions& options) {
  if (peers.follows()) return set_at_member(std::array{std::pair{key, value}}, options);
  const auto [ttl, entry] = policy.for_set(options);
  if (entry.empty()) return set(key, value, ttl);
  WriteThrottle::Permit permit{throttle, key.size() + value.size()};
  const crdt::Written written = store.set(key, value, ttl, clock.now(), entry);
  permit.release();
  return confirmed(wrote(written));
}

/// This overload spares the most common write the construction and the checks of a SetOptions.
WriteToken Cache::set(std::string_view key, std::string_view value) {
  check_key(key);
  check_value(value);
  Impl& cache = impl();
  if (!cache.policy.is_plain()) [[unlikely]]
    return cache.set(key, value, SetOptions{});
  return cache.set(key, value, cache.policy.plain_ttl());
}

WriteToken Cache::set(std::string_view key, std::string_view value, SetOptions options) {
  check_key(key);
  check_value(value);
  Impl& cache = impl();
  cache.policy.check(options);
  if (cache.policy.is_plain(options)) [[likely]]
    return cache.set(key, value, cache.policy.plain_ttl(options.ttl));
  return cache.set(key, value, options);
}

WriteToken Cache::set(std::string_view key, std::span<const std::byte> value, SetOptions options) {
  return set(key, std::string_view{reinterpret_cast<const char*>(value.data()), value.size()},
             std::move(options));
}

WriteToken Cache::set_many(std::span<const std::pair<std::string_view, std::string_view>> entries,
                           SetOptions options) {
  for (const auto& [key, value] : entries) {
    check_key(key);
    check_value(value);
  }
  impl().policy.check(options);
  if (impl().peers.follows()) return impl().set_at_member(entries, options);
  return impl().write_many(
      entries.size(), [&](std::size_t i) { return entries[i].first; },
      [&](std::size_t i) { return entries[i].first.size() + entries[i].second.size(); },
      [&](std::size_t i, crdt::KeyHash hash, crdt::WallMs wall) {
        const auto [ttl, entry] = impl().policy.for_set(options);
        if (!entry.empty()) return impl().store.set(entries[i].first, entries[i].second, ttl, wall, entry);
        return impl().store.set(entries[i].first, hash, entries[i].second, ttl, wall);
      });
}

std::optional<WriteToken> Cache::update_with(std::string_view key, const FetchedEntry& fetched,
                                             const ValueChange& change, const SetOptions& options) {
  check_key(key);
  impl().policy.check(options);
  if (impl().peers.follows()) return impl().update_at_member(key, change, options);
  for (const crdt::Block* copy = fetched.block.get();; copy = nullptr) {
    crdt::BlockRef held = impl().store.get_unused(key, impl().clock.now());
    if (!held && copy != nullptr && copy->has_key(key) && impl().values.is_latest(*copy))
      held = crdt::BlockRef::share(copy);
    const std::optional<std::string> value =
        change(held && !held->is_hash() ? std::optional{held->value()} : std::nullopt);
    if (!value) return std::nullopt;
    check_value(*value);
    Impl& cache = impl();  // Throws in the child if `change` has forked.
    auto [ttl, entry] = cache.policy.for_set(options);
    const crdt::Store::Expected expected{.entry = held.get(), .keeps_expiry = held && options.keep_ttl};
    if (expected.keeps_expiry) entry = {};
    if (held && entry.tags.empty()) entry.tags = held->attributes().tags();
    std::optional<crdt::Written> written;
    {
      const WriteThrottle::Permit permit{cache.throttle, key.size() + value->size()};
      written = cache.store.set_if(expected, key, *value, ttl, cache.clock.now(), entry);
    }
    if (written) return cache.confirmed(cache.wrote(*written));
  }
}

WriteToken Cache::erase(std::string_view key) {
  check_key(key);
  if (impl().peers.follows()) return impl().erase_at_member({impl().store.hash(key)});
  const crdt::Written written = impl().store.erase(key, impl().clock.now());
  return impl().confirmed(impl().wrote(written));
}

WriteToken Cache::erase_many(std::span<const std::string_view> keys) {
  for (const std::string_view key : keys) check_key(key);
  if (impl().peers.follows()) {
    std::vector<crdt::KeyHash> hashes;
    hashes.reserve(keys.size());
    for (const std::string_view key : keys) hashes.push_back(impl().store.hash(key));
    return impl().erase_at_member(hashes);
  }
  return impl().write_many(
      keys.size(), [&](std::size_t i) { return keys[i]; }, [](std::size_t) { return std::size_t{0}; },
      [&](std::size_t i, crdt::KeyHash hash, crdt::WallMs wall) {
        return impl().store.erase(keys[i], hash, wall);
      });
}

WriteToken Cache::clear() {
  if (impl().peers.follows()) return impl().erase_at_member({crdt::clear_hash});
  const crdt::Written written = impl().store.clear(impl().clock.now());
  try {
    impl().loop.with_engine([](gossip::Engine& engine, gossip::Now now) { engine.cleared(now); });
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): only the log line is lost.
  }
  return impl().confirmed(impl().wrote(written));
}

WriteToken Cache::erase_tag(std::string_view tag) {
  if (impl().peers.follows()) return impl().erase_at_member({crdt::tag_hash(impl().store.tag(tag))});
  const crdt::Written written = impl().store.erase_tag(impl().store.tag(tag), impl().clock.now());
  return impl().confirmed(impl().wrote(written));
}

// -- Inspector ---------------------------------------------------------------------------------------

crdt::Store& Inspector::store(Cache& cache) { return cache.impl_->store; }

gossip::Loop& Inspector::loop(Cache& cache) { return cache.impl_->loop; }

gossip::NodeClock& Inspector::clock(Cache& cache) { return cache.impl_->clock; }

}  // namespace geolru
