// tests/lib/c_support.hpp – owners and conversions for the tests of <geolru.h>.
#pragma once

#include <geolru.h>

#include <initializer_list>
#include <memory>
#include <string>
#include <utility>

#include "tests/support/catch.hpp"

namespace geolru::test::c {

template <typename T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

inline Owned<geolru_options> options(
    std::initializer_list<std::pair<const char*, const char*>> settings = {}) {
  Owned<geolru_options> made{geolru_options_new(), geolru_options_free};
  for (const auto& [name, text] : settings) REQUIRE(geolru_options_set(made.get(), name, text) == GEOLRU_OK);
  return made;
}

inline Owned<geolru_entry_options> entry_options(const char* name, const char* text) {
  Owned<geolru_entry_options> made{geolru_entry_options_new(), geolru_entry_options_free};
  REQUIRE(geolru_entry_options_set(made.get(), name, text) == GEOLRU_OK);
  return made;
}

inline Owned<geolru_cache> open(const Owned<geolru_options>& settings = options()) {
  geolru_cache* cache = nullptr;
  REQUIRE(geolru_open(settings.get(), &cache) == GEOLRU_OK);
  return {cache, geolru_close};
}

inline std::string text_of(const geolru_value* value) {
  return value != nullptr ? std::string{geolru_value_data(value), geolru_value_size(value)} : "(miss)";
}

/// Returns the text of a value, and frees the value.
inline std::string take(geolru_value* value) {
  return text_of(Owned<geolru_value>{value, geolru_value_free}.get());
}

inline std::string get(const Owned<geolru_cache>& cache, const std::string& key) {
  geolru_value* value = nullptr;
  const geolru_status status = geolru_get(cache.get(), key.data(), key.size(), &value);
  REQUIRE(status == (value != nullptr ? GEOLRU_OK : GEOLRU_MISS));
  return take(value);
}

inline int64_t ttl(const Owned<geolru_cache>& cache, const std::string& key) {
  int64_t ms = 0;
  REQUIRE(geolru_ttl(cache.get(), key.data(), key.size(), &ms) == GEOLRU_OK);
  return ms;
}

/// Returns true if `status` is the expected error, and this thread's message contains `part`.
inline bool failed(geolru_status status, geolru_status expected, const char* part) {
  const std::string message = geolru_error_message();
  UNSCOPED_INFO("status " << status << ": " << message);
  return status == expected && message.find(part) != std::string::npos;
}

/// A local cache with a manual clock.
struct Timed {
  explicit Timed(const Owned<geolru_options>& settings = options()) {
    REQUIRE(geolru_options_set_clock(settings.get(), clock.get()) == GEOLRU_OK);
    cache = open(settings);
  }
  void advance(int64_t ms) const { REQUIRE(geolru_clock_advance(clock.get(), ms) == GEOLRU_OK); }

  Owned<geolru_clock> clock{geolru_clock_new(), geolru_clock_free};
  Owned<geolru_cache> cache{nullptr, geolru_close};
};

}  // namespace geolru::test::c
