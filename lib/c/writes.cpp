// lib/c/writes.cpp – the writes of <geolru.h>, their tokens, and the calls that wait.
#include <chrono>
#include <utility>

#include "crdt/base/text.hpp"
#include "lib/c/handles.hpp"

namespace geolru::c_api {
namespace {

/// Runs a blocking call. `wait(Cache&, timeout)` returns false if it gave up; `missing` is the message then.
template <typename Wait>
geolru_status await(geolru_cache* cache, int64_t timeout_ms, const char* missing, Wait wait) {
  return guarded([&]() -> geolru_status {
    if (wait(cache_of(cache), std::chrono::milliseconds{timeout_ms})) return GEOLRU_OK;
    return fail(GEOLRU_ERROR_TIMEOUT, missing);
  });
}

}  // namespace
}  // namespace geolru::c_api

using namespace geolru::c_api;

geolru_status geolru_token_to_text(geolru_token token, char out[GEOLRU_TOKEN_TEXT_SIZE]) {
  return guarded(
      out, [&](char&) { out[token_of(token).to_string().copy(out, GEOLRU_TOKEN_TEXT_SIZE - 1)] = '\0'; });
}

geolru_status geolru_token_from_text(const char* text, geolru_token* out) {
  return guarded(out, [&](geolru_token& token) {
    const auto parsed = geolru::WriteToken::from_string(text_of(text, "text"));
    if (!parsed)
      throw std::invalid_argument{"geolru: " + geolru::text::quote(text) + " is not the text of a token"};
    store_token(*parsed, &token);
  });
}

int geolru_token_compare(geolru_token a, geolru_token b) {
  const geolru::WriteToken first = token_of(a);
  const geolru::WriteToken second = token_of(b);
  return first == second ? 0 : first < second ? -1 : 1;
}

geolru_status geolru_set(geolru_cache* cache, const char* key, size_t key_size, const char* value,
                         size_t value_size, int64_t ttl_ms, geolru_token* out) {
  geolru_entry_options entry;
  if (ttl_ms != 0) entry.options.ttl = std::chrono::milliseconds{ttl_ms};
  return geolru_set_with(cache, key, key_size, value, value_size, &entry, out);
}

geolru_status geolru_set_with(geolru_cache* cache, const char* key, size_t key_size, const char* value,
                              size_t value_size, const geolru_entry_options* options, geolru_token* out) {
  return guarded_write(out, [&] {
    return cache_of(cache).set(key_of(key, key_size), bytes_of(value, value_size, "value"),
                               options_of(options));
  });
}

geolru_status geolru_set_many(geolru_cache* cache, const geolru_bytes* keys, const geolru_bytes* values,
                              size_t count, const geolru_entry_options* options, geolru_token* out) {
  return guarded_write(out, [&] {
    const std::vector<std::string_view> names = keys_of(keys, count);
    std::vector<std::pair<std::string_view, std::string_view>> entries;
    entries.reserve(count);
    for (const geolru_bytes& value : array_of(values, count, "values"))
      entries.emplace_back(names[entries.size()], bytes_of(value.data, value.size, "values[i].data"));
    return cache_of(cache).set_many(entries, options_of(options));
  });
}

geolru_status geolru_update(geolru_cache* cache, const char* key, size_t key_size, geolru_updater updater,
                            void* context, const geolru_entry_options* options, geolru_token* out) {
  store_token({}, out);
  return guarded([&] {
    const geolru::ValueChange change = change_by(updater, context);
    const auto token = cache_of(cache).update(key_of(key, key_size), change, options_of(options));
    if (!token) return GEOLRU_MISS;
    store_token(*token, out);
    return GEOLRU_OK;
  });
}

geolru_status geolru_erase(geolru_cache* cache, const char* key, size_t key_size, geolru_token* out) {
  return guarded_write(out, [&] { return cache_of(cache).erase(key_of(key, key_size)); });
}

geolru_status geolru_erase_many(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                                geolru_token* out) {
  return guarded_write(out, [&] { return cache_of(cache).erase_many(keys_of(keys, count)); });
}

geolru_status geolru_erase_tag(geolru_cache* cache, const char* tag, size_t tag_size, geolru_token* out) {
  return guarded_write(out, [&] { return cache_of(cache).erase_tag(bytes_of(tag, tag_size, "tag")); });
}

geolru_status geolru_clear(geolru_cache* cache, geolru_token* out) {
  return guarded_write(out, [&] { return cache_of(cache).clear(); });
}

geolru_status geolru_wait(geolru_cache* cache, geolru_token token, size_t regions, size_t neighbours,
                          int64_t timeout_ms) {
  return await(cache, timeout_ms, "geolru: too few nodes have acknowledged the write",
               [&](geolru::Cache& in, auto timeout) {
                 return in.wait(token_of(token), {.regions = regions, .neighbours = neighbours}, timeout);
               });
}

geolru_status geolru_wait_applied(geolru_cache* cache, geolru_token token, int64_t timeout_ms) {
  return await(cache, timeout_ms, "geolru: the write has not arrived at this node",
               [&](geolru::Cache& in, auto timeout) { return in.wait_applied(token_of(token), timeout); });
}

geolru_status geolru_wait_ready(geolru_cache* cache, int64_t timeout_ms) {
  return await(cache, timeout_ms, "geolru: this node is not ready; geolru_health_get lists its problems",
               [](geolru::Cache& in, auto timeout) { return in.wait_ready(timeout); });
}

geolru_status geolru_drain(geolru_cache* cache, int64_t timeout_ms) {
  return await(cache, timeout_ms, "geolru: this node is still handing over its keys",
               [](geolru::Cache& in, auto timeout) { return in.drain(timeout); });
}
