// tests/lib/async_support.hpp – loaders, callbacks and clusters for the tests of asynchronous and ageing loads.
#pragma once

#include <algorithm>
#include <deque>
#include <exception>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include <geolru/cache.hpp>

#include "gossip/member_engine.hpp"
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {

/// Returns the value, or "nothing".
inline std::string shown(const std::optional<Value>& value) {
  return value ? std::string{value->view()} : "nothing";
}

/// Collects the results of asynchronous calls as text. An exception becomes "error: " and its message.
class Results {
 public:
  auto callback() {
    return [this](const std::optional<Value>& value, const std::exception_ptr& error = nullptr) {
      std::string text = shown(value);
      try {
        if (error) std::rethrow_exception(error);
      } catch (const std::exception& problem) {
        text = std::string{"error: "} + problem.what();
      }
      const std::lock_guard lock{mutex_};
      all_.push_back(std::move(text));
      errors_.push_back(error);
    };
  }
  std::vector<std::string> now() {
    const std::lock_guard lock{mutex_};
    return all_;
  }
  /// Waits for `count` results.
  std::vector<std::string> await(std::size_t count) {
    eventually([&] { return now().size() >= count; });
    return now();
  }

 private:
  std::mutex mutex_;
  std::vector<std::string> all_;
  // ThreadSanitizer cannot see the reference count of an exception, so the thread of the test frees them all.
  std::vector<std::exception_ptr> errors_;
};

/// An asynchronous loader that leaves its promises to the test.
class Promises {
 public:
  auto loader() {
    return [this](std::string_view, LoadPromise promise) {
      const std::lock_guard lock{mutex_};
      open_.push_back(std::move(promise));
    };
  }
  std::size_t open() {
    const std::lock_guard lock{mutex_};
    return open_.size();
  }
  /// Waits for the oldest open promise. Returns an empty one if none comes.
  LoadPromise next() {
    if (!eventually([&] { return open() > 0; })) return {};
    const std::lock_guard lock{mutex_};
    LoadPromise promise = std::move(open_.front());
    open_.pop_front();
    return promise;
  }

 private:
  std::mutex mutex_;
  std::deque<LoadPromise> open_;
};

inline auto returning(std::string value) {
  return [value = std::move(value)](std::string_view) { return std::optional{value}; };
}
inline std::optional<std::string> no_row(std::string_view) { return std::nullopt; }
inline std::optional<std::string> database_down(std::string_view) { throw std::runtime_error{"down"}; }

/// Nodes of one region that share its keys. Their timeouts are long, so that a busy machine triggers none.
class Neighbours {
 public:
  explicit Neighbours(std::size_t count, Options options = {}) {
    options.listen = "127.0.0.1:0";
    options.fetch_timeout = patient_timeout;
    options.load_wait = 30s;
    options.copies = std::min(options.copies, count - 1);
    for (std::size_t i = 0; i < count; ++i) {
      nodes_.push_back(std::make_unique<Cache>(options));
      options.seeds.push_back("127.0.0.1:" + std::to_string(Inspector::loop(*nodes_.back()).port()));
    }
    REQUIRE(eventually(
        [&] { return std::ranges::all_of(nodes_, [&](auto& node) { return is_linked(*node); }); }));
  }

  Cache& operator[](std::size_t index) { return *nodes_[index]; }
  void destroy(std::size_t index) { nodes_[index].reset(); }
  std::uint64_t total(std::uint64_t Counters::* counter) {
    std::uint64_t sum = 0;
    for (auto& node : nodes_) sum += node->stats().*counter;
    return sum;
  }

 private:
  bool is_linked(Cache& cache) const {
    bool is = false;
    Inspector::loop(cache).with_engine([&](gossip::Engine& engine, gossip::Now) {
      const auto links = as_member(engine).links();
      is = as_member(engine).owners().size() == nodes_.size() && links.size() == nodes_.size() - 1 &&
           std::ranges::all_of(links, [](const auto& link) { return link.live_in && link.live_out; });
    });
    return is;
  }

  std::vector<std::unique_ptr<Cache>> nodes_;
};

}  // namespace geolru::test
