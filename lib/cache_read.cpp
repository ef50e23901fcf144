// lib/cache_read.cpp – the reading calls of a Cache. A hit is handled in this file alone, so that the
// compiler can inline all of it. Misses go to the Loader.
#include <algorithm>
#include <array>

#include <geolru/cache.hpp>

#include "crdt/store/store_read.hpp"
#include "lib/cache_impl.hpp"

namespace geolru {

std::optional<Value> Cache::Impl::find(std::string_view key, std::optional<Refreshes::Attempt>* due) {
  const auto reading = store.begin_reading();
  const crdt::Block* block = store.find(reading, key, store.prepare(reading, key), clock.coarse_now());
  if (block == nullptr) return std::nullopt;
  if (block->has_attributes() && due != nullptr) [[unlikely]] {
    if (auto attempt = loader.try_refresh(*block)) due->emplace(*std::move(attempt));
  }
  return std::optional<Value>{std::in_place, *block, block->value()};
}

std::vector<std::optional<Value>> Cache::Impl::find_many(std::span<const std::string_view> keys,
                                                         std::vector<bool>* hits, std::vector<DueHit>* due) {
  std::vector<std::optional<Value>> values;
  values.reserve(keys.size());
  std::array<crdt::Store::Lookup, batch_keys_max> prepared;
  while (values.size() < keys.size()) {
    const auto batch = keys.subspan(values.size(), std::min(keys.size() - values.size(), batch_keys_max));
    const auto reading = store.begin_reading();
    for (std::size_t i = 0; i < batch.size(); ++i) prepared[i] = store.prepare(reading, batch[i]);
    for (std::size_t i = 0; i < batch.size(); ++i) prepared[i].prepare_block();
    const crdt::WallMs wall = clock.coarse_now();
    for (std::size_t i = 0; i < batch.size(); ++i) {
      if (const crdt::Block* block = store.find(reading, batch[i], prepared[i], wall)) {
        values.emplace_back(std::in_place, *block, block->value());
        if (!block->has_attributes() || due == nullptr) continue;
        if (auto attempt = loader.try_refresh(*block))
          due->push_back({{batch[i], &values.back()}, *std::move(attempt)});
      } else {
        values.emplace_back();
      }
    }
  }
  if (hits != nullptr) {
    hits->resize(values.size());
    for (std::size_t i = 0; i < values.size(); ++i) (*hits)[i] = values[i].has_value();
  }
  return values;
}

[[gnu::noinline]] void Cache::Impl::refresh_if_due(const crdt::Block& hit) {
  if (!default_loader) return;
  if (auto attempt = loader.try_refresh(hit)) async.refresh(*std::move(attempt), default_loader);
}

[[gnu::noinline]] std::optional<Value> Cache::Impl::miss(std::string_view key, Reading reading) {
  std::optional<Value> value;
  const Miss missed{key, &value};
  if (reading == Reading::fetch) {
    loader.fetch({&missed, 1});
  } else if (default_loader) {
    check_key(key);
    loader.load(missed, default_loader, {});
  } else {
    loader.fetch_in_background(key);
  }
  return value;
}

std::optional<Value> Cache::get(std::string_view key) {
  {
    crdt::Store& store = impl().store;
    const auto reading = store.begin_reading();
    const auto prepared = store.prepare(reading, key);
    const crdt::Block* block = store.find(reading, key, prepared, impl_->clock.coarse_now());
    if (block != nullptr) [[likely]] {
      if (block->has_attributes()) [[unlikely]]
        impl_->refresh_if_due(*block);
      return std::optional<Value>{std::in_place, *block, block->value()};
    }
  }
  return impl().miss(key, Reading::get);
}

bool Cache::read_in_place(std::string_view key, ReaderRef reader, bool* hit) {
  {
    crdt::Store& store = impl().store;
    const auto reading = store.begin_reading();
    const auto prepared = store.prepare(reading, key);
    const crdt::Block* block = store.find(reading, key, prepared, impl_->clock.coarse_now());
    if (hit != nullptr) *hit = block != nullptr;
    if (block != nullptr) [[likely]] {
      if (block->has_attributes()) [[unlikely]]
        impl_->refresh_if_due(*block);
      reader(block->value());
      return true;
    }
  }
  const std::optional<Value> loaded = impl().miss(key, Reading::get);
  if (loaded) reader(loaded->view());
  return loaded.has_value();
}

std::optional<Value> Cache::fetch(std::string_view key) {
  bool hit = false;
  return look_up(key, Reading::fetch, hit);
}

std::vector<std::optional<Value>> Cache::get_many(std::span<const std::string_view> keys) {
  return look_up_many(keys, Reading::get, nullptr);
}

std::vector<std::optional<Value>> Cache::fetch_many(std::span<const std::string_view> keys) {
  return look_up_many(keys, Reading::fetch, nullptr);
}

std::optional<Value> Cache::look_up(std::string_view key, Reading reading, bool& hit) {
  Impl& cache = impl();
  const bool has_loader = reading == Reading::get && cache.default_loader;
  std::optional<Refreshes::Attempt> due;
  std::optional<Value> value = cache.find(key, has_loader ? &due : nullptr);
  hit = value.has_value();
  if (!hit) value = cache.miss(key, reading);
  if (due) cache.async.refresh(*std::move(due), cache.default_loader);
  return value;
}

std::vector<std::optional<Value>> Cache::look_up_many(std::span<const std::string_view> keys, Reading reading,
                                                      std::vector<bool>* hits) {
  Impl& cache = impl();
  const bool has_loader = reading == Reading::get && cache.default_loader;
  std::vector<DueHit> due;
  std::vector<std::optional<Value>> values = cache.find_many(keys, hits, has_loader ? &due : nullptr);
  for (DueHit& hit : due) cache.async.refresh(std::move(hit.attempt), cache.default_loader);
  if (reading == Reading::fetch) {
    cache.loader.fetch(misses_among(keys, values));
    return values;
  }
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (!values[i]) values[i] = cache.miss(keys[i], reading);
  }
  return values;
}

std::optional<Value> Cache::load(std::string_view key, LoaderRef loader, const SetOptions& options,
                                 const Value* rejected, bool* hit) {
  Impl& cache = impl();
  cache.policy.check(options);
  std::optional<Refreshes::Attempt> due;
  std::optional<Value> value = rejected ? std::nullopt : cache.find(key, &due);
  if (hit != nullptr) *hit = value.has_value();
  if (due) {
    cache.loader.refresh({{key, &value}, *std::move(due)}, loader, options);
    return value;
  }
  if (value) return value;
  check_key(key);
  cache.loader.load({key, &value, rejected}, loader, options);
  return value;
}

std::vector<std::optional<Value>> Cache::load_many(std::span<const std::string_view> keys,
                                                   ManyLoaderRef loader, const SetOptions& options,
                                                   std::span<const Value> rejected, std::vector<bool>* hits) {
  Impl& cache = impl();
  for (const std::string_view key : keys) check_key(key);
  cache.policy.check(options);
  std::vector<DueHit> due;
  auto values =
      rejected.empty() ? cache.find_many(keys, hits, &due) : std::vector<std::optional<Value>>(keys.size());
  cache.loader.load_many(misses_among(keys, values, rejected), std::move(due), loader, options);
  return values;
}

void Cache::note_decode_miss(bool was_hit) { impl().loader.note_decode_miss(was_hit); }

}  // namespace geolru
