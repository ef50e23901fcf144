// tests/compat/0.6/calls.c – uses URLs and kept keys in the C interface of 0.6.
#include <geolru.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BYTES(literal) literal, sizeof(literal) - 1
#define EXPECT(condition) expect(condition, #condition, __LINE__)
#define OK(call) EXPECT((call) == GEOLRU_OK)

static void expect(bool holds, const char* condition, int line) {
  if (holds) return;
  fprintf(stderr, "%s:%d: does not hold: %s (%s)\n", __FILE__, line, condition, geolru_error_message());
  _Exit(1);
}

static int64_t statistic(const geolru_cache* cache, const char* name) {
  geolru_stats* stats = NULL;
  int64_t number = 0;
  OK(geolru_stats_get(cache, &stats));
  OK(geolru_stats_find(stats, name, &number));
  geolru_stats_free(stats);
  return number;
}

static geolru_cache* open_member(void) {
  geolru_options* options = geolru_options_new();
  OK(geolru_options_set(options, "cluster", "shop"));
  OK(geolru_options_set(options, "listen", "127.0.0.1:0"));
  OK(geolru_options_set(options, "serve_followers", "true"));
  OK(geolru_options_set(options, "kept_keys", "lock:*"));
  OK(geolru_options_set(options, "capacity_entries", "100"));
  geolru_cache* cache = NULL;
  OK(geolru_open(options, &cache));
  geolru_options_free(options);
  return cache;
}

static geolru_cache* follow(const char* address) {
  char url[100];
  snprintf(url, sizeof url, "geolru://%s/shop?fetch_timeout=30s", address);
  geolru_options* options = geolru_options_new();
  OK(geolru_options_from_url(options, url));
  // A refused URL changes no option.
  EXPECT(geolru_options_from_url(options, "geolru://127.0.0.1/other?unknown=1") == GEOLRU_ERROR_ARGUMENT);
  geolru_cache* cache = NULL;
  OK(geolru_open(options, &cache));
  geolru_options_free(options);
  OK(geolru_wait_ready(cache, 30000));
  return cache;
}

int main(void) {
  geolru_cache* member = open_member();
  geolru_members* members = NULL;
  OK(geolru_members_get(member, &members));
  EXPECT(!members->items[0].stands_aside);
  geolru_cache* follower = follow(members->items[0].address);
  geolru_members_free(members);

  OK(geolru_set(follower, BYTES("lock:1"), BYTES("mine"), 0, NULL));
  OK(geolru_contains(member, BYTES("lock:1")));
  EXPECT(statistic(member, "followers") == 1);
  EXPECT(statistic(member, "kept_percent") == 2 && statistic(member, "copy_percent") == 100);

  geolru_usage* usage = NULL;
  OK(geolru_usage_get(member, &usage));
  EXPECT(usage->prefix_count == 1);
  const geolru_usage_prefix item = usage->prefixes[0];
  EXPECT(strcmp(item.list, "kept_keys") == 0 && strcmp(item.prefix, "lock:") == 0);
  EXPECT(item.prefix_size == 5 && item.matches == 1);
  geolru_usage_free(usage);
  geolru_close(follower);
  geolru_close(member);
  return 0;
}
