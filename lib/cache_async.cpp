// lib/cache_async.cpp – the non-blocking calls of a Cache; see geolru/cache.hpp. Misses go to AsyncCalls.
#include <stdexcept>

#include <geolru/cache.hpp>

#include "lib/atomic/running.hpp"
#include "lib/cache_impl.hpp"

namespace geolru {

void Cache::host_callbacks(std::function<void()> ring) { impl().async.callbacks().host(std::move(ring)); }

void Cache::run_callbacks() { impl().async.callbacks().run_due(); }

void Cache::fetch_async(std::string_view key, FetchCallback done) { fetch_async(key, std::move(done), {}); }

void Cache::fetch_async(std::string_view key, FetchCallback done, FetchOptions options) {
  look_up_async(key, std::move(done), nullptr, options);
}

void Cache::look_up_async(std::string_view key, FetchCallback done, bool* hit, FetchOptions options) {
  Impl& cache = impl();
  std::optional<Value> value = cache.find(key);
  if (hit != nullptr) *hit = value.has_value();
  if (value) return deliver(done, std::move(value));
  std::vector<std::optional<Value>> values(1);
  std::vector<Miss> misses = misses_among({&key, 1}, values, options);
  cache.async.fetch(std::move(misses), std::move(values),
                    [done = std::move(done)](std::vector<std::optional<Value>> fetched) {
                      deliver(done, std::move(fetched.front()));
                    });
}

void Cache::fetch_many_async(std::span<const std::string_view> keys, FetchManyCallback done) {
  fetch_many_async(keys, std::move(done), {});
}

void Cache::fetch_many_async(std::span<const std::string_view> keys, FetchManyCallback done,
                             FetchOptions options) {
  look_up_many_async(keys, std::move(done), nullptr, options);
}

void Cache::look_up_many_async(std::span<const std::string_view> keys, FetchManyCallback done,
                               std::vector<bool>* hits, FetchOptions options) {
  Impl& cache = impl();
  std::vector<std::optional<Value>> values = cache.find_many(keys, hits);
  std::vector<Miss> misses = misses_among(keys, values, options);
  cache.async.fetch(std::move(misses), std::move(values), std::move(done));
}

void Cache::get_or_load_async(std::string_view key, AsyncLoader loader, LoadCallback done,
                              SetOptions options) {
  load_async(key, std::move(loader), std::move(done), std::move(options), nullptr, nullptr);
}

void Cache::get_or_load_async(std::string_view key, AsyncLoader loader, LoadReportCallback done,
                              SetOptions options, RefreshMode refresh) {
  impl().load_async({key, std::move(loader), std::move(options), refresh}, nullptr, std::move(done));
}

void Cache::load_async(std::string_view key, AsyncLoader loader, LoadCallback done, SetOptions options,
                       const Value* rejected, bool* hit) {
  impl().load_async({key, std::move(loader), std::move(options), RefreshMode::background, rejected}, hit,
                    [then = std::move(done)](LoadReport report) {
                      deliver(then, std::move(report.value), std::move(report.error));
                    });
}

/// `done` is called as it is for a hit, and is wrapped in a Callback, which allocates, only for a miss.
template <typename Done>
void Cache::Impl::load_async(AsyncCalls::Load&& load, bool* hit, Done done) {
  if (!load.source) throw std::invalid_argument{"geolru: get_or_load_async was given an empty loader"};
  policy.check(load.options);
  std::optional<Refreshes::Attempt> due;
  const bool must_load = load.rejected != nullptr || load.refresh == RefreshMode::now;
  std::optional<Value> value = must_load ? std::nullopt : find(load.key, &due);
  if (hit != nullptr) *hit = value.has_value();
  if (policy.may_verify(load.options) && !must_load) note_if_verified(load.key, load.options, due);
  if (!value || (due && load.refresh == RefreshMode::in_call)) {
    check_key(load.key);
    return async.load(std::move(load), LoadReportCallback{std::move(done)}, std::move(due));
  }
  const auto outcome = due ? LoadReport::Outcome::refresh_due : LoadReport::Outcome::hit;
  const bool is_verification = due && due->verification();
  if (due) async.refresh(*std::move(due), std::move(load.source), std::move(load.options));
  deliver(done,
          LoadReport{.outcome = outcome, .value = std::move(value), .is_verification = is_verification});
}

void Cache::Impl::write_async(const gossip::CallRequest& request, const gossip::Errand& errand,
                              WriteCallback done) {
  store.samples().note_write(request.operation.key);
  const std::optional<crdt::Stamp> write = role().try_write(request.operation, errand);
  auto finish = [write, then = std::move(done)](const auto& result) {
    if constexpr (requires { result.stamp; }) return deliver(then, token_of(result.stamp));
    deliver(then, token_of(*write));
  };
  if (!write) return run_async<Writing>(async.callbacks(), *this, std::move(finish), request, errand);
  confirms_writes ? run_async<Awaiting>(async.callbacks(), *this, std::move(finish), gossip::Wait{*write})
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
  impl().write_async({impl().next_id(), {.key = key}, {.confirms = impl().confirms_writes}},
                     gossip::errand::Erase{{impl().store.hash(key)}}, std::move(done));
}

}  // namespace geolru
