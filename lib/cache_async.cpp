// lib/cache_async.cpp – the calls of a Cache that do not block; see geolru/cache.hpp. Misses go to
// AsyncCalls.
#include <stdexcept>
#include <utility>

#include <geolru/cache.hpp>

#include "lib/cache_impl.hpp"

namespace geolru {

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

void Cache::load_async(std::string_view key, AsyncLoader loader, LoadCallback done, SetOptions options,
                       const Value* rejected, bool* hit) {
  Impl& cache = impl();
  if (!loader) throw std::invalid_argument{"geolru: get_or_load_async was given an empty loader"};
  cache.policy.check(options);
  std::optional<Refreshes::Attempt> due;
  std::optional<Value> value = rejected ? std::nullopt : cache.find(key, &due);
  if (hit != nullptr) *hit = value.has_value();
  if (due) {
    cache.async.refresh(*std::move(due), std::move(loader), std::move(options));
    return deliver(done, std::move(value), nullptr);
  }
  if (value) return deliver(done, std::move(value), nullptr);
  check_key(key);
  cache.async.load(key, rejected, std::move(loader), std::move(done), std::move(options));
}

}  // namespace geolru
