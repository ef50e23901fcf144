// bindings/python/core/call.hpp – a load that is under way. Python builds its blocking calls on the
// library's asynchronous ones too, so that Ctrl-C can interrupt them and loaders run as ordinary Python code.
#pragma once

#include "bindings/python/core/interpreter.hpp"

#include <chrono>
#include <cstddef>
#include <span>
#include <string_view>
#include <variant>

#include <geolru/cache.hpp>

namespace geolru::python {

/// Returns the value for a hit, and a `_core.Call` for a miss or for a hit that starts a refresh.
[[nodiscard]] std::variant<Value, Ref> begin_load(Cache& cache, std::string_view key, SetOptions options,
                                                  RefreshMode mode);

/// Returns a `_core.Call`, which yields a promise for each group of missed keys. It does not wait for the loads of other
/// callers, and has None or a stale value for their keys.
[[nodiscard]] Ref begin_load_many(Cache& cache, std::span<const std::string_view> keys, SetOptions options);

/// The longest time for which a wait ignores signals.
inline constexpr std::chrono::milliseconds signal_interval{50};

/// Writes of this many bytes may wait for memory, and so release the GIL. For smaller ones, getting the GIL
/// back could take longer than the longest wait.
inline constexpr std::size_t long_write_bytes = 16 * 1024;

template <typename Write>
auto run_write(std::size_t bytes, Write write) {
  return bytes < long_write_bytes ? write() : without_gil(write);
}

void define_call(PyObject* module);

}  // namespace geolru::python
