// lib/c/handles.hpp – the opaque types of <geolru.h>, and the conversion of its arguments and results.
// A conversion throws std::invalid_argument for a pointer that must not be null.
// The C functions are defined in the global namespace, where the header declares them.
#pragma once

#include <geolru.h>

#include <bit>
#include <chrono>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <geolru/cache.hpp>

#include "lib/c/errors.hpp"

struct geolru_options {
  geolru::Options options;
};

struct geolru_entry_options {
  geolru::SetOptions options;
  std::optional<std::chrono::system_clock::time_point> as_of;
};

struct geolru_cache {
  geolru::Cache cache;
};

struct geolru_value {
  geolru::Value value;
};

struct geolru_result {
  std::optional<geolru::Loaded> loaded;
};

namespace geolru::c_api {

inline Cache& cache_of(geolru_cache* cache) { return required(cache, "cache").cache; }
inline const Cache& cache_of(const geolru_cache* cache) { return required(cache, "cache").cache; }

inline SetOptions options_of(const geolru_entry_options* options) {
  return options != nullptr ? options->options : SetOptions{};
}

inline FetchOptions fetch_options_of(const geolru_fetch_options& options) {
  constexpr std::optional<Reach> reaches[] = {std::nullopt, Reach::automatic, Reach::region,
                                              Reach::everywhere};
  const auto index = std::bit_cast<std::underlying_type_t<geolru_reach>>(options.reach);
  if (index >= std::size(reaches))
    throw std::invalid_argument{"geolru: options.reach is not one of the GEOLRU_REACH_ constants"};
  return {.reach = reaches[index], .rewrites = options.rewrites};
}

inline std::string_view text_of(const char* text, const char* argument) { return &required(text, argument); }

template <typename T>
std::span<T> array_of(T* items, std::size_t count, const char* argument) {
  return count == 0 ? std::span<T>{} : std::span<T>{&required(items, argument), count};
}

inline std::string_view bytes_of(const char* data, std::size_t size, const char* argument) {
  return {size == 0 ? "" : &required(data, argument), size};
}

inline std::string_view key_of(const char* key, std::size_t size) { return bytes_of(key, size, "key"); }

inline Loaded loaded_of(const char* value, std::size_t size, const geolru_entry_options* options) {
  return {.value = std::string{bytes_of(value, size, "value")},
          .options = options_of(options),
          .as_of = options != nullptr ? options->as_of : std::nullopt};
}

inline std::vector<std::string_view> keys_of(const geolru_bytes* keys, std::size_t count) {
  std::vector<std::string_view> views;
  views.reserve(count);
  for (const geolru_bytes& key : array_of(keys, count, "keys"))
    views.push_back(bytes_of(key.data, key.size, "keys[i].data"));
  return views;
}

inline WriteToken token_of(geolru_token token) { return std::bit_cast<WriteToken>(token); }

inline void store_token(WriteToken token, geolru_token* out) {
  if (out != nullptr) *out = std::bit_cast<geolru_token>(token);
}

/// Runs the body of a C function with one result. `*out` is null or zero unless `body(*out)` assigns it.
template <typename T, typename Body>
geolru_status guarded(T* out, Body body) {
  return guarded([&] { return body(required(out, "out") = T{}); });
}

/// Runs the body of a C function that writes. `write()` returns a token, and `out` may be null.
template <typename Write>
geolru_status guarded_write(geolru_token* out, Write write) {
  store_token({}, out);
  return guarded([&] { store_token(write(), out); });
}

/// Runs `call(geolru_result*)`, a C callback that produces a value. Returns nullopt for GEOLRU_MISS, and
/// throws CallbackError for an error.
template <typename Call>
std::optional<Loaded> produce(Call call) {
  geolru_result result;
  if (!run_callback([&] { return call(&result); })) return std::nullopt;
  if (!result.loaded) {
    throw CallbackError{
        "geolru: a callback returned GEOLRU_OK without calling geolru_result_set; return "
        "GEOLRU_MISS if there is no value"};
  }
  return std::move(result.loaded);
}

/// Wraps a C updater callback as a ValueChange, which maps a key's current value to its new value.
inline ValueChange change_by(geolru_updater updater, void* context) {
  required(updater, "updater");
  return [updater, context](std::optional<std::string_view> held) -> std::optional<std::string> {
    const geolru_bytes current{held ? held->data() : nullptr, held ? held->size() : 0};
    auto produced =
        produce([&](geolru_result* result) { return updater(context, held ? &current : nullptr, result); });
    if (!produced) return std::nullopt;
    return std::move(produced->value);
  };
}

}  // namespace geolru::c_api
