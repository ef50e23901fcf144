// lib/c/atomic.cpp – the sliding expiry, confirmations, atomic calls and counters of <geolru.h>.
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "crdt/store/operation.hpp"
#include "lib/c/handles.hpp"

namespace geolru::c_api {
namespace {

AtomicOptions atomic_options_of(const geolru_atomic_options* options) {
  if (options == nullptr) return {};
  AtomicOptions converted{.set = options_of(options->entry),
                          .alone_if_unreachable = options->alone_if_unreachable,
                          .renews = options->renews};
  if (options->timeout_ms != 0) converted.timeout = std::chrono::milliseconds{options->timeout_ms};
  return converted;
}

geolru_status status_of_call(const Decided& decided) {
  if (decided.error) return fail(decided.error);
  if (decided.outcome == Decided::Outcome::unreachable)
    return fail(GEOLRU_ERROR_UNREACHABLE,
                "geolru: no decider took the call in time, or the key's value has more than 256 KiB; "
                "nothing changed");
  if (decided.outcome == Decided::Outcome::unknown)
    return fail(GEOLRU_ERROR_UNKNOWN,
                "geolru: the decider did not answer, so the call may have taken effect");
  return decided ? GEOLRU_OK : GEOLRU_MISS;
}

geolru_status status_of_confirmation(bool is_everywhere) {
  return is_everywhere ? GEOLRU_OK
                       : fail(GEOLRU_ERROR_TIMEOUT, "geolru: a neighbour has not confirmed the write");
}

geolru_status status_of_count(std::optional<std::int64_t> sum) {
  return sum ? GEOLRU_OK
             : fail(GEOLRU_ERROR_UNKNOWN, "geolru: the decider did not answer, or the count overflows");
}

std::int64_t number_of(const Decided& decided) {
  return decided && decided.value ? crdt::parse_decimal(decided.value->view()).value_or(0) : 0;
}

/// Runs an atomic call whose only result is a token.
template <typename Call>
geolru_status guarded_call(geolru_token* out, Call call) {
  store_token({}, out);
  return guarded([&] {
    const Decided decided = call();
    store_token(decided.token, out);
    return status_of_call(decided);
  });
}

DecidedCallback report_call(geolru_done done, void* context) {
  required(done, "done");
  return [done, context](Decided decided) {
    const geolru_status status = status_of_call(decided);
    geolru_value handle;
    if (decided.value) handle.value = *std::move(decided.value);
    done(context, status, status == GEOLRU_OK ? &handle : nullptr);
  };
}

}  // namespace
}  // namespace geolru::c_api

using namespace geolru::c_api;

geolru_status geolru_touch(geolru_cache* cache, const char* key, size_t key_size, int64_t ttl_ms,
                           const geolru_touch_options* options, int64_t* out_ms) {
  if (out_ms != nullptr) *out_ms = 0;
  return guarded([&] {
    const auto left = cache_of(cache).touch(
        key_of(key, key_size), std::chrono::milliseconds{ttl_ms},
        options != nullptr ? geolru::TouchOptions{options->slack, options->renews} : geolru::TouchOptions{});
    if (left && out_ms != nullptr) *out_ms = left->count();
    return left ? GEOLRU_OK : GEOLRU_MISS;
  });
}

geolru_status geolru_confirm(geolru_cache* cache, geolru_token token) {
  return guarded([&] { return status_of_confirmation(cache_of(cache).confirm(token_of(token))); });
}

geolru_status geolru_confirm_async(geolru_cache* cache, geolru_token token, geolru_done done, void* context) {
  return guarded([&] {
    required(done, "done");
    cache_of(cache).confirm_async(token_of(token), [done, context](bool is_everywhere) {
      done(context, status_of_confirmation(is_everywhere), nullptr);
    });
  });
}

geolru_status geolru_add(geolru_cache* cache, const char* key, size_t key_size, const char* value,
                         size_t value_size, const geolru_atomic_options* options, geolru_token* out) {
  return guarded_call(out, [&] {
    return cache_of(cache).add(key_of(key, key_size), bytes_of(value, value_size, "value"),
                               atomic_options_of(options));
  });
}

geolru_status geolru_take(geolru_cache* cache, const char* key, size_t key_size,
                          const geolru_atomic_options* options, geolru_value** out) {
  if (out != nullptr) *out = nullptr;
  return guarded([&] {
    auto handle = std::make_unique<geolru_value>();  // Allocated first, so that a taken value cannot be lost.
    geolru::Decided decided = cache_of(cache).take(key_of(key, key_size), atomic_options_of(options));
    if (decided && decided.value && out != nullptr) {
      handle->value = *std::move(decided.value);
      *out = handle.release();
    }
    return status_of_call(decided);
  });
}

geolru_status geolru_increment(geolru_cache* cache, const char* key, size_t key_size, int64_t amount,
                               const geolru_atomic_options* options, int64_t* out) {
  if (out != nullptr) *out = 0;
  return guarded([&] {
    const geolru::Decided decided =
        cache_of(cache).increment(key_of(key, key_size), amount, atomic_options_of(options));
    if (out != nullptr) *out = number_of(decided);
    return status_of_call(decided);
  });
}

geolru_status geolru_expire(geolru_cache* cache, const char* key, size_t key_size, int64_t ttl_ms,
                            const geolru_atomic_options* options, geolru_token* out) {
  return guarded_call(out, [&] {
    return cache_of(cache).expire(key_of(key, key_size), std::chrono::milliseconds{ttl_ms},
                                  atomic_options_of(options));
  });
}

geolru_status geolru_modify(geolru_cache* cache, const char* key, size_t key_size, geolru_updater updater,
                            void* context, const geolru_atomic_options* options, geolru_token* out) {
  return guarded_call(out, [&] {
    return cache_of(cache).modify(key_of(key, key_size), change_by(updater, context),
                                  atomic_options_of(options));
  });
}

geolru_status geolru_count(geolru_cache* cache, const char* name, size_t name_size, int64_t amount,
                           int64_t window_ms, const geolru_atomic_options* options, int64_t* out) {
  if (out != nullptr) *out = 0;
  return guarded([&] {
    const auto sum = cache_of(cache).count(bytes_of(name, name_size, "name"), amount,
                                           std::chrono::milliseconds{window_ms}, atomic_options_of(options));
    if (out != nullptr) *out = sum.value_or(0);
    return status_of_count(sum);
  });
}

geolru_status geolru_add_async(geolru_cache* cache, const char* key, size_t key_size, const char* value,
                               size_t value_size, const geolru_atomic_options* options, geolru_done done,
                               void* context) {
  return guarded([&] {
    cache_of(cache).add_async(key_of(key, key_size), bytes_of(value, value_size, "value"),
                              report_call(done, context), atomic_options_of(options));
  });
}

geolru_status geolru_take_async(geolru_cache* cache, const char* key, size_t key_size,
                                const geolru_atomic_options* options, geolru_done done, void* context) {
  return guarded([&] {
    cache_of(cache).take_async(key_of(key, key_size), report_call(done, context), atomic_options_of(options));
  });
}

geolru_status geolru_expire_async(geolru_cache* cache, const char* key, size_t key_size, int64_t ttl_ms,
                                  const geolru_atomic_options* options, geolru_done done, void* context) {
  return guarded([&] {
    cache_of(cache).expire_async(key_of(key, key_size), std::chrono::milliseconds{ttl_ms},
                                 report_call(done, context), atomic_options_of(options));
  });
}

geolru_status geolru_modify_async(geolru_cache* cache, const char* key, size_t key_size,
                                  geolru_updater updater, const geolru_atomic_options* options,
                                  geolru_done done, void* context) {
  return guarded([&] {
    cache_of(cache).modify_async(key_of(key, key_size), change_by(updater, context),
                                 report_call(done, context), atomic_options_of(options));
  });
}

geolru_status geolru_increment_async(geolru_cache* cache, const char* key, size_t key_size, int64_t amount,
                                     const geolru_atomic_options* options, geolru_number_done done,
                                     void* context) {
  return guarded([&] {
    required(done, "done");
    const auto report = [done, context](const geolru::Decided& decided) {
      done(context, status_of_call(decided), number_of(decided));
    };
    cache_of(cache).increment_async(key_of(key, key_size), amount, report, atomic_options_of(options));
  });
}

geolru_status geolru_count_async(geolru_cache* cache, const char* name, size_t name_size, int64_t amount,
                                 int64_t window_ms, const geolru_atomic_options* options,
                                 geolru_number_done done, void* context) {
  return guarded([&] {
    required(done, "done");
    const auto report = [done, context](std::optional<std::int64_t> sum) {
      done(context, status_of_count(sum), sum.value_or(0));
    };
    cache_of(cache).count_async(bytes_of(name, name_size, "name"), amount,
                                std::chrono::milliseconds{window_ms}, report, atomic_options_of(options));
  });
}
