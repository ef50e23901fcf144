// geolru.h – the C interface of geolru. It needs C99 or later, and is part of the same library.
//
// Each function wraps the C++ call of the same name, whose contract is in <geolru/cache.hpp>. These rules
// hold throughout:
//   - A function that can fail returns a geolru_status. No exception leaves it.
//   - Keys, values and tags are any bytes with a size; their pointer may be NULL if the size is 0. Other
//     texts end with a zero. The library copies its arguments.
//   - The caller owns each object that it gets through `out`, and frees it with the matching function, which
//     accepts NULL. Unless the status is GEOLRU_OK, `*out` is NULL.
//   - A cache is thread-safe. Other objects may be read by many threads, but changed by only one at a time.
//   - A callback gets the `context` that was passed with it. Its other arguments are valid until it returns.
//     It may call the library, except for geolru_close, and must not leave by longjmp.
#ifndef GEOLRU_H
#define GEOLRU_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <geolru/export.hpp>
#include <geolru/version.hpp>

#ifdef __cplusplus
extern "C" {
#endif

// -- Errors ------------------------------------------------------------------------------------------

/// One of the constants below. Later versions may add errors.
typedef int geolru_status;
enum {
  GEOLRU_OK = 0,
  GEOLRU_MISS = 1,             ///< There is no value. Every status above this one is an error.
  GEOLRU_ERROR_ARGUMENT = 2,   ///< An option or an argument is invalid, or NULL.
  GEOLRU_ERROR_TOO_LONG = 3,   ///< A key is over 32 KiB or a value over 8 MiB, or too many calls run.
  GEOLRU_ERROR_NO_MEMORY = 4,  ///< An allocation failed.
  GEOLRU_ERROR_SYSTEM = 5,     ///< The system refused something, such as the port to listen at.
  GEOLRU_ERROR_MISUSE = 6,     ///< For example, a loader waits for itself, or a forked child uses the cache.
  GEOLRU_ERROR_CALLBACK = 7,   ///< A loader or an updater failed.
  GEOLRU_ERROR_TIMEOUT = 8,    ///< The awaited condition did not come true in time.
  GEOLRU_ERROR_OTHER = 9,
  GEOLRU_ERROR_UNREACHABLE = 10,  ///< Nobody answered a checked fetch, or took an atomic call.
  GEOLRU_ERROR_UNKNOWN = 11,      ///< The decider did not answer, so the call may have taken effect.
  GEOLRU_ERROR_LOAD_TIMEOUT =
      12  ///< Another caller's loader has outlasted "wait_at_most". The key may have a value.
};

/// Returns the text of this thread's last error; never NULL. It is valid until the thread's next call that
/// fails or runs a callback.
GEOLRU_API const char* geolru_error_message(void);

/// Makes `message` the text of this thread's last error, and returns GEOLRU_ERROR_CALLBACK. A loader fails by
/// `return geolru_fail("the database is down");`.
GEOLRU_API geolru_status geolru_fail(const char* message);

/// Returns the version of the library that is loaded, in the format of GEOLRU_VERSION.
GEOLRU_API const char* geolru_version(void);

// -- Values and tokens -------------------------------------------------------------------------------

/// Bytes that belong to somebody else.
typedef struct geolru_bytes {
  const char* data;
  size_t size;
} geolru_bytes;

/// Immutable bytes. They stay valid until the value is freed, also after the cache is closed.
typedef struct geolru_value geolru_value;

/// Returns the bytes, which do not end with a zero and may begin at any address. NULL has no bytes.
GEOLRU_API const char* geolru_value_data(const geolru_value* value);
GEOLRU_API size_t geolru_value_size(const geolru_value* value);
/// Keeps a value that was passed to a callback. Large values share their bytes.
GEOLRU_API geolru_status geolru_value_copy(const geolru_value* value, geolru_value** out);
GEOLRU_API void geolru_value_free(geolru_value* value);

/// Names one write, to wait for it. It may be copied. A token of all zeros names no write. The argument for a
/// write's token may be NULL.
typedef struct geolru_token {
  uint64_t opaque[2];
} geolru_token;

/// Size of a token's text with its final zero.
#define GEOLRU_TOKEN_TEXT_SIZE 34

/// Converts a token to text, as for a cookie, and back. Any other text is GEOLRU_ERROR_ARGUMENT.
GEOLRU_API geolru_status geolru_token_to_text(geolru_token token, char out[GEOLRU_TOKEN_TEXT_SIZE]);
GEOLRU_API geolru_status geolru_token_from_text(const char* text, geolru_token* out);
/// Compares like strcmp. Of two writes of one cache, the later one has the greater token.
GEOLRU_API int geolru_token_compare(geolru_token a, geolru_token b);

// -- Options of an entry -----------------------------------------------------------------------------

/// geolru::SetOptions. Wherever a call takes these, NULL means the defaults of the cache.
typedef struct geolru_entry_options geolru_entry_options;

/// Returns NULL if there is no memory.
GEOLRU_API geolru_entry_options* geolru_entry_options_new(void);
/// Sets "ttl", "wait_at_most", "refresh_after", "stale_if_error", "empty_ttl" or "source_lag" to a duration,
/// such as "10m". Sets "reach" to "automatic", "region" or "everywhere", and "verify_share" to a share, such
/// as "0.1%".
GEOLRU_API geolru_status geolru_entry_options_set(geolru_entry_options* options, const char* name,
                                                  const char* text);
GEOLRU_API geolru_status geolru_entry_options_set_ms(geolru_entry_options* options, const char* name,
                                                     int64_t ms);
/// Adds a tag for geolru_erase_tag. A write with more than 8 tags fails.
GEOLRU_API geolru_status geolru_entry_options_add_tag(geolru_entry_options* options, const char* tag,
                                                      size_t tag_size);
/// Makes geolru_update keep the expiry and the tags of the entry that it replaces.
GEOLRU_API geolru_status geolru_entry_options_keep_ttl(geolru_entry_options* options, bool keep);
/// Declares that the loader's source, such as a database replica, had every commit up to `unix_ms`, in
/// milliseconds since 1970. Used by geolru_result_set and geolru_promise_set. See geolru::Loaded::as_of.
GEOLRU_API geolru_status geolru_entry_options_as_of(geolru_entry_options* options, int64_t unix_ms);
GEOLRU_API void geolru_entry_options_free(geolru_entry_options* options);

// -- Loaders -----------------------------------------------------------------------------------------

/// Receives the value that a callback produces.
typedef struct geolru_result geolru_result;

/// Copies `value` and stores the copy as the callback's result. `options` may set the value's TTL, add tags,
/// and say how current the loader's source was (geolru_entry_options_as_of), as in geolru::Loaded.
GEOLRU_API geolru_status geolru_result_set(geolru_result* result, const char* value, size_t value_size,
                                           const geolru_entry_options* options);

/// Reads the value of a key from its source. Returns the status of geolru_result_set, GEOLRU_MISS if the
/// source has no value, or an error. After an error, all callers that share the load get
/// GEOLRU_ERROR_CALLBACK and the last error message of the loader's thread.
typedef geolru_status (*geolru_loader)(void* context, const char* key, size_t key_size,
                                       geolru_result* result);

/// Reads the values of up to 1,024 keys, and sets `results[i]` for each `keys[i]` that the source has.
/// Returns GEOLRU_OK or an error.
typedef geolru_status (*geolru_many_loader)(void* context, const geolru_bytes* keys, size_t count,
                                            geolru_result* const* results);

// -- A clock for tests -------------------------------------------------------------------------------

/// geolru::ManualClock: its time moves only in geolru_clock_advance, which is thread-safe. It may be freed
/// while options or caches still use it.
typedef struct geolru_clock geolru_clock;

/// Returns NULL if there is no memory.
GEOLRU_API geolru_clock* geolru_clock_new(void);
GEOLRU_API geolru_status geolru_clock_advance(geolru_clock* clock, int64_t ms);
GEOLRU_API void geolru_clock_free(geolru_clock* clock);

// -- Options of a cache ------------------------------------------------------------------------------

typedef struct geolru_options geolru_options;

typedef enum geolru_log_level {
  GEOLRU_LOG_DEBUG,
  GEOLRU_LOG_INFO,
  GEOLRU_LOG_WARNING,
  GEOLRU_LOG_ERROR
} geolru_log_level;

/// Receives one line at a time, on a thread of the cache.
typedef void (*geolru_log)(void* context, geolru_log_level level, const char* text);

/// A geolru_log that writes warnings and errors to standard error. It ignores `context`.
GEOLRU_API void geolru_log_to_stderr(void* context, geolru_log_level level, const char* text);

/// Returns the default options, or NULL if there is no memory.
GEOLRU_API geolru_options* geolru_options_new(void);
/// Sets a member of geolru::Options from text: "ttl" to "10m", or "seeds" to "a:7400,b:7400". The formats are
/// those of geolru::set_option. An error changes nothing. geolru_open checks the ranges.
GEOLRU_API geolru_status geolru_options_set(geolru_options* options, const char* name, const char* text);
/// Returns the name of an option, or NULL if `index` is past the last one.
GEOLRU_API const char* geolru_option_name(size_t index);
/// Replaces the options that the `GEOLRU_` variables of the environment set. An error changes nothing.
GEOLRU_API geolru_status geolru_options_from_env(geolru_options* options);
/// Replaces the options that a worker's URL says and implies, like geolru::options_from_url. An error changes
/// nothing.
GEOLRU_API geolru_status geolru_options_from_url(geolru_options* options, const char* url);
/// Appends one secret. Unlike an item of the list "secrets", it may contain any byte.
GEOLRU_API geolru_status geolru_options_add_secret(geolru_options* options, const char* secret,
                                                   size_t secret_size);
/// Returns the GEOLRU_ERROR_ARGUMENT that geolru_open would return, without opening a port or a file.
GEOLRU_API geolru_status geolru_options_check(const geolru_options* options);
/// Sets the clock of a local cache; NULL: the real one.
GEOLRU_API geolru_status geolru_options_set_clock(geolru_options* options, const geolru_clock* clock);
/// Sets the log; NULL: none. Without this call, a cache with seeds writes its warnings to standard error.
/// `context` must stay valid until geolru_close has returned.
GEOLRU_API geolru_status geolru_options_set_log(geolru_options* options, geolru_log log, void* context);
/// Sets the loader that geolru_get calls on a miss; NULL: none. Its values get the options of the cache. It
/// may run on several threads at once. `context` must stay valid until geolru_close has returned.
GEOLRU_API geolru_status geolru_options_set_loader(geolru_options* options, geolru_loader loader,
                                                   void* context);
GEOLRU_API void geolru_options_free(geolru_options* options);

/// Parse a size such as "256MiB", and a duration such as "1h30m".
GEOLRU_API geolru_status geolru_parse_size(const char* text, size_t* out);
GEOLRU_API geolru_status geolru_parse_duration(const char* text, int64_t* out_ms);

// -- Opening and closing -----------------------------------------------------------------------------

typedef struct geolru_cache geolru_cache;

/// Starts a cache, which joins its cluster in the background. `options` may be freed afterwards. NULL opens a
/// local cache with the defaults.
GEOLRU_API geolru_status geolru_open(const geolru_options* options, geolru_cache** out);
/// Delivers the last writes and leaves the cluster, like Cache::close. The cache goes on as a local one.
GEOLRU_API geolru_status geolru_leave(geolru_cache* cache);
/// Leaves the cluster and frees the cache. No other call on the cache may be running. Accepts NULL.
GEOLRU_API void geolru_close(geolru_cache* cache);

// -- Reading -----------------------------------------------------------------------------------------

/// Return GEOLRU_OK and a value, or GEOLRU_MISS. On a local miss, geolru_get returns at once unless the cache
/// has a loader, geolru_fetch waits for the other nodes, and geolru_get_or_load then calls `loader`.
GEOLRU_API geolru_status geolru_get(geolru_cache* cache, const char* key, size_t key_size,
                                    geolru_value** out);
GEOLRU_API geolru_status geolru_fetch(geolru_cache* cache, const char* key, size_t key_size,
                                      geolru_value** out);
GEOLRU_API geolru_status geolru_get_or_load(geolru_cache* cache, const char* key, size_t key_size,
                                            geolru_loader loader, void* context,
                                            const geolru_entry_options* options, geolru_value** out);

/// geolru::Reach, or the cache's own option.
typedef enum geolru_reach {
  GEOLRU_REACH_DEFAULT,
  GEOLRU_REACH_AUTOMATIC,
  GEOLRU_REACH_REGION,
  GEOLRU_REACH_EVERYWHERE
} geolru_reach;

/// geolru::FetchOptions. All zero means the defaults.
typedef struct geolru_fetch_options {
  geolru_reach reach;
  bool rewrites;
} geolru_fetch_options;

/// Each fetch has a form with options. Loads take their reach from the entry option "reach".
GEOLRU_API geolru_status geolru_fetch_with(geolru_cache* cache, const char* key, size_t key_size,
                                           geolru_fetch_options options, geolru_value** out);
GEOLRU_API geolru_status geolru_fetch_many_with(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                                                geolru_fetch_options options, geolru_value** out);
/// Like geolru_fetch_with, but GEOLRU_MISS means that the key is absent. If nobody who could know has
/// answered within `timeout_ms`, it returns GEOLRU_ERROR_UNREACHABLE. See Cache::fetch_checked.
GEOLRU_API geolru_status geolru_fetch_checked(geolru_cache* cache, const char* key, size_t key_size,
                                              int64_t timeout_ms, geolru_fetch_options options,
                                              geolru_value** out);
/// Like geolru_fetch_with, but also returns the remaining TTL of the value.
GEOLRU_API geolru_status geolru_fetch_entry(geolru_cache* cache, const char* key, size_t key_size,
                                            geolru_fetch_options options, geolru_value** out,
                                            int64_t* out_ttl_ms);

/// The reads for many keys. `out` has `count` elements, each of which receives a value, or NULL for a miss.
/// Misses do not affect the status.
GEOLRU_API geolru_status geolru_get_many(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                                         geolru_value** out);
GEOLRU_API geolru_status geolru_fetch_many(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                                           geolru_value** out);
GEOLRU_API geolru_status geolru_get_or_load_many(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                                                 geolru_many_loader loader, void* context,
                                                 const geolru_entry_options* options, geolru_value** out);

/// Like geolru_get, but passes the bytes to `reader` in place, without an allocation. Keep `reader` brief.
typedef void (*geolru_reader)(void* context, const char* value, size_t value_size);
GEOLRU_API geolru_status geolru_read(geolru_cache* cache, const char* key, size_t key_size,
                                     geolru_reader reader, void* context);

/// Return GEOLRU_OK if this node has a value, or GEOLRU_MISS. They do not change the LRU order, unless a
/// follower has to ask its member.
GEOLRU_API geolru_status geolru_contains(const geolru_cache* cache, const char* key, size_t key_size);
GEOLRU_API geolru_status geolru_ttl(const geolru_cache* cache, const char* key, size_t key_size,
                                    int64_t* out_ms);

// -- Reading without blocking ------------------------------------------------------------------------

/// Receives the outcome of an asynchronous call. `value` is NULL unless `status` is GEOLRU_OK. For an error,
/// geolru_error_message has the text. It is called exactly once if the call returned GEOLRU_OK, and otherwise
/// never. On a hit it runs before the call returns; else it may run on another thread.
typedef void (*geolru_done)(void* context, geolru_status status, const geolru_value* value);
/// Likewise for many keys. Each element of `values` is NULL for a miss.
typedef void (*geolru_many_done)(void* context, const geolru_value* const* values, size_t count);

GEOLRU_API geolru_status geolru_fetch_async(geolru_cache* cache, const char* key, size_t key_size,
                                            geolru_done done, void* context);
GEOLRU_API geolru_status geolru_fetch_many_async(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                                                 geolru_many_done done, void* context);
GEOLRU_API geolru_status geolru_fetch_async_with(geolru_cache* cache, const char* key, size_t key_size,
                                                 geolru_fetch_options options, geolru_done done,
                                                 void* context);
GEOLRU_API geolru_status geolru_fetch_checked_async(geolru_cache* cache, const char* key, size_t key_size,
                                                    int64_t timeout_ms, geolru_fetch_options options,
                                                    geolru_done done, void* context);
GEOLRU_API geolru_status geolru_fetch_many_async_with(geolru_cache* cache, const geolru_bytes* keys,
                                                      size_t count, geolru_fetch_options options,
                                                      geolru_many_done done, void* context);

/// The duty to finish a load. Exactly one of the three calls below must get it, on any thread. That call
/// frees the promise, even if it fails; the load then fails with the same error.
typedef struct geolru_promise geolru_promise;
GEOLRU_API geolru_status geolru_promise_set(geolru_promise* promise, const char* value, size_t value_size,
                                            const geolru_entry_options* options);
/// Reports that the source has no value.
GEOLRU_API geolru_status geolru_promise_miss(geolru_promise* promise);
/// Gives all callers that share the load GEOLRU_ERROR_CALLBACK and `message`.
GEOLRU_API geolru_status geolru_promise_fail(geolru_promise* promise, const char* message);

/// The callbacks of one geolru_get_or_load_async.
typedef struct geolru_async_load {
  /// Starts reading the value from its source, and returns without waiting. It owns `promise`. It is called
  /// at most once. For a refresh (`refresh_after`), that may be after `done`.
  void (*start)(void* context, const char* key, size_t key_size, geolru_promise* promise);
  geolru_done done;
  /// Called once, when the cache no longer needs `context`, also if the call fails. May be NULL.
  void (*release)(void* context);
  void* context;
} geolru_async_load;

GEOLRU_API geolru_status geolru_get_or_load_async(geolru_cache* cache, const char* key, size_t key_size,
                                                  geolru_async_load load,
                                                  const geolru_entry_options* options);

// -- Writing -----------------------------------------------------------------------------------------

/// Sets a key on this node at once, and on the others a network hop later. A `ttl_ms` of 0 is the default
/// TTL.
GEOLRU_API geolru_status geolru_set(geolru_cache* cache, const char* key, size_t key_size, const char* value,
                                    size_t value_size, int64_t ttl_ms, geolru_token* out);
GEOLRU_API geolru_status geolru_set_with(geolru_cache* cache, const char* key, size_t key_size,
                                         const char* value, size_t value_size,
                                         const geolru_entry_options* options, geolru_token* out);
/// Sets each `keys[i]` to `values[i]`. The token is that of the last write.
GEOLRU_API geolru_status geolru_set_many(geolru_cache* cache, const geolru_bytes* keys,
                                         const geolru_bytes* values, size_t count,
                                         const geolru_entry_options* options, geolru_token* out);

/// Computes a new value from `current`, which is NULL if the key has none. Returns the status of
/// geolru_result_set, whose options are ignored, GEOLRU_MISS to leave the key alone, or an error. It may run
/// more than once.
typedef geolru_status (*geolru_updater)(void* context, const geolru_bytes* current, geolru_result* result);
/// Replaces a value atomically, on this node only. Returns GEOLRU_MISS if the updater left the key alone.
GEOLRU_API geolru_status geolru_update(geolru_cache* cache, const char* key, size_t key_size,
                                       geolru_updater updater, void* context,
                                       const geolru_entry_options* options, geolru_token* out);

/// These return GEOLRU_OK whether or not there was a value, because other nodes may have one.
GEOLRU_API geolru_status geolru_erase(geolru_cache* cache, const char* key, size_t key_size,
                                      geolru_token* out);
GEOLRU_API geolru_status geolru_erase_many(geolru_cache* cache, const geolru_bytes* keys, size_t count,
                                           geolru_token* out);
GEOLRU_API geolru_status geolru_erase_tag(geolru_cache* cache, const char* tag, size_t tag_size,
                                          geolru_token* out);
GEOLRU_API geolru_status geolru_clear(geolru_cache* cache, geolru_token* out);

/// Receives the token of an asynchronous write. The rules of geolru_done say when and where it runs.
typedef void (*geolru_write_done)(void* context, geolru_token token);
/// Like geolru_set_with and geolru_erase, but these return at once, even on a follower or with
/// `confirm_writes`. The writes take effect in the order of the calls.
GEOLRU_API geolru_status geolru_set_async(geolru_cache* cache, const char* key, size_t key_size,
                                          const char* value, size_t value_size,
                                          const geolru_entry_options* options, geolru_write_done done,
                                          void* context);
GEOLRU_API geolru_status geolru_erase_async(geolru_cache* cache, const char* key, size_t key_size,
                                            geolru_write_done done, void* context);

// -- Sliding expiry, confirmations, atomic calls and counters ----------------------------------------

/// geolru::TouchOptions. NULL means a slack of 1/16 without renewal.
typedef struct geolru_touch_options {
  double slack;
  bool renews;
} geolru_touch_options;

/// Returns GEOLRU_MISS if this node has no value. `out_ms`, which may be NULL, receives the remaining TTL.
GEOLRU_API geolru_status geolru_touch(geolru_cache* cache, const char* key, size_t key_size, int64_t ttl_ms,
                                      const geolru_touch_options* options, int64_t* out_ms);

/// The status is GEOLRU_ERROR_TIMEOUT if a neighbour was skipped. `done` gets no value.
GEOLRU_API geolru_status geolru_confirm(geolru_cache* cache, geolru_token token);
GEOLRU_API geolru_status geolru_confirm_async(geolru_cache* cache, geolru_token token, geolru_done done,
                                              void* context);

/// geolru::AtomicOptions. NULL, or a struct of zeros, means the defaults.
typedef struct geolru_atomic_options {
  const geolru_entry_options* entry;
  int64_t timeout_ms;
  bool alone_if_unreachable;
  bool renews;
} geolru_atomic_options;

/// The atomic calls return GEOLRU_OK if they wrote, GEOLRU_MISS if they were declined, and otherwise
/// GEOLRU_ERROR_UNREACHABLE, GEOLRU_ERROR_UNKNOWN or another error. Their `out` may be NULL.
GEOLRU_API geolru_status geolru_add(geolru_cache* cache, const char* key, size_t key_size, const char* value,
                                    size_t value_size, const geolru_atomic_options* options,
                                    geolru_token* out);
GEOLRU_API geolru_status geolru_take(geolru_cache* cache, const char* key, size_t key_size,
                                     const geolru_atomic_options* options, geolru_value** out);
GEOLRU_API geolru_status geolru_increment(geolru_cache* cache, const char* key, size_t key_size,
                                          int64_t amount, const geolru_atomic_options* options, int64_t* out);
GEOLRU_API geolru_status geolru_expire(geolru_cache* cache, const char* key, size_t key_size, int64_t ttl_ms,
                                       const geolru_atomic_options* options, geolru_token* out);
GEOLRU_API geolru_status geolru_modify(geolru_cache* cache, const char* key, size_t key_size,
                                       geolru_updater updater, void* context,
                                       const geolru_atomic_options* options, geolru_token* out);
/// Returns GEOLRU_ERROR_UNKNOWN if there is no sum.
GEOLRU_API geolru_status geolru_count(geolru_cache* cache, const char* name, size_t name_size, int64_t amount,
                                      int64_t window_ms, const geolru_atomic_options* options, int64_t* out);

/// With GEOLRU_OK, `done` gets the value that was written or taken.
GEOLRU_API geolru_status geolru_add_async(geolru_cache* cache, const char* key, size_t key_size,
                                          const char* value, size_t value_size,
                                          const geolru_atomic_options* options, geolru_done done,
                                          void* context);
GEOLRU_API geolru_status geolru_take_async(geolru_cache* cache, const char* key, size_t key_size,
                                           const geolru_atomic_options* options, geolru_done done,
                                           void* context);
GEOLRU_API geolru_status geolru_expire_async(geolru_cache* cache, const char* key, size_t key_size,
                                             int64_t ttl_ms, const geolru_atomic_options* options,
                                             geolru_done done, void* context);
/// `updater` and `done` get the same context.
GEOLRU_API geolru_status geolru_modify_async(geolru_cache* cache, const char* key, size_t key_size,
                                             geolru_updater updater, const geolru_atomic_options* options,
                                             geolru_done done, void* context);

/// Like geolru_done. `number` is 0 unless `status` is GEOLRU_OK.
typedef void (*geolru_number_done)(void* context, geolru_status status, int64_t number);
GEOLRU_API geolru_status geolru_increment_async(geolru_cache* cache, const char* key, size_t key_size,
                                                int64_t amount, const geolru_atomic_options* options,
                                                geolru_number_done done, void* context);
GEOLRU_API geolru_status geolru_count_async(geolru_cache* cache, const char* name, size_t name_size,
                                            int64_t amount, int64_t window_ms,
                                            const geolru_atomic_options* options, geolru_number_done done,
                                            void* context);

// -- Waiting -----------------------------------------------------------------------------------------
// These return GEOLRU_OK or GEOLRU_ERROR_TIMEOUT. With a timeout of 0 they check once.

/// Waits until so many other regions, and other nodes of this region, have acknowledged the write.
GEOLRU_API geolru_status geolru_wait(geolru_cache* cache, geolru_token token, size_t regions,
                                     size_t neighbours, int64_t timeout_ms);
/// Waits until this node has applied the write, wherever it was made.
GEOLRU_API geolru_status geolru_wait_applied(geolru_cache* cache, geolru_token token, int64_t timeout_ms);
/// Waits until this node is ready for traffic.
GEOLRU_API geolru_status geolru_wait_ready(geolru_cache* cache, int64_t timeout_ms);
/// Hands this node's keys to its neighbours. Call it before geolru_close. It goes on after a timeout.
GEOLRU_API geolru_status geolru_drain(geolru_cache* cache, int64_t timeout_ms);

// -- Scanning and watching ---------------------------------------------------------------------------

typedef struct geolru_found {
  const char* key;
  size_t key_size;
  size_t value_size;
  int64_t ttl_ms;
} geolru_found;

typedef struct geolru_listing {
  const geolru_found* items;
  size_t count;
} geolru_listing;

/// Lists up to `count` of this node's entries whose keys begin with `prefix`. Start with a `*cursor` of 0,
/// and repeat until it is 0 again. A listing may be empty before that.
GEOLRU_API geolru_status geolru_scan(const geolru_cache* cache, uint64_t* cursor, size_t count,
                                     const char* prefix, size_t prefix_size, geolru_listing** out);
GEOLRU_API void geolru_listing_free(geolru_listing* listing);

typedef enum geolru_event_kind {
  GEOLRU_EVENT_SET,
  GEOLRU_EVENT_ERASED,
  GEOLRU_EVENT_EXPIRED,
  GEOLRU_EVENT_EVICTED,
  GEOLRU_EVENT_CLEARED,
  GEOLRU_EVENT_OVERRUN  ///< The listener was too slow, and events were lost.
} geolru_event_kind;

/// geolru::Event; <geolru/watch.hpp> says which events have a key and a value.
typedef struct geolru_event {
  geolru_event_kind kind;
  const char* key;  ///< NULL if the event has none.
  size_t key_size;
  uint64_t key_hash;          ///< The result of geolru_hash, also where the key is unknown.
  const geolru_value* value;  ///< NULL if the event has none.
  bool local;
} geolru_event;

typedef void (*geolru_listener)(void* context, const geolru_event* event);
typedef struct geolru_subscription geolru_subscription;

/// Reports each change of an entry whose key begins with `prefix` to `listener`, on a thread of the cache.
GEOLRU_API geolru_status geolru_watch(geolru_cache* cache, const char* prefix, size_t prefix_size,
                                      geolru_listener listener, void* context, geolru_subscription** out);
/// Ends the watch, and waits for its listener, unless the listener calls it. It may follow geolru_close.
GEOLRU_API void geolru_subscription_free(geolru_subscription* subscription);
GEOLRU_API geolru_status geolru_hash(const geolru_cache* cache, const char* key, size_t key_size,
                                     uint64_t* out);

// -- Inspection --------------------------------------------------------------------------------------
// Each report is a snapshot that owns its texts and arrays. The C++ struct of the same name describes its
// members. Points in time are milliseconds since 1970, and states are the names of the C++ enumerators.

/// A counter or gauge of geolru::Stats. The name of a duration has the suffix "_ms".
typedef struct geolru_stat {
  const char* name;
  int64_t value;
  bool is_counter;
} geolru_stat;

typedef struct geolru_stats {
  const geolru_stat* items;
  size_t count;
  const char* origin;
} geolru_stats;

GEOLRU_API geolru_status geolru_stats_get(const geolru_cache* cache, geolru_stats** out);
/// Looks up one item, such as "hits". An unknown name is GEOLRU_ERROR_ARGUMENT.
GEOLRU_API geolru_status geolru_stats_find(const geolru_stats* stats, const char* name, int64_t* out);
GEOLRU_API void geolru_stats_free(geolru_stats* stats);

typedef struct geolru_problem {
  const char* code;
  const char* text;
} geolru_problem;

typedef struct geolru_health {
  const geolru_problem* problems;
  size_t problem_count;
  bool ready;
  bool caught_up;
  bool warm;
  bool joining;
  size_t followers;
  const char* member;  ///< On a follower, the name of the member that serves it. Otherwise "".
} geolru_health;

GEOLRU_API geolru_status geolru_health_get(const geolru_cache* cache, geolru_health** out);
GEOLRU_API void geolru_health_free(geolru_health* health);

typedef struct geolru_member {
  const char* name;
  const char* region;
  const char* address;
  const char* origin;
  const char* state;  ///< "alive", "suspect", "unreachable" or "left".
  const char* congestion;
  int64_t since_ms;
  int64_t round_trip_ms;
  int64_t lag_ms;
  int64_t clock_offset_ms;
  size_t held_back;
  bool self;
  bool alive;
  bool linked;
  bool lag_known;
  const char* zone;
  bool stands_aside;
} geolru_member;

typedef struct geolru_members {
  const geolru_member* items;
  size_t count;
} geolru_members;

GEOLRU_API geolru_status geolru_members_get(const geolru_cache* cache, geolru_members** out);
GEOLRU_API void geolru_members_free(geolru_members* members);

typedef struct geolru_region_staleness {
  const char* region;
  int64_t age_ms;
  int64_t age_of_all_ms;
} geolru_region_staleness;

typedef struct geolru_staleness {
  const geolru_region_staleness* items;
  size_t count;
} geolru_staleness;

GEOLRU_API geolru_status geolru_staleness_get(const geolru_cache* cache, geolru_staleness** out);
GEOLRU_API void geolru_staleness_free(geolru_staleness* staleness);

typedef struct geolru_usage_item {
  const char* name;  ///< A kind's name, or a key. It is followed by a NUL, and may also contain some.
  size_t name_size;
  double reads_per_second;
  double writes_per_second;
  double hit_ratio;  ///< 0 for a key.
} geolru_usage_item;

typedef struct geolru_usage_prefix {
  const char* list;
  const char* prefix;  ///< It is followed by a NUL, and may also contain some.
  size_t prefix_size;
  uint64_t matches;
} geolru_usage_prefix;

/// See `geolru::Usage`.
typedef struct geolru_usage {
  const geolru_usage_item* kinds;
  size_t kind_count;
  const geolru_usage_item* hot_keys;
  size_t hot_key_count;
  const geolru_usage_prefix* prefixes;
  size_t prefix_count;
} geolru_usage;

GEOLRU_API geolru_status geolru_usage_get(const geolru_cache* cache, geolru_usage** out);
GEOLRU_API void geolru_usage_free(geolru_usage* usage);

typedef struct geolru_why {
  const char* text;   ///< All of this as one line for people.
  const char* state;  ///< Such as "served", "expired" or "never_seen".
  const char* came;   ///< Such as "written" or "streamed".
  const char* writer;
  const char* region;
  const char* origin;
  const char* refused_from;
  int64_t written_ms;
  int64_t expires_ms;
  int64_t came_after_ms;
} geolru_why;

GEOLRU_API geolru_status geolru_why_get(const geolru_cache* cache, const char* key, size_t key_size,
                                        geolru_why** out);
GEOLRU_API void geolru_why_free(geolru_why* why);

/// Returns the metrics in Prometheus' text format; see <geolru/metrics.hpp>.
GEOLRU_API geolru_status geolru_prometheus_text(const geolru_cache* cache, char** out);
GEOLRU_API void geolru_text_free(char* text);

#ifdef __cplusplus
}
#endif

#endif  // GEOLRU_H
