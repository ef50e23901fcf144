// lib/c/async.cpp – the calls of <geolru.h> that do not block.
#include <memory>
#include <utility>

#include "lib/c/handles.hpp"

struct geolru_promise {
  geolru::LoadPromise promise;
};

namespace geolru::c_api {
namespace {

void report_outcome(geolru_done done, void* context, std::optional<Value> value,
                    const std::exception_ptr& error) {
  if (error) return done(context, fail(error), nullptr);
  if (!value) return done(context, GEOLRU_MISS, nullptr);
  const geolru_value handle{std::move(*value)};
  done(context, GEOLRU_OK, &handle);
}

WriteCallback report_write(geolru_write_done done, void* context) {
  required(done, "done");
  return [done, context](WriteToken written) {
    geolru_token token{};
    store_token(written, &token);
    done(context, token);
  };
}

/// Allocates the arguments of `done` before the call begins, so that reporting its outcome cannot fail.
FetchManyCallback report_many(geolru_many_done done, void* context, std::size_t count) {
  return
      [done, context, handles = std::vector<geolru_value>(count),
       pointers = std::vector<const geolru_value*>(count)](std::vector<std::optional<Value>> values) mutable {
        for (std::size_t i = 0; i < values.size(); ++i) {
          if (!values[i]) continue;
          handles[i].value = std::move(*values[i]);
          pointers[i] = &handles[i];
        }
        done(context, pointers.data(), pointers.size());
      };
}

/// Frees `promise`, and fulfils it with the result of `produce_value()`, or with the exception of that call.
template <typename Produce>
geolru_status fulfil(geolru_promise* promise, Produce produce_value) {
  return guarded([&] {
    const std::unique_ptr<geolru_promise> owned{&required(promise, "promise")};
    std::optional<Loaded> loaded;
    try {
      loaded = produce_value();
    } catch (...) {
      owned->promise.set_exception(std::current_exception());
      throw;
    }
    owned->promise.set_value(std::move(loaded));
  });
}

}  // namespace
}  // namespace geolru::c_api

using namespace geolru::c_api;

geolru_status geolru_fetch_async(geolru_cache* cache, const char* key, size_t key_size, geolru_done done,
                                 void* context) {
  return geolru_fetch_async_with(cache, key, key_size, {}, done, context);
}

geolru_status geolru_fetch_async_with(geolru_cache* cache, const char* key, size_t key_size,
                                      geolru_fetch_options options, geolru_done done, void* context) {
  return guarded([&] {
    required(done, "done");
    const auto report = [done, context](std::optional<geolru::Value> value) {
      report_outcome(done, context, std::move(value), nullptr);
    };
    cache_of(cache).fetch_async(key_of(key, key_size), report, fetch_options_of(options));
  });
}

geolru_status geolru_fetch_checked_async(geolru_cache* cache, const char* key, size_t key_size,
                                         int64_t timeout_ms, geolru_fetch_options options, geolru_done done,
                                         void* context) {
  return guarded([&] {
    required(done, "done");
    const auto report = [done, context](geolru::Checked checked) {
      if (checked.is_unreachable) return done(context, fail_unreachable(), nullptr);
      report_outcome(done, context, std::move(checked.value), nullptr);
    };
    cache_of(cache).fetch_checked_async(key_of(key, key_size), std::chrono::milliseconds{timeout_ms}, report,
                                        fetch_options_of(options));
  });
}

geolru_status geolru_fetch_many_async(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                                      geolru_many_done done, void* context) {
  return geolru_fetch_many_async_with(cache, keys, count, {}, done, context);
}

geolru_status geolru_fetch_many_async_with(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                                           geolru_fetch_options options, geolru_many_done done,
                                           void* context) {
  return guarded([&] {
    required(done, "done");
    const std::vector<std::string_view> wanted = keys_of(keys, count);
    cache_of(cache).fetch_many_async(wanted, report_many(done, context, count), fetch_options_of(options));
  });
}

geolru_status geolru_set_async(geolru_cache* cache, const char* key, size_t key_size, const char* value,
                               size_t value_size, const geolru_entry_options* options, geolru_write_done done,
                               void* context) {
  return guarded([&] {
    cache_of(cache).set_async(key_of(key, key_size), bytes_of(value, value_size, "value"),
                              report_write(done, context), options_of(options));
  });
}

geolru_status geolru_erase_async(geolru_cache* cache, const char* key, size_t key_size,
                                 geolru_write_done done, void* context) {
  return guarded([&] { cache_of(cache).erase_async(key_of(key, key_size), report_write(done, context)); });
}

geolru_status geolru_promise_set(geolru_promise* promise, const char* value, size_t value_size,
                                 const geolru_entry_options* options) {
  return fulfil(promise, [&] { return loaded_of(value, value_size, options); });
}

geolru_status geolru_promise_miss(geolru_promise* promise) {
  return fulfil(promise, [] { return std::nullopt; });
}

geolru_status geolru_promise_fail(geolru_promise* promise, const char* message) {
  return guarded([&] {
    const std::unique_ptr<geolru_promise> owned{&required(promise, "promise")};
    const CallbackError error{message != nullptr ? message : "geolru: a loader failed"};
    owned->promise.set_exception(std::make_exception_ptr(error));
  });
}

geolru_status geolru_get_or_load_async(geolru_cache* cache, const char* key, size_t key_size,
                                       geolru_async_load load, const geolru_entry_options* options) {
  return guarded([&] {
    // Both callbacks share the context. If this constructor throws, it releases the context too.
    const std::shared_ptr<void> context{load.context, [release = load.release](void* given) {
                                          if (release != nullptr) release(given);
                                        }};
    required(load.start, "load.start");
    required(load.done, "load.done");
    auto start = [context, call = load.start](std::string_view missed, geolru::LoadPromise promise) {
      call(context.get(), missed.data(), missed.size(), new geolru_promise{std::move(promise)});
    };
    auto done = [context, call = load.done](std::optional<geolru::Value> value,
                                            const std::exception_ptr& error) {
      report_outcome(call, context.get(), std::move(value), error);
    };
    cache_of(cache).get_or_load_async(key_of(key, key_size), std::move(start), std::move(done),
                                      options_of(options));
  });
}
