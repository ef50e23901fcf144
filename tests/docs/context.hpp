// tests/docs/context.hpp – the names that fragments in the documentation use and do not define. Nothing links with it.
#pragma once

#include <atomic>
#include <chrono>
#include <coroutine>
#include <cstdint>
#include <cstdio>
#include <iostream>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <utility>
#include <vector>

#include <geolru/cache.hpp>
#include <geolru/typed.hpp>

/// Stands for the task type of the application's coroutine library.
template <typename T>
struct Task {
  struct promise_type {
    Task get_return_object();
    std::suspend_always initial_suspend();
    std::suspend_always final_suspend() noexcept;
    void return_value(T value);
    void unhandled_exception();
  };
  bool await_ready();
  void await_suspend(std::coroutine_handle<> waiting);
  T await_resume();
};

/// The source of truth behind the cache.
struct Database {
  std::optional<std::string> read(std::string_view key);
  void read_async(std::string_view key, geolru::Callback<std::optional<std::string>> done);
  Task<std::optional<std::string>> co_read(std::string_view key);
  std::unordered_map<std::string, std::string> read_all(std::span<const std::string_view> keys);
};

struct Context {
  geolru::Cache& cache;
  std::string bytes;
  Database& database;
  std::string secret;
};
