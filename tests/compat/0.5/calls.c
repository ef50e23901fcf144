// tests/compat/0.5/calls.c – uses checked fetches, usage, zones and lists of keys in the C interface of 0.5.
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

/// `settings` has names and values in turn, and ends with NULL.
static geolru_cache* open_with(const char* const* settings) {
  geolru_options* options = geolru_options_new();
  for (; *settings; settings += 2) OK(geolru_options_set(options, settings[0], settings[1]));
  geolru_cache* cache = NULL;
  OK(geolru_open(options, &cache));
  geolru_options_free(options);
  return cache;
}

static const geolru_fetch_options in_region = {GEOLRU_REACH_REGION, false};

static void note_status(void* context, geolru_status status, const geolru_value* value) {
  EXPECT((value != NULL) == (status == GEOLRU_OK));
  *(atomic_int*)context = status;
}

/// Returns the status of a checked fetch, on which its two forms must agree.
static geolru_status checked(geolru_cache* cache, const char* key, int64_t timeout_ms) {
  geolru_value* value = NULL;
  const geolru_status status = geolru_fetch_checked(cache, key, strlen(key), timeout_ms, in_region, &value);
  EXPECT(status != GEOLRU_OK || is(value, "value"));
  atomic_int reported = -1;
  OK(geolru_fetch_checked_async(cache, key, strlen(key), timeout_ms, in_region, note_status, &reported));
  EVENTUALLY(reported == status);
  return status;
}

/// Writes a key, and returns whether the sample of the calls has it.
static bool is_write_sampled(geolru_cache* cache) {
  OK(geolru_set(cache, BYTES("user:42"), BYTES("value"), 0, NULL));
  geolru_usage* usage = NULL;
  OK(geolru_usage_get(cache, &usage));
  const bool is_sampled = usage->kind_count == 1 && usage->hot_key_count == 1;
  if (is_sampled) {
    const geolru_usage_item kind = usage->kinds[0], key = usage->hot_keys[0];
    EXPECT(strcmp(kind.name, "user") == 0 && strcmp(key.name, "user:42") == 0 && key.name_size == 7);
    EXPECT(kind.writes_per_second > 0 && kind.reads_per_second == 0 && kind.hit_ratio == 0);
  }
  geolru_usage_free(usage);
  return is_sampled;
}

int main(void) {
  geolru_cache* member = open_with((const char*[]){
      "listen", "127.0.0.1:0", "serve_followers", "true", "zone", "a", "reserve_bytes", "2MiB",
      "other_max_ttl", "2d", "database_keys", "row:", "session_keys", "session:", NULL});
  EVENTUALLY(is_write_sampled(member));
  geolru_members* members = NULL;
  OK(geolru_members_get(member, &members));
  EXPECT(strcmp(members->items[0].zone, "a") == 0);
  geolru_cache* follower =
      open_with((const char*[]){"follow", "true", "seeds", members->items[0].address, NULL});
  geolru_members_free(members);
  OK(geolru_wait_ready(follower, 30000));

  OK(geolru_erase(member, BYTES("session:1"), NULL));
  OK(geolru_set(member, BYTES("session:1"), BYTES("value"), 0, NULL));
  EXPECT(statistic(member, "session_sets_dropped") == 1 && statistic(member, "ttls_cut") == 0);
  OK(checked(follower, "user:42", 30000));
  EXPECT(checked(follower, "session:1", 30000) == GEOLRU_MISS);
  geolru_close(member);
  EXPECT(checked(follower, "unknown", 10) == GEOLRU_ERROR_UNREACHABLE);
  EXPECT(statistic(follower, "follower_writes_lost") == 0);
  geolru_close(follower);
  return 0;
}
