// tests/bench/wide/calls.hpp – the calls that bench-wide can time.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace wide {

using Key = std::string_view;
using Keys = std::span<const Key>;

inline constexpr std::chrono::milliseconds lifetime = std::chrono::hours{1};
inline constexpr std::chrono::milliseconds patience = std::chrono::seconds{30};

/// One way to do a work. works.py lists the works, and says what the result of `run` counts.
struct Call {
  /// Makes a call for one key.
  Call(std::string call_name, std::string work_name, std::function<std::size_t(Key)> function)
      : name{std::move(call_name)}, work{std::move(work_name)}, run{std::move(function)} {}
  /// Makes a call for a batch of keys.
  Call(std::string call_name, std::string work_name, std::function<std::size_t(Keys)> function)
      : name{std::move(call_name)}, work{std::move(work_name)}, run_batch{std::move(function)} {}

  std::string name;
  std::string work;
  std::function<std::size_t(Key)> run;  ///< Exactly one of `run` and `run_batch` is set.
  std::function<std::size_t(Keys)> run_batch;
};

using Calls = std::vector<Call>;

/// Returns a peer's call, which has the name of its work.
template <typename Function>
Call peer(const std::string& work, Function function) {
  return {work, work, std::move(function)};
}

/// Answers the driver's requests until the input ends. subjects.py describes the protocol.
void serve(const Calls& calls);

// Each of these opens a cache, and serves its calls, which write `value`. The environment configures geolru.
void serve_cpp(const std::string& value);
void serve_c(const std::string& value);
void serve_leveldb(const std::string& value, std::size_t entries);
void serve_hiredis(const std::string& value, int port);

}  // namespace wide
