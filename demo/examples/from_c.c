// demo/examples/from_c.c – two regions from C11: a write, a load that both share, and an erase by tag.
#include <geolru.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/// Expands a string literal to its bytes and their number.
#define BYTES(literal) literal, sizeof(literal) - 1

/// Ends the example if a call has failed.
static void check(geolru_status status) {
  if (status == GEOLRU_OK) return;
  fprintf(stderr, "%s\n", status == GEOLRU_MISS ? "an unexpected miss" : geolru_error_message());
  exit(1);
}

/// Prints a claim that holds; one that does not ends the example.
static void show(const char* claim, bool holds) {
  fprintf(holds ? stdout : stderr, "- %s%s\n", holds ? "" : "does not hold: ", claim);
  if (!holds) exit(1);
}

/// Compares a value with a text, and frees the value.
static bool take_equal(geolru_value* value, const char* text) {
  const size_t size = geolru_value_size(value);
  const bool equal = size == strlen(text) && memcmp(geolru_value_data(value), text, size) == 0;
  geolru_value_free(value);
  return equal;
}

/// Starts a node on a free port. The first node of a cluster has no seed.
static geolru_cache* open_node(const char* region, const char* seeds) {
  geolru_options* options = geolru_options_new();
  check(geolru_options_set(options, "region", region));
  check(geolru_options_set(options, "listen", "127.0.0.1:0"));
  check(geolru_options_set(options, "seeds", seeds));
  check(geolru_options_set(options, "ttl", "10m"));
  check(geolru_options_set_log(options, geolru_log_to_stderr, NULL));
  geolru_cache* cache = NULL;
  check(geolru_open(options, &cache));
  geolru_options_free(options);
  check(geolru_wait_ready(cache, 10000));
  return cache;
}

struct database {
  bool is_down;
  int queries;
};

static geolru_status read_price(void* context, const char* key, size_t key_size, geolru_result* result) {
  struct database* database = context;
  ++database->queries;
  if (database->is_down) return geolru_fail("the database is down");
  if (key_size != strlen("price:tea") || memcmp(key, "price:tea", key_size) != 0) return GEOLRU_MISS;
  return geolru_result_set(result, BYTES("3.50"), NULL);
}

/// Waits until `reader` has all that `writer` has written or loaded so far.
static void catch_up(geolru_cache* reader, geolru_cache* writer) {
  geolru_token token;
  check(geolru_set(writer, BYTES("marker"), NULL, 0, 0, &token));
  check(geolru_wait_applied(reader, token, 10000));
}

int main(void) {
  // Two nodes of a cluster. In production, each runs in its own service.
  geolru_cache* europe = open_node("eu-west", "");
  geolru_members* members = NULL;
  check(geolru_members_get(europe, &members));
  geolru_cache* america = open_node("us-east", members->items[0].address);
  geolru_members_free(members);

  geolru_token token;
  geolru_value* value = NULL;
  check(geolru_set(europe, BYTES("greeting"), BYTES("hello"), 30000, &token));
  check(geolru_wait(europe, token, 1, 0, 10000));
  check(geolru_get(america, BYTES("greeting"), &value));
  show("America reads what Europe wrote", take_equal(value, "hello"));

  struct database database = {.is_down = false, .queries = 0};
  geolru_entry_options* priced = geolru_entry_options_new();
  check(geolru_entry_options_add_tag(priced, BYTES("prices")));
  check(geolru_get_or_load(europe, BYTES("price:tea"), read_price, &database, priced, &value));
  show("a miss calls the loader", take_equal(value, "3.50") && database.queries == 1);
  catch_up(america, europe);
  check(geolru_get_or_load(america, BYTES("price:tea"), read_price, &database, priced, &value));
  show("the other region shares that load", take_equal(value, "3.50") && database.queries == 1);

  check(geolru_erase_tag(america, BYTES("prices"), &token));
  check(geolru_wait_applied(europe, token, 10000));
  show("one erase of a tag ends its entries everywhere",
       geolru_contains(europe, BYTES("price:tea")) == GEOLRU_MISS);

  database.is_down = true;
  const geolru_status status =
      geolru_get_or_load(europe, BYTES("price:tea"), read_price, &database, priced, &value);
  show("the caller gets the loader's error",
       status == GEOLRU_ERROR_CALLBACK && strcmp(geolru_error_message(), "the database is down") == 0);

  geolru_entry_options_free(priced);
  geolru_close(america);
  geolru_close(europe);
  return 0;
}
