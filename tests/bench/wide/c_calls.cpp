// The calls of the C interface.
#include <algorithm>
#include <memory>
#include <stdexcept>

#include <geolru.h>

#include "tests/bench/wide/calls.hpp"
#include "tests/bench/wide/completion.hpp"

namespace wide {
namespace {

constexpr std::int64_t lifetime_ms = lifetime.count();
constexpr std::int64_t patience_ms = patience.count();

/// Returns false for a miss, and throws for an error.
bool is_ok(geolru_status status) {
  if (status > GEOLRU_MISS) throw std::runtime_error{geolru_error_message()};
  return status == GEOLRU_OK;
}

/// The context of all callbacks.
struct Context {
  std::string value;
  std::size_t loaded = 0;  // Number of keys that the current call has loaded.
  Completion done = {};
};

Context& context_of(void* context) { return *static_cast<Context*>(context); }

geolru_status load(void* context, const char*, std::size_t, geolru_result* result) {
  Context& self = context_of(context);
  ++self.loaded;
  return geolru_result_set(result, self.value.data(), self.value.size(), nullptr);
}

geolru_status load_many(void* context, const geolru_bytes* keys, std::size_t count,
                        geolru_result* const* results) {
  for (std::size_t i = 0; i < count; ++i) {
    const geolru_status status = load(context, keys[i].data, keys[i].size, results[i]);
    if (status != GEOLRU_OK) return status;
  }
  return GEOLRU_OK;
}

void start_load(void* context, const char*, std::size_t, geolru_promise* promise) {
  Context& self = context_of(context);
  ++self.loaded;
  geolru_promise_set(promise, self.value.data(), self.value.size(), nullptr);
}

geolru_status rewrite(void*, const geolru_bytes* held, geolru_result* result) {
  return held ? geolru_result_set(result, held->data, held->size, nullptr) : GEOLRU_MISS;
}

void ignore_value(void*, const char*, std::size_t) {}
void ignore_event(void*, const geolru_event*) {}

void on_value(void* context, geolru_status status, const geolru_value*) {
  context_of(context).done.finish(status == GEOLRU_OK);
}
void on_number(void* context, geolru_status status, std::int64_t) {
  context_of(context).done.finish(status == GEOLRU_OK);
}
void on_token(void* context, geolru_token) { context_of(context).done.finish(1); }
void on_values(void* context, const geolru_value* const* values, std::size_t count) {
  context_of(context).done.finish(count - std::count(values, values + count, nullptr));
}

class CCalls {
 public:
  explicit CCalls(const std::string& value) : context_{value} {
    const std::unique_ptr<geolru_options, void (*)(geolru_options*)> options{geolru_options_new(),
                                                                             geolru_options_free};
    is_ok(geolru_options_from_env(options.get()));
    is_ok(geolru_open(options.get(), &cache_));
    is_ok(geolru_wait_ready(cache_, patience_ms));
    is_ok(geolru_entry_options_add_tag(tagged_, "tag", 3));
  }
  ~CCalls() {
    geolru_close(cache_);
    geolru_entry_options_free(tagged_);
  }
  CCalls(const CCalls&) = delete;
  CCalls& operator=(const CCalls&) = delete;

  Calls all() {
    Calls calls;
    for (const Calls& group : {reads(), batches(), loads(), writes(), waits(), atomic_calls(), async_reads(),
                               async_writes(), reports()})
      calls.append_range(group);
    return calls;
  }

 private:
  Calls reads() {
    return {
        {"get", "read", [this](Key key) { return found(geolru_get(cache_, key.data(), key.size(), &out_)); }},
        {"read", "read",
         [this](Key key) {
           return is_ok(geolru_read(cache_, key.data(), key.size(), ignore_value, nullptr));
         }},
        {"fetch", "read",
         [this](Key key) { return found(geolru_fetch(cache_, key.data(), key.size(), &out_)); }},
        {"fetch_with", "read",
         [this](Key key) { return found(geolru_fetch_with(cache_, key.data(), key.size(), {}, &out_)); }},
        {"fetch_checked", "read",
         [this](Key key) {
           return found(geolru_fetch_checked(cache_, key.data(), key.size(), patience_ms, {}, &out_));
         }},
        {"fetch_entry", "read",
         [this](Key key) {
           return found(geolru_fetch_entry(cache_, key.data(), key.size(), {}, &out_, &number_));
         }},
        {"contains", "contains",
         [this](Key key) { return is_ok(geolru_contains(cache_, key.data(), key.size())); }},
        {"ttl", "ttl",
         [this](Key key) { return is_ok(geolru_ttl(cache_, key.data(), key.size(), &number_)); }},
    };
  }

  Calls batches() {
    return {
        {"fetch_many", "read_many",
         [this](Keys keys) {
           return count_found(geolru_fetch_many(cache_, bytes_of(keys), keys.size(), outs_for(keys)));
         }},
        {"fetch_many_with", "read_many",
         [this](Keys keys) {
           return count_found(
               geolru_fetch_many_with(cache_, bytes_of(keys), keys.size(), {}, outs_for(keys)));
         }},
        {"get_many", "read_many",
         [this](Keys keys) {
           return count_found(geolru_get_many(cache_, bytes_of(keys), keys.size(), outs_for(keys)));
         }},
        {"set_many", "set_many",
         [this](Keys keys) {
           const std::vector values(keys.size(), geolru_bytes{value_.data(), value_.size()});
           is_ok(geolru_set_many(cache_, bytes_of(keys), values.data(), keys.size(), nullptr, nullptr));
           return keys.size();
         }},
        {"erase_many", "erase_many",
         [this](Keys keys) {
           is_ok(geolru_erase_many(cache_, bytes_of(keys), keys.size(), nullptr));
           return keys.size();
         }},
    };
  }

  Calls loads() {
    return {
        {"get_or_load", "load",
         [this](Key key) {
           found(geolru_get_or_load(cache_, key.data(), key.size(), load, &context_, nullptr, &out_));
           return take_loaded();
         }},
        {"get_or_load_many", "load_many",
         [this](Keys keys) {
           count_found(geolru_get_or_load_many(cache_, bytes_of(keys), keys.size(), load_many, &context_,
                                               nullptr, outs_for(keys)));
           return take_loaded();
         }},
        {"get_or_load_async", "load",
         [this](Key key) {
           awaited(geolru_get_or_load_async(cache_, key.data(), key.size(),
                                            {start_load, on_value, nullptr, &context_}, nullptr));
           return take_loaded();
         }},
    };
  }

  Calls writes() {
    return {
        {"set", "set",
         [this](Key key) {
           return is_ok(geolru_set(cache_, key.data(), key.size(), value_.data(), value_.size(), lifetime_ms,
                                   nullptr));
         }},
        {"set_with a tag", "set",
         [this](Key key) {
           return is_ok(geolru_set_with(cache_, key.data(), key.size(), value_.data(), value_.size(), tagged_,
                                        nullptr));
         }},
        {"update", "update",
         [this](Key key) {
           return is_ok(geolru_update(cache_, key.data(), key.size(), rewrite, nullptr, nullptr, nullptr));
         }},
        {"touch", "expire",
         [this](Key key) {
           return is_ok(geolru_touch(cache_, key.data(), key.size(), lifetime_ms, nullptr, nullptr));
         }},
        {"erase", "erase",
         [this](Key key) { return is_ok(geolru_erase(cache_, key.data(), key.size(), nullptr)); }},
        {"erase_tag", "erase_tag",
         [this](Key tag) { return is_ok(geolru_erase_tag(cache_, tag.data(), tag.size(), nullptr)); }},
        {"clear", "clear", [this](Key) { return is_ok(geolru_clear(cache_, nullptr)); }},
    };
  }

  Calls waits() {
    return {
        {"set and wait", "wait",
         [this](Key key) { return is_ok(geolru_wait(cache_, set(key), 0, 1, patience_ms)); }},
        {"set and confirm", "confirm", [this](Key key) { return is_ok(geolru_confirm(cache_, set(key))); }},
        {"set and confirm_async", "confirm",
         [this](Key key) { return awaited(geolru_confirm_async(cache_, set(key), on_value, &context_)); }},
        {"set and wait_applied", "overwrite",
         [this](Key key) { return is_ok(geolru_wait_applied(cache_, set(key), patience_ms)); }},
    };
  }

  Calls atomic_calls() {
    return {
        {"add", "add",
         [this](Key key) {
           return is_ok(
               geolru_add(cache_, key.data(), key.size(), value_.data(), value_.size(), nullptr, nullptr));
         }},
        {"take", "take",
         [this](Key key) { return found(geolru_take(cache_, key.data(), key.size(), nullptr, &out_)); }},
        {"increment", "increment",
         [this](Key key) {
           return is_ok(geolru_increment(cache_, key.data(), key.size(), 1, nullptr, &number_));
         }},
        {"expire", "expire",
         [this](Key key) {
           return is_ok(geolru_expire(cache_, key.data(), key.size(), lifetime_ms, nullptr, nullptr));
         }},
        {"modify", "update",
         [this](Key key) {
           return is_ok(geolru_modify(cache_, key.data(), key.size(), rewrite, nullptr, nullptr, nullptr));
         }},
        {"count", "count",
         [this](Key key) {
           return is_ok(geolru_count(cache_, key.data(), key.size(), 1, lifetime_ms, nullptr, &number_));
         }},
    };
  }

  Calls async_reads() {
    return {
        {"fetch_async", "read",
         [this](Key key) {
           return awaited(geolru_fetch_async(cache_, key.data(), key.size(), on_value, &context_));
         }},
        {"fetch_async_with", "read",
         [this](Key key) {
           return awaited(geolru_fetch_async_with(cache_, key.data(), key.size(), {}, on_value, &context_));
         }},
        {"fetch_checked_async", "read",
         [this](Key key) {
           return awaited(geolru_fetch_checked_async(cache_, key.data(), key.size(), patience_ms, {},
                                                     on_value, &context_));
         }},
        {"fetch_many_async", "read_many",
         [this](Keys keys) {
           return awaited(geolru_fetch_many_async(cache_, bytes_of(keys), keys.size(), on_values, &context_));
         }},
        {"fetch_many_async_with", "read_many",
         [this](Keys keys) {
           return awaited(
               geolru_fetch_many_async_with(cache_, bytes_of(keys), keys.size(), {}, on_values, &context_));
         }},
    };
  }

  Calls async_writes() {
    return {
        {"set_async", "set",
         [this](Key key) {
           return awaited(geolru_set_async(cache_, key.data(), key.size(), value_.data(), value_.size(),
                                           nullptr, on_token, &context_));
         }},
        {"erase_async", "erase",
         [this](Key key) {
           return awaited(geolru_erase_async(cache_, key.data(), key.size(), on_token, &context_));
         }},
        {"add_async", "add",
         [this](Key key) {
           return awaited(geolru_add_async(cache_, key.data(), key.size(), value_.data(), value_.size(),
                                           nullptr, on_value, &context_));
         }},
        {"take_async", "take",
         [this](Key key) {
           return awaited(geolru_take_async(cache_, key.data(), key.size(), nullptr, on_value, &context_));
         }},
        {"increment_async", "increment",
         [this](Key key) {
           return awaited(
               geolru_increment_async(cache_, key.data(), key.size(), 1, nullptr, on_number, &context_));
         }},
        {"expire_async", "expire",
         [this](Key key) {
           return awaited(geolru_expire_async(cache_, key.data(), key.size(), lifetime_ms, nullptr, on_value,
                                              &context_));
         }},
        {"modify_async", "update",
         [this](Key key) {
           return awaited(
               geolru_modify_async(cache_, key.data(), key.size(), rewrite, nullptr, on_value, &context_));
         }},
        {"count_async", "count",
         [this](Key key) {
           return awaited(geolru_count_async(cache_, key.data(), key.size(), 1, lifetime_ms, nullptr,
                                             on_number, &context_));
         }},
    };
  }

  Calls reports() {
    return {
        {"stats_get", "report", [this](Key) { return report(geolru_stats_get, geolru_stats_free); }},
        {"health_get", "report", [this](Key) { return report(geolru_health_get, geolru_health_free); }},
        {"members_get", "report", [this](Key) { return report(geolru_members_get, geolru_members_free); }},
        {"staleness_get", "report",
         [this](Key) { return report(geolru_staleness_get, geolru_staleness_free); }},
        {"usage_get", "report", [this](Key) { return report(geolru_usage_get, geolru_usage_free); }},
        {"prometheus_text", "report",
         [this](Key) { return report(geolru_prometheus_text, geolru_text_free); }},
        {"why_get", "report",
         [this](Key key) { return report(geolru_why_get, geolru_why_free, key.data(), key.size()); }},
        {"wait_ready", "report", [this](Key) { return is_ok(geolru_wait_ready(cache_, patience_ms)); }},
        {"hash", "report",
         [this](Key key) {
           std::uint64_t hash = 0;
           return is_ok(geolru_hash(cache_, key.data(), key.size(), &hash));
         }},
        {"watch", "member_report",
         [this](Key) {
           return report(geolru_watch, geolru_subscription_free, "", 0, ignore_event, nullptr);
         }},
        {"scan of 100", "member_report",
         [this](Key) {
           std::uint64_t cursor = 0;
           return report(geolru_scan, geolru_listing_free, &cursor, 100, "", 0);
         }},
    };
  }

  /// Gets an object by `get(cache, arguments..., &object)`, and frees the object.
  template <typename Get, typename Object, typename... Arguments>
  bool report(Get get, void (*release)(Object*), Arguments... arguments) {
    Object* object = nullptr;
    const geolru_status status = get(cache_, arguments..., &object);
    release(object);
    return is_ok(status);
  }

  /// Ends a call that wrote to `out_`.
  bool found(geolru_status status) {
    geolru_value_free(out_);
    return is_ok(status);
  }

  /// Ends a call that wrote to `outs_`.
  std::size_t count_found(geolru_status status) {
    is_ok(status);
    const std::size_t missed = std::ranges::count(outs_, nullptr);
    std::ranges::for_each(outs_, geolru_value_free);
    return outs_.size() - missed;
  }

  /// Ends an asynchronous call.
  std::size_t awaited(geolru_status status) { return is_ok(status) ? context_.done.wait() : 0; }

  const geolru_bytes* bytes_of(Keys keys) {
    keys_.clear();
    for (const Key key : keys) keys_.push_back({key.data(), key.size()});
    return keys_.data();
  }

  geolru_value** outs_for(Keys keys) {
    outs_.resize(keys.size());
    return outs_.data();
  }

  geolru_token set(Key key) {
    geolru_token token{};
    is_ok(geolru_set(cache_, key.data(), key.size(), value_.data(), value_.size(), lifetime_ms, &token));
    return token;
  }

  std::size_t take_loaded() { return std::exchange(context_.loaded, 0); }

  Context context_;
  std::string_view value_ = context_.value;
  geolru_cache* cache_ = nullptr;
  geolru_entry_options* tagged_ = geolru_entry_options_new();

  // The arguments and results of the current call.
  std::vector<geolru_bytes> keys_;
  std::vector<geolru_value*> outs_;
  geolru_value* out_ = nullptr;
  std::int64_t number_ = 0;
};

}  // namespace

void serve_c(const std::string& value) { serve(CCalls{value}.all()); }

}  // namespace wide
