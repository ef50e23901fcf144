// lib/cache_async.cpp – the calls of a Cache that do not block; see geolru/cache.hpp. Misses go to
// AsyncCalls.
#include <stdexcept>
#include <utility>

#include <geolru/cache.hpp>

#include "lib/cache_impl.hpp"

namespace geolru {

void Cache::fetch_async(std::string_view key, FetchCallback done) {
  look_up_async(key, std::move(done), nullptr);
}

void Cache::look_up_async(std::string_view key, FetchCallback done, bool* hit) {
  Impl& cache = impl();
  std::optional<Value> value = cache.find(key);
  if (hit != nullptr) *hit = value.has_value();
  if (value) return deliver(done, std::move(value));
  cache.async.fetch({&key, 1}, std::vector<std::optional<Value>>(1),
                    [done = std::move(done)](std::vector<std::optional<Value>> values) {
                      deliver(done, std::move(values.front()));
                    });
}

void Cache::fetch_many_async(std::span<const std::string_view> keys, FetchManyCallback done) {
  look_up_many_async(keys, std::move(done), nullptr);
}

void Cache::look_up_many_async(std::span<const std::string_view> keys, FetchManyCallback done,
                               std::vector<bool>* hits) {
  Impl& cache = impl();
  cache.async.fetch(keys, cache.find_many(keys, hits), std::move(done));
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
