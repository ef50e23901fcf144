// The calls of the C++ interface.
#include <algorithm>
#include <stdexcept>

#include <geolru/cache.hpp>
#include <geolru/config.hpp>
#include <geolru/metrics.hpp>
#include <geolru/typed.hpp>

#include "tests/bench/wide/calls.hpp"
#include "tests/bench/wide/completion.hpp"

namespace wide {
namespace {

using geolru::WriteToken;
using Values = std::vector<std::optional<geolru::Value>>;

std::size_t count_found(const Values& values) {
  return std::ranges::count_if(values, [](const auto& each) { return each.has_value(); });
}

bool is_write(WriteToken token) { return token != WriteToken{}; }

/// Replaces a value by a copy, and leaves an absent key alone.
std::optional<std::string> rewrite(std::optional<std::string_view> held) {
  return held.transform([](std::string_view bytes) { return std::string{bytes}; });
}

/// Pairs each key with `value`.
template <typename Text>
std::vector<std::pair<Text, Text>> entries_of(Keys keys, std::string_view value) {
  std::vector<std::pair<Text, Text>> entries;
  entries.reserve(keys.size());
  for (const Key key : keys) entries.emplace_back(key, value);
  return entries;
}

class CppCalls {
 public:
  explicit CppCalls(std::string value) : value_{std::move(value)} {
    if (!cache_.wait_ready(patience)) throw std::runtime_error{"the cache did not become ready"};
  }

  Calls all() {
    Calls calls;
    for (const Calls& group : {reads(), loads(), writes(), atomic_calls(), async_reads(), async_writes(),
                               async_atomic_calls(), typed_calls(), reports()})
      calls.append_range(group);
    return calls;
  }

 private:
  Calls reads() {
    return {
        {"get", "read", [this](Key key) { return cache_.get(key).has_value(); }},
        {"read", "read", [this](Key key) { return cache_.read(key, [](std::string_view) {}); }},
        {"fetch", "read", [this](Key key) { return cache_.fetch(key).has_value(); }},
        {"fetch_checked", "read",
         [this](Key key) { return cache_.fetch_checked(key, patience).value.has_value(); }},
        {"fetch_entry", "read", [this](Key key) { return cache_.fetch_entry(key).has_value(); }},
        {"fetch_many", "read_many", [this](Keys keys) { return count_found(cache_.fetch_many(keys)); }},
        {"get_many", "read_many", [this](Keys keys) { return count_found(cache_.get_many(keys)); }},
        {"contains", "contains", [this](Key key) { return cache_.contains(key); }},
        {"ttl", "ttl", [this](Key key) { return cache_.ttl(key).has_value(); }},
    };
  }

  Calls loads() {
    return {
        {"get_or_load", "load",
         [this](Key key) {
           cache_.get_or_load(key, [this](Key) { return load(); });
           return take_loaded();
         }},
        {"get_or_load_many", "load_many",
         [this](Keys keys) {
           cache_.get_or_load_many(keys, [this](Keys missed) {
             loaded_ += missed.size();
             return entries_of<std::string>(missed, value_);
           });
           return take_loaded();
         }},
        {"get_or_load_async", "load",
         [this](Key key) {
           cache_.get_or_load_async(
               key, [this](Key, geolru::LoadPromise promise) { promise.set_value(load()); },
               [this](const std::optional<geolru::Value>&, std::exception_ptr) {
                 done_.finish(take_loaded());
               });
           return done_.wait();
         }},
    };
  }

  Calls writes() {
    return {
        {"set", "set", [this](Key key) { return is_write(cache_.set(key, value_)); }},
        {"set with a tag", "set",
         [this](Key key) { return is_write(cache_.set(key, value_, {.tags = {"tag"}})); }},
        {"set_many", "set_many",
         [this](Keys keys) {
           const auto entries = entries_of<std::string_view>(keys, value_);
           return is_write(cache_.set_many(std::span{entries})) ? keys.size() : 0;
         }},
        {"update", "update", [this](Key key) { return cache_.update(key, rewrite).has_value(); }},
        {"touch", "expire", [this](Key key) { return cache_.touch(key, lifetime).has_value(); }},
        {"erase", "erase", [this](Key key) { return is_write(cache_.erase(key)); }},
        {"erase_many", "erase_many",
         [this](Keys keys) { return is_write(cache_.erase_many(keys)) ? keys.size() : 0; }},
        {"erase_tag", "erase_tag", [this](Key tag) { return is_write(cache_.erase_tag(tag)); }},
        {"clear", "clear", [this](Key) { return is_write(cache_.clear()); }},
        {"set and wait", "wait",
         [this](Key key) { return cache_.wait(cache_.set(key, value_), one_neighbour, patience); }},
        {"set and confirm", "confirm", [this](Key key) { return cache_.confirm(cache_.set(key, value_)); }},
        {"set and wait_applied", "overwrite",
         [this](Key key) { return cache_.wait_applied(cache_.set(key, value_), patience); }},
    };
  }

  Calls atomic_calls() {
    return {
        {"add", "add", [this](Key key) { return bool{cache_.add(key, value_)}; }},
        {"take", "take", [this](Key key) { return bool{cache_.take(key)}; }},
        {"increment", "increment", [this](Key key) { return bool{cache_.increment(key, 1)}; }},
        {"expire", "expire", [this](Key key) { return bool{cache_.expire(key, lifetime)}; }},
        {"modify", "update", [this](Key key) { return bool{cache_.modify(key, rewrite)}; }},
        {"count", "count", [this](Key key) { return cache_.count(key, 1, lifetime).has_value(); }},
    };
  }

  Calls async_reads() {
    const auto on_checked = [this](const geolru::Checked& checked) {
      done_.finish(checked.value.has_value());
    };
    const auto on_values = [this](const Values& values) { done_.finish(count_found(values)); };
    return {
        {"fetch_async", "read", awaited([this](Key key) { cache_.fetch_async(key, on_result()); })},
        {"fetch_checked_async", "read",
         awaited([this, on_checked](Key key) { cache_.fetch_checked_async(key, patience, on_checked); })},
        {"fetch_many_async", "read_many",
         [this, on_values](Keys keys) {
           cache_.fetch_many_async(keys, on_values);
           return done_.wait();
         }},
    };
  }

  Calls async_writes() {
    return {
        {"set_async", "set", awaited([this](Key key) { cache_.set_async(key, value_, on_token()); })},
        {"erase_async", "erase", awaited([this](Key key) { cache_.erase_async(key, on_token()); })},
        {"erase_tag_async", "erase_tag",
         awaited([this](Key tag) { cache_.erase_tag_async(tag, on_token()); })},
        {"touch_async", "expire",
         awaited([this](Key key) { cache_.touch_async(key, lifetime, on_result()); })},
        {"set and wait_async", "wait", awaited([this](Key key) {
           cache_.wait_async(cache_.set(key, value_), one_neighbour, patience, on_result());
         })},
        {"set and confirm_async", "confirm",
         awaited([this](Key key) { cache_.confirm_async(cache_.set(key, value_), on_result()); })},
        {"set and wait_applied_async", "overwrite", awaited([this](Key key) {
           cache_.wait_applied_async(cache_.set(key, value_), patience, on_result());
         })},
    };
  }

  Calls async_atomic_calls() {
    return {
        {"add_async", "add", awaited([this](Key key) { cache_.add_async(key, value_, on_result()); })},
        {"take_async", "take", awaited([this](Key key) { cache_.take_async(key, on_result()); })},
        {"increment_async", "increment",
         awaited([this](Key key) { cache_.increment_async(key, 1, on_result()); })},
        {"expire_async", "expire",
         awaited([this](Key key) { cache_.expire_async(key, lifetime, on_result()); })},
        {"modify_async", "update",
         awaited([this](Key key) { cache_.modify_async(key, rewrite, on_result()); })},
        {"count_async", "count",
         awaited([this](Key key) { cache_.count_async(key, 1, lifetime, on_result()); })},
    };
  }

  Calls typed_calls() {
    return {
        {"TypedCache::get", "copy", [this](Key key) { return typed_.get(key).has_value(); }},
        {"TypedCache::set", "set", [this](Key key) { return is_write(typed_.set(key, value_)); }},
        {"TypedCache::get_or_load", "load",
         [this](Key key) {
           typed_.get_or_load(key, [this](Key) { return load(); });
           return take_loaded();
         }},
    };
  }

  Calls reports() {
    return {
        report("stats", "report", [this](Key) { return cache_.stats(); }),
        report("health", "report", [this](Key) { return cache_.health(); }),
        report("members", "report", [this](Key) { return cache_.members(); }),
        report("staleness", "report", [this](Key) { return cache_.staleness(); }),
        report("usage", "report", [this](Key) { return cache_.usage(); }),
        report("why", "report", [this](Key key) { return cache_.why(key); }),
        report("hash", "report", [this](Key key) { return cache_.hash(key); }),
        report("wait_ready", "report", [this](Key) { return cache_.wait_ready(patience); }),
        report("prometheus_text", "report", [this](Key) { return geolru::prometheus_text(cache_); }),
        report("watch", "member_report",
               [this](Key) { return cache_.watch({}, [](const geolru::Event&) {}); }),
        report("scan of 100", "member_report",
               [this](Key) {
                 geolru::Cursor cursor;
                 return cache_.scan(cursor, 100);
               }),
        report("scan_peers of 100", "member_report",
               [this](Key) {
                 geolru::PeerCursor cursor;
                 return cache_.scan_peers(cursor, 100);
               }),
    };
  }

  /// Returns a call that succeeds unless `make` throws.
  template <typename Make>
  static Call report(std::string name, std::string work, Make make) {
    return {std::move(name), std::move(work), [make](Key key) {
              make(key);
              return true;
            }};
  }

  /// Returns a function that calls `start`, and waits for its callback.
  template <typename Start>
  std::function<std::size_t(Key)> awaited(Start start) {
    return [this, start](Key key) {
      start(key);
      return done_.wait();
    };
  }

  /// The callback of every call whose result converts to true on success.
  struct OnResult {
    Completion* done;
    void operator()(const auto& result) const { done->finish(static_cast<bool>(result)); }
  };
  OnResult on_result() { return {&done_}; }

  geolru::WriteCallback on_token() {
    return [this](WriteToken token) { done_.finish(is_write(token)); };
  }

  std::optional<std::string> load() {
    ++loaded_;
    return value_;
  }
  std::size_t take_loaded() { return std::exchange(loaded_, 0); }

  static constexpr geolru::WaitFor one_neighbour{.neighbours = 1};

  std::string value_;
  std::size_t loaded_ = 0;  // Number of keys that the current call has loaded.
  Completion done_;
  geolru::Cache cache_{geolru::options_from_env()};
  geolru::TypedCache<std::string> typed_{cache_};
};

}  // namespace

void serve_cpp(const std::string& value) { serve(CppCalls{value}.all()); }

}  // namespace wide
