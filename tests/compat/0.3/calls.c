// tests/compat/0.3/calls.c – uses the atomic calls, fetches and loads of the C interface of version 0.3.
#include <geolru.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <threads.h>

#define BYTES(literal) literal, sizeof(literal) - 1
#define EXPECT(condition) expect(condition, #condition, __LINE__)
#define OK(call) EXPECT((call) == GEOLRU_OK)

enum { hour_ms = 3600 * 1000 };

static atomic_int successes;

static void expect(bool holds, const char* condition, int line) {
  if (holds) return;
  fprintf(stderr, "%s:%d: does not hold: %s (%s)\n", __FILE__, line, condition, geolru_error_message());
  _Exit(1);
}

/// Compares a value with a text, and frees the value.
static bool is(geolru_value* value, const char* text) {
  const size_t size = geolru_value_size(value);
  const bool equal = size == strlen(text) && memcmp(geolru_value_data(value), text, size) == 0;
  geolru_value_free(value);
  return equal;
}

static geolru_status replace(void* context, const geolru_bytes* current, geolru_result* result) {
  (void)context;
  return current ? GEOLRU_MISS : geolru_result_set(result, BYTES("first"), NULL);
}

/// The context holds the options of the result.
static geolru_status load(void* context, const char* key, size_t key_size, geolru_result* result) {
  if (key[0] == '!') return geolru_fail("the source is down");
  return key[0] == '?' ? GEOLRU_MISS : geolru_result_set(result, key, key_size, context);
}

static geolru_status load_many(void* context, const geolru_bytes* keys, size_t count,
                               geolru_result* const* results) {
  for (size_t i = 0; i < count; ++i) load(context, keys[i].data, keys[i].size, results[i]);
  return GEOLRU_OK;
}

static void on_value(void* context, geolru_status status, const geolru_value* value) {
  (void)context, (void)value;
  successes += status == GEOLRU_OK;
}

static void on_values(void* context, const geolru_value* const* values, size_t count) {
  (void)context;
  successes += count == 1 && values[0];
}

static void on_seven(void* context, geolru_status status, int64_t number) {
  (void)context;
  successes += status == GEOLRU_OK && number == 7;
}

static void atomic_calls(geolru_cache* cache, const geolru_entry_options* entry) {
  const geolru_atomic_options options = {entry, 30000, true, false};
  const geolru_touch_options touch = {0.5, true};
  geolru_token token;
  geolru_value* value = NULL;
  int64_t number = 0;
  OK(geolru_add(cache, BYTES("job"), BYTES("mine"), &options, &token));
  OK(geolru_confirm(cache, token));
  EXPECT(geolru_add(cache, BYTES("job"), BYTES("yours"), NULL, NULL) == GEOLRU_MISS);
  OK(geolru_touch(cache, BYTES("job"), 4 * hour_ms, &touch, &number));
  EXPECT(number > 3 * hour_ms && geolru_touch(cache, BYTES("absent"), 1000, NULL, NULL) == GEOLRU_MISS);
  OK(geolru_expire(cache, BYTES("job"), hour_ms, NULL, &token));
  OK(geolru_take(cache, BYTES("job"), NULL, &value));
  EXPECT(is(value, "mine") && geolru_take(cache, BYTES("job"), NULL, NULL) == GEOLRU_MISS);
  OK(geolru_increment(cache, BYTES("sum"), 5, &options, NULL));
  EXPECT(geolru_increment(cache, BYTES("sum"), -7, NULL, &number) == GEOLRU_OK && number == -2);
  OK(geolru_modify(cache, BYTES("text"), replace, NULL, &options, &token));
  EXPECT(geolru_modify(cache, BYTES("text"), replace, NULL, NULL, NULL) == GEOLRU_MISS);
  EXPECT(geolru_count(cache, BYTES("rate"), 2, hour_ms, NULL, &number) == GEOLRU_OK && number == 2);

  OK(geolru_add_async(cache, BYTES("added"), BYTES("1"), &options, on_value, NULL));
  OK(geolru_take_async(cache, BYTES("text"), NULL, on_value, NULL));
  OK(geolru_expire_async(cache, BYTES("sum"), hour_ms, NULL, on_value, NULL));
  OK(geolru_modify_async(cache, BYTES("modified"), replace, NULL, on_value, NULL));
  OK(geolru_increment_async(cache, BYTES("seven"), 7, NULL, on_seven, NULL));
  OK(geolru_count_async(cache, BYTES("other"), 7, hour_ms, NULL, on_seven, NULL));
  OK(geolru_confirm_async(cache, token, on_value, NULL));
}

static void loads_and_fetches(geolru_cache* cache, geolru_entry_options* entry) {
  geolru_value* value = NULL;
  OK(geolru_get_or_load(cache, BYTES("key"), load, entry, NULL, &value));
  EXPECT(is(value, "key"));
  EXPECT(geolru_get_or_load(cache, BYTES("?"), load, NULL, entry, &value) == GEOLRU_MISS);
  EXPECT(geolru_get_or_load(cache, BYTES("!"), load, NULL, entry, &value) == GEOLRU_ERROR_CALLBACK);
  const geolru_bytes keys[] = {{BYTES("many")}, {BYTES("?")}};
  geolru_value* values[2];
  OK(geolru_get_or_load_many(cache, keys, 2, load_many, NULL, entry, values));
  EXPECT(is(values[0], "many") && !values[1]);

  const geolru_fetch_options far = {GEOLRU_REACH_EVERYWHERE, true};
  int64_t ttl_ms = 0;
  OK(geolru_fetch_with(cache, BYTES("key"), far, &value));
  EXPECT(is(value, "key"));
  OK(geolru_fetch_entry(cache, BYTES("key"), far, &value, &ttl_ms));
  EXPECT(is(value, "key") && ttl_ms > hour_ms / 2);
  OK(geolru_fetch_many_with(cache, keys, 2, far, values));
  EXPECT(is(values[0], "many") && !values[1]);
  OK(geolru_fetch_async_with(cache, BYTES("key"), far, on_value, NULL));
  OK(geolru_fetch_many_async_with(cache, keys, 1, far, on_values, NULL));
}

int main(void) {
  geolru_options* options = geolru_options_new();
  OK(geolru_options_set(options, "confirm_writes", "true"));
  geolru_cache* cache = NULL;
  OK(geolru_open(options, &cache));
  geolru_options_free(options);
  geolru_entry_options* entry = geolru_entry_options_new();
  OK(geolru_entry_options_set(entry, "ttl", "1h"));
  OK(geolru_entry_options_set(entry, "reach", "region"));

  atomic_calls(cache, entry);
  loads_and_fetches(cache, entry);
  for (int i = 0; i < 3000 && successes < 9; ++i) thrd_sleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
  EXPECT(successes == 9);
  geolru_entry_options_free(entry);
  geolru_close(cache);
  return 0;
}
