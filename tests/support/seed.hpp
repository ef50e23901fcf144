// tests/support/seed.hpp – the seed of tests that vary between runs. Thread-safe.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <random>
#include <string>

namespace geolru::tests {

/// Returns the number in GEOLRU_TEST_SEED, which tests/run sets, or else a random one.
inline std::uint64_t seed_of_run() {
  const char* given = std::getenv("GEOLRU_TEST_SEED");
  return given != nullptr ? std::stoull(given) : std::random_device{}();
}

}  // namespace geolru::tests
