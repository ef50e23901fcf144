// lib/cache.cpp – the construction of a Cache, and its writing calls. The read path is in cache_read.cpp.
#include <geolru/cache.hpp>

#include <array>

#include "crdt/base/thread_sanitizer.hpp"
#include "lib/cache_impl.hpp"
#include "lib/config/setup.hpp"
#include "lib/inspect.hpp"

namespace geolru {

Cache::Cache(Options options) {
  Setup setup = prepare(options);
  ForkRegistration::require_handlers();
  // ThreadSanitizer does not see libuv close the loop's descriptors. If it saw them being opened, it would
  // report a race in the next thread that gets one of their numbers.
  const crdt::tsan::Unchecked unchecked;
  impl_ = std::make_unique<Impl>(std::move(setup), std::move(options));
  // In a forked child this object becomes empty, and the state shared with the parent is never destroyed.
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

void Cache::forgo_snapshot() {
  Impl& cache = impl();
  const crdt::Lock lock{cache.close_mutex};
  cache.loop.with_engine([](gossip::Engine& engine, gossip::Now) { engine.forgo_snapshot(); });
  cache.snapshot_dir.forgo();
}

// -- Reading -----------------------------------------------------------------------------------------

bool Cache::contains(std::string_view key) const { return ttl(key).has_value(); }

std::optional<std::chrono::milliseconds> Cache::ttl(std::string_view key) const {
  return impl().role().ttl(key);
}

// -- Writing -----------------------------------------------------------------------------------------

[[gnu::always_inline]] inline WriteToken Cache::Impl::set(std::string_view key, std::string_view value,
                                                          crdt::Ms ttl) {
  WriteThrottle::Permit permit{throttle, key.size() + value.size()};
  const crdt::LookupKey prepared = store.prepare_write(key);
  const crdt::Written written = store.set(prepared, value, ttl, clock.now());
  permit.release();
  store.samples().note_write(key, written.stamp.hlc);
  on_write(written);
  if (confirms_writes) [[unlikely]]
    confirm(token_of(written.stamp));
  return token_of(written.stamp);
}

/// This overload spares the most common write the construction and the checks of a SetOptions.
WriteToken Cache::set(std::string_view key, std::string_view value) {
  check_key(key);
  check_value(value);
  Impl& cache = impl();
  if (!cache.sets_inline) [[unlikely]]
    return set(key, value, SetOptions{});
  return cache.set(key, value, cache.policy.plain_ttl());
}

WriteToken Cache::set(std::string_view key, std::string_view value, SetOptions options) {
  check_key(key);
  check_value(value);
  Impl& cache = impl();
  cache.policy.check(options);
  if (cache.sets_inline && cache.policy.is_plain(options)) [[likely]]
    return cache.set(key, value, cache.policy.plain_ttl(options));
  cache.store.samples().note_write(key);
  return Impl::token_of(cache.role().set(std::array{std::pair{key, value}}, options));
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
    impl().store.samples().note_write(key);
  }
  impl().policy.check(options);
  return Impl::token_of(impl().role().set(entries, options));
}

std::optional<WriteToken> Cache::update_with(std::string_view key, const FetchedEntry& fetched,
                                             const ValueChange& change, const SetOptions& options) {
  check_key(key);
  impl().policy.check(options);
  impl().store.samples().note_write(key);
  Role& role = impl().role();
  const std::optional<crdt::Stamp> written = role.update(key, fetched.block.get(), change, options);
  return written ? std::optional{Impl::token_of(role.confirmed(*written))} : std::nullopt;
}

WriteToken Cache::erase(std::string_view key) { return erase_many({&key, 1}); }

WriteToken Cache::erase_many(std::span<const std::string_view> keys) {
  for (const std::string_view key : keys) {
    check_key(key);
    impl().store.samples().note_write(key);
  }
  return Impl::token_of(impl().role().erase(keys));
}

WriteToken Cache::Impl::erase_group(crdt::KeyHash hash) {
  Role& own = role();
  return token_of(own.confirmed(own.erase_group(hash)));
}

WriteToken Cache::clear() { return impl().erase_group(crdt::clear_hash); }

WriteToken Cache::erase_tag(std::string_view tag) {
  return impl().erase_group(crdt::tag_hash(impl().store.tag(tag)));
}

// -- Inspector ---------------------------------------------------------------------------------------

crdt::Store& Inspector::store(Cache& cache) { return cache.impl_->store; }

bool Inspector::confirms_writes(Cache& cache) { return cache.impl().confirms_writes; }

gossip::Loop& Inspector::loop(Cache& cache) { return cache.impl_->loop; }

gossip::NodeClock& Inspector::clock(Cache& cache) { return cache.impl_->clock; }

std::vector<KindReads> Inspector::reads_by_label(const Cache& cache) {
  return cache.impl().usage_book.reads_by_label(cache.impl().port.steady());
}

bool Inspector::is_open(const Cache& cache) { return cache.impl_ && !cache.impl_->is_closed(); }

WriteToken Inspector::token_of(const crdt::Stamp& stamp) { return Cache::Impl::token_of(stamp); }

}  // namespace geolru
