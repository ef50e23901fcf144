// tests/compat/0.4/calls.c – uses a follower, asynchronous writes and `as_of` in the C interface of 0.4.
#include <geolru.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <threads.h>
#include <time.h>

#define BYTES(literal) literal, sizeof(literal) - 1
#define EXPECT(condition) expect(condition, #condition, __LINE__)
#define OK(call) EXPECT((call) == GEOLRU_OK)
#define EVENTUALLY(condition)                                    \
  do {                                                           \
    for (int i = 0; i < 3000 && !(condition); ++i)               \
      thrd_sleep(&(struct timespec){.tv_nsec = 10000000}, NULL); \
    EXPECT(condition);                                           \
  } while (0)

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

static int64_t statistic(const geolru_cache* cache, const char* name) {
  geolru_stats* stats = NULL;
  int64_t number = 0;
  OK(geolru_stats_get(cache, &stats));
  OK(geolru_stats_find(stats, name, &number));
  geolru_stats_free(stats);
  return number;
}

static bool has_health(const geolru_cache* cache, size_t followers, const char* member) {
  geolru_health* health = NULL;
  OK(geolru_health_get(cache, &health));
  const bool equal = health->followers == followers && strcmp(health->member, member) == 0;
  geolru_health_free(health);
  return equal;
}

/// `settings` has names and values in turn, and ends with NULL.
static geolru_cache* open_with(const char* const* settings) {
  geolru_options* options = geolru_options_new();
  for (; *settings; settings += 2) OK(geolru_options_set(options, settings[0], settings[1]));
  geolru_cache* cache = NULL;
  OK(geolru_open(options, &cache));
  geolru_options_free(options);
  return cache;
}

static void count_write(void* context, geolru_token token) {
  if (geolru_token_compare(token, (geolru_token){{0, 0}}) != 0) ++*(atomic_int*)context;
}

/// The context holds the options of the result.
static geolru_status load(void* context, const char* key, size_t key_size, geolru_result* result) {
  return geolru_result_set(result, key, key_size, context);
}

static void writes(geolru_cache* follower, geolru_cache* member) {
  atomic_int done = 0;
  const geolru_write_done count = count_write;
  OK(geolru_set_async(follower, BYTES("kept"), BYTES("value"), NULL, count, &done));
  OK(geolru_set_async(follower, BYTES("erased"), BYTES("value"), NULL, count, &done));
  OK(geolru_erase_async(follower, BYTES("erased"), count, &done));
  EVENTUALLY(done == 3);
  geolru_value* value = NULL;
  OK(geolru_get(member, BYTES("kept"), &value));
  EXPECT(is(value, "value") && geolru_contains(member, BYTES("erased")) == GEOLRU_MISS);
  OK(geolru_fetch(follower, BYTES("kept"), &value));
  EXPECT(is(value, "value"));
  int64_t sum = 0;
  OK(geolru_increment(follower, BYTES("sum"), 2, NULL, &sum));
  OK(geolru_increment(member, BYTES("sum"), 3, NULL, &sum));
  EXPECT(sum == 5);
}

/// A result is returned but not stored if its source may lack the commit of the key's last erase.
static void lagging_sources(geolru_cache* cache) {
  geolru_entry_options *stated = geolru_entry_options_new(), *bounded = geolru_entry_options_new();
  OK(geolru_entry_options_as_of(stated, ((int64_t)time(NULL) - 60) * 1000));
  OK(geolru_entry_options_set(bounded, "source_lag", "1m"));
  OK(geolru_entry_options_set_ms(bounded, "source_lag", 60000));
  OK(geolru_entry_options_set(bounded, "verify_share", "0.1%"));
  OK(geolru_erase(cache, BYTES("stated"), NULL));
  OK(geolru_erase(cache, BYTES("bounded"), NULL));
  geolru_value* value = NULL;
  OK(geolru_get_or_load(cache, BYTES("stated"), load, stated, NULL, &value));
  EXPECT(is(value, "stated"));
  OK(geolru_get_or_load(cache, BYTES("bounded"), load, NULL, bounded, &value));
  EXPECT(is(value, "bounded"));
  EVENTUALLY(statistic(cache, "loads_behind") == 2);
  EXPECT(geolru_contains(cache, BYTES("stated")) == GEOLRU_MISS);
  EXPECT(geolru_contains(cache, BYTES("bounded")) == GEOLRU_MISS);
  EXPECT(statistic(cache, "verifications") == 0 && statistic(cache, "verify_mismatches") == 0);
  geolru_entry_options_free(stated);
  geolru_entry_options_free(bounded);
}

int main(void) {
  geolru_cache* member =
      open_with((const char*[]){"name", "lasting", "listen", "127.0.0.1:0", "serve_followers", "true", NULL});
  geolru_members* members = NULL;
  OK(geolru_members_get(member, &members));
  geolru_cache* follower = open_with(
      (const char*[]){"follow", "true", "seeds", members->items[0].address, "follower_bytes", "2MiB", NULL});
  geolru_members_free(members);
  OK(geolru_wait_ready(follower, 30000));
  EXPECT(has_health(follower, 0, "lasting"));
  EVENTUALLY(has_health(member, 1, "") && statistic(member, "followers") == 1);

  writes(follower, member);
  lagging_sources(follower);
  geolru_close(follower);
  geolru_close(member);
  return 0;
}
