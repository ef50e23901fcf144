// lib/c/reads.cpp – the values and the blocking reads of <geolru.h>.
#include <algorithm>
#include <memory>
#include <utility>

#include "lib/c/handles.hpp"

namespace geolru::c_api {
namespace {

/// Runs a read of one key. `read(Cache&, key)` returns std::optional<Value>.
template <typename Read>
geolru_status read_one(geolru_cache* cache, const char* key, size_t key_size, geolru_value** out, Read read) {
  return guarded(out, [&](geolru_value*& value) {
    std::optional<Value> found = read(cache_of(cache), key_of(key, key_size));
    if (!found) return GEOLRU_MISS;
    value = new geolru_value{std::move(*found)};
    return GEOLRU_OK;
  });
}

/// Runs a read of many keys. After an error, all of `out` is null.
template <typename Read>
geolru_status read_many(geolru_cache* cache, const geolru_bytes* keys, size_t count, geolru_value** out,
                        Read read) {
  return guarded([&] {
    const std::span<geolru_value*> slots = array_of(out, count, "out");
    std::ranges::fill(slots, nullptr);
    const std::vector<std::string_view> wanted = keys_of(keys, count);
    std::vector<std::optional<Value>> found = read(cache_of(cache), std::span{wanted});
    std::vector<std::unique_ptr<geolru_value>> values(count);
    for (std::size_t i = 0; i < count; ++i) {
      if (found[i]) values[i] = std::make_unique<geolru_value>(geolru_value{std::move(*found[i])});
    }
    for (std::size_t i = 0; i < count; ++i) slots[i] = values[i].release();
  });
}

std::vector<std::pair<std::string_view, Loaded>> run_many_loader(geolru_many_loader loader, void* context,
                                                                 std::span<const std::string_view> missed) {
  std::vector<geolru_result> results(missed.size());
  std::vector<geolru_result*> pointers(missed.size());
  std::vector<geolru_bytes> keys(missed.size());
  for (std::size_t i = 0; i < missed.size(); ++i) {
    pointers[i] = &results[i];
    keys[i] = {missed[i].data(), missed[i].size()};
  }
  run_callback([&] { return loader(context, keys.data(), keys.size(), pointers.data()); });
  std::vector<std::pair<std::string_view, Loaded>> loaded;
  for (std::size_t i = 0; i < missed.size(); ++i) {
    if (results[i].loaded) loaded.emplace_back(missed[i], std::move(*results[i].loaded));
  }
  return loaded;
}

}  // namespace
}  // namespace geolru::c_api

using namespace geolru::c_api;

const char* geolru_value_data(const geolru_value* value) {
  return value != nullptr ? value->value.view().data() : "";
}

size_t geolru_value_size(const geolru_value* value) { return value != nullptr ? value->value.size() : 0; }

geolru_status geolru_value_copy(const geolru_value* value, geolru_value** out) {
  return guarded(out, [&](geolru_value*& copy) { copy = new geolru_value{required(value, "value")}; });
}

void geolru_value_free(geolru_value* value) { delete value; }

geolru_status geolru_result_set(geolru_result* result, const char* value, size_t value_size,
                                const geolru_entry_options* options) {
  return guarded([&] { required(result, "result").loaded = loaded_of(value, value_size, options); });
}

geolru_status geolru_get(geolru_cache* cache, const char* key, size_t key_size, geolru_value** out) {
  return read_one(cache, key, key_size, out, [](geolru::Cache& in, auto wanted) { return in.get(wanted); });
}

geolru_status geolru_fetch(geolru_cache* cache, const char* key, size_t key_size, geolru_value** out) {
  return geolru_fetch_with(cache, key, key_size, {}, out);
}

geolru_status geolru_fetch_with(geolru_cache* cache, const char* key, size_t key_size,
                                geolru_fetch_options options, geolru_value** out) {
  return read_one(cache, key, key_size, out, [&](geolru::Cache& in, auto wanted) {
    return in.fetch(wanted, fetch_options_of(options));
  });
}

geolru_status geolru_fetch_checked(geolru_cache* cache, const char* key, size_t key_size, int64_t timeout_ms,
                                   geolru_fetch_options options, geolru_value** out) {
  geolru::Checked checked;
  const geolru_status status = read_one(cache, key, key_size, out, [&](geolru::Cache& in, auto wanted) {
    checked = in.fetch_checked(wanted, std::chrono::milliseconds{timeout_ms}, fetch_options_of(options));
    return std::move(checked.value);
  });
  return checked.is_unreachable ? fail_unreachable() : status;
}

geolru_status geolru_fetch_entry(geolru_cache* cache, const char* key, size_t key_size,
                                 geolru_fetch_options options, geolru_value** out, int64_t* out_ttl_ms) {
  return read_one(cache, key, key_size, out, [&](geolru::Cache& in, std::string_view wanted) {
    int64_t& ttl_ms = required(out_ttl_ms, "out_ttl_ms") = 0;
    std::optional<geolru::FetchedEntry> entry = in.fetch_entry(wanted, fetch_options_of(options));
    if (entry) ttl_ms = entry->ttl.count();
    return entry ? std::optional{std::move(entry->value)} : std::nullopt;
  });
}

geolru_status geolru_get_or_load(geolru_cache* cache, const char* key, size_t key_size, geolru_loader loader,
                                 void* context, const geolru_entry_options* options, geolru_value** out) {
  return read_one(cache, key, key_size, out, [&](geolru::Cache& in, std::string_view wanted) {
    required(loader, "loader");
    const auto load = [&](std::string_view missed) {
      return produce(
          [&](geolru_result* result) { return loader(context, missed.data(), missed.size(), result); });
    };
    return in.get_or_load(wanted, load, options_of(options));
  });
}

geolru_status geolru_get_many(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                              geolru_value** out) {
  return read_many(cache, keys, count, out,
                   [](geolru::Cache& in, auto wanted) { return in.get_many(wanted); });
}

geolru_status geolru_fetch_many(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                                geolru_value** out) {
  return geolru_fetch_many_with(cache, keys, count, {}, out);
}

geolru_status geolru_fetch_many_with(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                                     geolru_fetch_options options, geolru_value** out) {
  return read_many(cache, keys, count, out, [&](geolru::Cache& in, auto wanted) {
    return in.fetch_many(wanted, fetch_options_of(options));
  });
}

geolru_status geolru_get_or_load_many(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                                      geolru_many_loader loader, void* context,
                                      const geolru_entry_options* options, geolru_value** out) {
  return read_many(cache, keys, count, out, [&](geolru::Cache& in, std::span<const std::string_view> wanted) {
    required(loader, "loader");
    const auto load = [&](std::span<const std::string_view> missed) {
      return run_many_loader(loader, context, missed);
    };
    return in.get_or_load_many(wanted, load, options_of(options));
  });
}

geolru_status geolru_read(geolru_cache* cache, const char* key, size_t key_size, geolru_reader reader,
                          void* context) {
  return guarded([&] {
    required(reader, "reader");
    const auto read = [&](std::string_view value) { reader(context, value.data(), value.size()); };
    return cache_of(cache).read(key_of(key, key_size), read) ? GEOLRU_OK : GEOLRU_MISS;
  });
}

geolru_status geolru_contains(const geolru_cache* cache, const char* key, size_t key_size) {
  return guarded([&] { return cache_of(cache).contains(key_of(key, key_size)) ? GEOLRU_OK : GEOLRU_MISS; });
}

geolru_status geolru_ttl(const geolru_cache* cache, const char* key, size_t key_size, int64_t* out_ms) {
  return guarded(out_ms, [&](int64_t& ms) {
    const auto left = cache_of(cache).ttl(key_of(key, key_size));
    if (!left) return GEOLRU_MISS;
    ms = left->count();
    return GEOLRU_OK;
  });
}
