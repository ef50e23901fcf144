// tests/compat/0.7/calls.c – uses fallback regions and the reserved tag in the C interface of 0.7.
#include <geolru.h>
#include <stdio.h>
#include <stdlib.h>

#define BYTES(literal) literal, sizeof(literal) - 1
#define EXPECT(condition) expect(condition, #condition, __LINE__)
#define OK(call) EXPECT((call) == GEOLRU_OK)

static void expect(bool holds, const char* condition, int line) {
  if (holds) return;
  fprintf(stderr, "%s:%d: does not hold: %s (%s)\n", __FILE__, line, condition, geolru_error_message());
  _Exit(1);
}

static geolru_cache* open_member(void) {
  geolru_options* options = geolru_options_new();
  OK(geolru_options_set(options, "region", "us"));
  OK(geolru_options_set(options, "listen", "127.0.0.1:0"));
  OK(geolru_options_set(options, "serve_followers", "true"));
  geolru_cache* cache = NULL;
  OK(geolru_open(options, &cache));
  geolru_options_free(options);
  return cache;
}

/// Opens a silent follower at a site without members.
static geolru_cache* open_guest(const char* address) {
  geolru_options* options = geolru_options_new();
  OK(geolru_options_set(options, "region", "edge"));
  OK(geolru_options_set(options, "seeds", address));
  OK(geolru_options_set(options, "follow", "true"));
  OK(geolru_options_set(options, "confirm_writes", "true"));
  OK(geolru_options_set(options, "fetch_timeout", "30s"));
  OK(geolru_options_set(options, "fallback_regions", "edge,us"));
  OK(geolru_options_set_log(options, NULL, NULL));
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
  geolru_cache* guest = open_guest(members->items[0].address);
  geolru_members_free(members);

  OK(geolru_set(guest, BYTES("key"), BYTES("value"), 0, NULL));
  OK(geolru_contains(member, BYTES("key")));
  OK(geolru_erase_tag(member, BYTES("geolru:db0"), NULL));
  EXPECT(geolru_contains(member, BYTES("key")) == GEOLRU_MISS);
  geolru_close(guest);
  geolru_close(member);
  return 0;
}
