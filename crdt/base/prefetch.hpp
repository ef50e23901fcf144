// crdt/base/prefetch.hpp – asks the processor for memory before it is needed. Thread-safe.
#pragma once

#include <cstddef>

namespace geolru::crdt {

inline constexpr std::size_t line_bytes = 64;

/// Prefetches the cache lines of so many bytes, and of the next one. Always inline: g++ takes a function that
/// only prefetches for one without effect, and drops its calls.
[[gnu::always_inline]] inline void prefetch(const void* first, std::size_t bytes) {
  for (std::size_t at = 0; at < bytes; at += line_bytes)
    __builtin_prefetch(static_cast<const char*>(first) + at);
  __builtin_prefetch(static_cast<const char*>(first) + bytes);
}

}  // namespace geolru::crdt
