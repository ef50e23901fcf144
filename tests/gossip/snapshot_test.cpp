// tests/gossip/snapshot_test.cpp – the encoding of snapshots, and the files that earlier releases wrote.
#include "gossip/snapshot/snapshot.hpp"
#include "crdt/store/store.hpp"

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <tuple>

#include "tests/support/catch.hpp"
#include "tests/support/paths.hpp"

using namespace geolru;
using namespace geolru::gossip;
using namespace std::chrono_literals;
using Catch::Matchers::ContainsSubstring;

namespace {

constexpr WallMs saved_at{Ms{1'700'000'000'000}};
constexpr Origin saver{7}, other_writer{9};

crdt::StoreOptions snapshot_store(std::size_t entries = 0, std::size_t bytes = std::size_t{16} << 20) {
  return {.capacity_bytes = bytes, .capacity_entries = entries, .hash_seed = crdt::cluster_seed("shop")};
}

SavedState state_of(crdt::Store& store) {
  const Hlc closed = store.clock().tick(saved_at);
  return {.identity = 42,
          .share = {.owners = 43, .up_to = Hlc::at(saved_at - 2s)},
          .closed = closed,
          .watermarks = {{saver, closed}, {other_writer, Hlc::at(saved_at - 1s)}},
          .down_since = saved_at,
          .witness_since = saved_at - 1h,
          .awaited = {other_writer},
          .included = {saver, Origin{5}},
          .last_down_since = saved_at};
}

std::string snapshot_of(crdt::Store& store, const SavedState& state) {
  std::string file;
  snapshot::write(store, "shop", state, saved_at, [&](std::string_view bytes) { file += bytes; });
  return file;
}

std::string snapshot_of(crdt::Store& store) { return snapshot_of(store, state_of(store)); }

std::string recorded_path(const std::string& name) {
  return tests::source_file("gossip/wire/recorded/snapshot_" + name + ".bin");
}

std::string recorded_snapshot(const std::string& name) {
  std::ifstream in{recorded_path(name), std::ios::binary};
  return {std::istreambuf_iterator<char>{in}, {}};
}

/// Returns the recorded snapshot of this name, which a release wrote from the same store and state as `today`.
/// GEOLRU_RECORD_SNAPSHOT=NAME records a new sample from `today`. Existing samples are never rewritten.
std::string sample(const std::string& name, const std::string& today) {
  if (const char* wanted = std::getenv("GEOLRU_RECORD_SNAPSHOT"); wanted != nullptr && wanted == name)
    std::ofstream{recorded_path(name), std::ios::binary} << today;
  return recorded_snapshot(name);
}

snapshot::Restored restore_from(std::string_view file, crdt::Store& store, WallMs now = saved_at + 1s,
                                const RestartOptions& restart = {}) {
  return snapshot::read(store, "shop", restart, now, [&](char* to, std::size_t size) {
    const std::size_t copied = file.copy(to, size);
    file.remove_prefix(copied);
    return copied;
  });
}

std::string served_by(crdt::Store& store, std::string_view key, WallMs now = saved_at + 1s) {
  const crdt::BlockRef block = store.get(key, now);
  return block ? std::string{block->value()} : "-";
}

crdt::EntryOptions tagged_with(crdt::Store& store, std::string_view tag) {
  crdt::EntryOptions options;
  options.tags.add(store.tag(tag));
  return options;
}

/// Writes one record of every kind that a snapshot can hold.
void write_every_kind(crdt::Store& store) {
  const WallMs then = saved_at - 10s;
  store.set("cleared", "v", 1h, then - 10s);
  store.clear(then - 10s);
  store.set("plain", "value", 1h, then);
  store.set(std::string{"bin\0ary", 7}, std::string{"\0\xff", 2}, 1h, then);
  store.set("empty", "", 1h, then);
  store.set("expires", "soon", 15s, then);
  store.set("expired", "v", 1s, then);
  store.set("erased", "v", 1h, then);
  store.erase("erased", then);
  store.set("tagged", "kept", 1h, then, tagged_with(store, "live"));
  store.set("tag erased", "v", 1h, then, tagged_with(store, "dead"));
  store.erase_tag(store.tag("dead"), then);
  store.finish_load(store.begin_load("loaded", then), "loaded", "row", 1min, then,
                    {.refresh_after = 30s, .stale_for = 5min});
  store.finish_load(store.begin_load("absent", then), "absent", "", 1min, then, {.is_absent = true});
  const Hlc stamp = Hlc::at(then + 1s);
  store.apply({.meta = {store.hash("remote"), {stamp, other_writer}, stamp, 3'600'000},
               .has_value = true,
               .key = "remote",
               .value = "theirs"},
              *store.clock().admit(stamp, saved_at), {}, saved_at);
  store.adopt_gc_horizons({{other_writer, Hlc::at(then - 1min)}});
}

void check_every_record(crdt::Store& store) {
  CHECK(store.gc_horizons() == Stamps{{other_writer, Hlc::at(saved_at - 70s)}});
  CHECK(store.check().empty());

  const std::map<std::string, std::string> served{
      {"plain", "value"},  {std::string{"bin\0ary", 7}, std::string{"\0\xff", 2}},
      {"empty", ""},       {"expires", "soon"},
      {"tagged", "kept"},  {"loaded", "row"},
      {"remote", "theirs"}};
  for (const auto& [key, value] : served) CHECK(served_by(store, key) == value);
  using State = crdt::Explanation::State;
  const WallMs now = saved_at + 1s;
  CHECK(store.explain("cleared", now).state == State::cleared);
  CHECK(store.explain("expired", now).state == State::expired);
  CHECK(store.explain("erased", now).state == State::erased);
  CHECK(store.explain("absent", now).state == State::known_absent);
  CHECK(served_by(store, "tag erased") == "-");
  CHECK(store.explain("remote", now).meta.stamp.origin == other_writer);
  CHECK(store.ttl("plain", now) == 1h - 11s);
  CHECK(store.get("loaded", now)->refresh_at() == saved_at + 20s);
  store.erase_tag(store.tag("live"), now);
  CHECK(served_by(store, "tagged") == "-");

  const WallMs later = saved_at + 2min;
  CHECK(served_by(store, "expires", later) == "-");
  CHECK(served_by(store, "loaded", later) == "-");
  CHECK(store.get_held("loaded", later));  // Still there for stale_if_error.
}

void check_every_kind(crdt::Store& store, const snapshot::Restored& restored) {
  CHECK(restored.state.identity == 42);
  CHECK(restored.state.share == HeldShare{.owners = 43, .up_to = Hlc::at(saved_at - 2s)});
  CHECK(restored.state.closed.ms() == saved_at);
  CHECK(restored.state.watermarks ==
        Stamps{{saver, restored.state.closed}, {other_writer, Hlc::at(saved_at - 1s)}});
  CHECK(restored.state.down_since == saved_at);
  CHECK(restored.state.was_confirmed);
  CHECK(restored.state.doubted_up_to.is_zero());
  CHECK(restored.state.last_down_since == saved_at);
  CHECK(restored.state.witness_since == saved_at - 1h);
  CHECK(restored.state.awaited == std::vector{other_writer});
  CHECK(restored.state.included == std::vector{saver, Origin{5}});
  CHECK_FALSE(restored.state.has_outrun_peer);
  check_every_record(store);
}

/// Returns whether an old value with this tag, which arrives from a peer after the restart, is served.
bool serves_late_arrival(crdt::Store& store, std::string_view tag) {
  crdt::Store peer{snapshot_store(), other_writer};
  peer.set("late", "v", 1h, saved_at - 15s, tagged_with(peer, tag));
  const crdt::Outgoing sent = *peer.peek(peer.hash("late"));
  crdt::Incoming record{.meta = sent.meta, .has_value = true, .key = "late", .value = "v"};
  record.attributes = sent.block->attributes().bytes();
  store.apply(record, *store.clock().admit(sent.meta.stamp.hlc, saved_at), {}, saved_at);
  return served_by(store, "late") == "v";
}

}  // namespace

TEST_CASE("snapshot: every kind of record and the engine's state come back", "[snapshot]") {
  crdt::Store before{snapshot_store(), saver}, after{snapshot_store(), Origin{8}};
  write_every_kind(before);
  const std::string file = snapshot_of(before);
  // A new version of the format adds its fixture this way. Existing fixtures are never rewritten.
  if (const char* path = std::getenv("GEOLRU_WRITE_SNAPSHOT")) std::ofstream{path, std::ios::binary} << file;
  check_every_kind(after, restore_from(file, after));
}

TEST_CASE("snapshot: the file that each version wrote still loads", "[snapshot]") {
  const std::uint32_t version = GENERATE(1U, 2U, snapshot::format_version);
  crdt::Store store{snapshot_store(), Origin{8}};
  check_every_kind(store, restore_from(recorded_snapshot(std::to_string(version)), store));
}

TEST_CASE("snapshot: a counter comes back with its lineage, and merges with a concurrent one", "[snapshot]") {
  crdt::Store before{snapshot_store(), saver}, after{snapshot_store(), Origin{8}},
      peer{snapshot_store(), Origin{9}};
  const crdt::Operation add{
      .key = "visits", .action = crdt::Operation::Action::increment, .amount = 2, .ttl = 1h};
  for (crdt::Store* const store : {&before, &before, &peer})
    REQUIRE(store->execute(add, {}, saved_at - 1s).outcome == crdt::Outcome::written);
  const std::string today = snapshot_of(before);
  static_cast<void>(restore_from(GENERATE(true, false) ? sample("3_counter", today) : today, after));
  const crdt::Outgoing sent = peer.show(peer.hash("visits")).value();
  after.apply(crdt::as_incoming(sent.meta, sent.block.get()),
              after.clock().admit(sent.meta.stamp.hlc, saved_at).value(), {.may_repeat = true},
              saved_at + 1s);
  CHECK(served_by(after, "visits") == "6");
}

TEST_CASE("snapshot: a flush that release 0.7 wrote still applies, with the true GC horizon", "[snapshot]") {
  const int version = GENERATE(1, 2);
  const bool is_recorded = GENERATE(true, false);
  CAPTURE(version, is_recorded);
  // In one of the samples, the writer of the flush has forgotten nothing.
  const Stamps gc_horizons = version == 1 ? Stamps{} : Stamps{{saver, Hlc::at(saved_at - 9s)}};
  crdt::Store before{snapshot_store(), saver}, after{snapshot_store(), Origin{8}};
  before.adopt_gc_horizons(gc_horizons);
  before.set("page", "flushed", 1h, saved_at - 3s);
  before.set("session", "kept", 1h, saved_at - 3s, tagged_with(before, "geolru:db2"));
  before.erase_tag(crdt::database_zero, saved_at - 2s);
  before.set("later", "new", 1h, saved_at - 1s, {.is_hash = version == 2});
  SavedState state = state_of(before);
  state.knew_old_node = true;  // The older formats imply it.
  const std::string today = snapshot_of(before, state);
  const std::string file = is_recorded ? sample(std::to_string(version) + "_flush", today) : today;

  REQUIRE(int{file.at(snapshot::magic.size())} == (is_recorded ? version : 3));
  const snapshot::Restored restored = restore_from(file, after);
  CHECK(restored.state == state);
  CHECK(restored.values_saved == 2);
  CHECK(after.check().empty());
  CHECK(after.gc_horizons() == gc_horizons);
  CHECK(after.flushed_at() == before.flushed_at());
  CHECK(served_by(after, "page") == "-");
  CHECK(served_by(after, "session") == "kept");
  CHECK(served_by(after, "later") == "new");
  const std::string tag = GENERATE("in database 0", "geolru:db2");
  CHECK(serves_late_arrival(after, tag) == (tag == "geolru:db2"));
}

TEST_CASE("snapshot: either flag of release 0.7 for an outrun peer rules a late start out", "[snapshot]") {
  const std::string name = GENERATE("1_outrun", "2_outrun", "2_outrun_unconfirmed");
  const bool is_recorded = GENERATE(true, false);
  CAPTURE(name, is_recorded);
  crdt::Store before{snapshot_store(), saver}, after{snapshot_store(), Origin{8}};
  write_every_kind(before);
  if (name == "2_outrun") before.set("fields", "v", 1h, saved_at, {.is_hash = true});
  SavedState state = state_of(before);
  state.has_outrun_peer = state.knew_old_node = true;
  state.holds_all = name == "2_outrun";  // This flag and `was_confirmed` share a byte with the other.
  state.was_confirmed = name != "2_outrun_unconfirmed";
  if (!state.was_confirmed) state.doubted_up_to = state.closed;
  const std::string today = snapshot_of(before, state);
  const std::string file = is_recorded ? sample(name, today) : today;

  REQUIRE(int{file.at(snapshot::magic.size())} == (is_recorded ? name.front() - '0' : 3));
  CHECK(restore_from(file, after).state == state);
  CHECK(served_by(after, "fields") == (name == "2_outrun" ? "v" : "-"));
  check_every_record(after);

  crdt::StoreOptions keeping = snapshot_store();
  keeping.key_rules.add("plain", crdt::KeyRule::none);
  crdt::Store late{keeping, Origin{8}};
  CHECK_THROWS_WITH(restore_from(file, late, saved_at + 11min), ContainsSubstring("outlasted the reserve"));
  CHECK(restore_from(recorded_snapshot("2"), late, saved_at + 11min).is_late);  // That sample has no flag.
}

TEST_CASE("snapshot: every state of a node comes back", "[snapshot]") {
  crdt::Store before{snapshot_store(), saver}, after{snapshot_store(), Origin{8}};
  write_every_kind(before);
  const std::string kind = GENERATE("usual", "hash", "doubted", "continued");
  INFO(kind);
  if (kind == "hash") before.set("fields", "v", 1h, saved_at, {.is_hash = true});
  SavedState state = state_of(before);
  if (kind == "doubted" || kind == "continued") {
    state.was_confirmed = false;
    state.down_since = saved_at - 20s;
    state.doubted_up_to = Hlc::at(state.down_since);
    state.continues_downtime = kind == "continued";
  }
  std::string file;
  snapshot::write(before, "shop", state, saved_at, [&](std::string_view bytes) { file += bytes; });
  CHECK(restore_from(file, after).state == state);
}

TEST_CASE("snapshot: an erased tag still hides older entries that arrive after the restart", "[snapshot]") {
  const std::string tag = GENERATE("dead", "live");
  crdt::Store before{snapshot_store(), saver}, after{snapshot_store(), Origin{8}};
  write_every_kind(before);
  static_cast<void>(restore_from(snapshot_of(before), after));
  CHECK(serves_late_arrival(after, tag) == (tag == "live"));
}

TEST_CASE("snapshot: no truncated or altered file loads, and the store stays empty", "[snapshot]") {
  crdt::Store before{snapshot_store(), saver}, after{snapshot_store(0, 1 << 20), Origin{8}};
  write_every_kind(before);
  const std::string file = snapshot_of(before);
  for (std::size_t at = 0; at < file.size(); ++at) {
    INFO("byte " << at);
    REQUIRE_THROWS_WITH(restore_from(file.substr(0, at), after), ContainsSubstring("truncated"));
    std::string altered = file;
    altered[at] ^= 1;
    REQUIRE_THROWS_AS(restore_from(altered, after), snapshot::UnusableFileError);
    REQUIRE_FALSE(after.peek(after.hash("plain")));
  }
  CHECK_THROWS_WITH(restore_from(file + '\0', after), ContainsSubstring("bytes follow"));
  check_every_kind(after, restore_from(file, after));
}

TEST_CASE("snapshot: one that does not suit the cache is refused with the reason", "[snapshot]") {
  crdt::Store before{snapshot_store(), saver};
  const std::string file = snapshot_of(before);
  const auto refusal = [&](void (*change)(crdt::StoreOptions&), WallMs now) {
    crdt::StoreOptions options = snapshot_store();
    change(options);
    crdt::Store store{options, Origin{8}};
    static_cast<void>(restore_from(file, store, now));
  };
  const auto same = [](crdt::StoreOptions&) {};
  CHECK_NOTHROW(refusal(same, saved_at + 10min));
  CHECK_THROWS_WITH(refusal(same, saved_at + 10min + 1ms), ContainsSubstring("too old"));
  CHECK_NOTHROW(refusal(same, saved_at - 400ms));
  CHECK_THROWS_WITH(refusal(same, saved_at - 600ms), ContainsSubstring("from the future"));
  CHECK_THROWS_WITH(refusal([](auto& o) { o.max_drift = 1s; }, saved_at), ContainsSubstring("max_drift"));
  CHECK_THROWS_WITH(refusal([](auto& o) { o.replicated = false; }, saved_at), ContainsSubstring("is local"));
}

TEST_CASE("snapshot: a lower max_ttl shortens none of its entries", "[snapshot]") {
  crdt::StoreOptions uncapped = snapshot_store(), capped = snapshot_store();
  uncapped.max_ttl = crdt::no_expiry;
  capped.max_ttl = 1h;
  crdt::Store store{uncapped, saver}, restored{capped, Origin{8}};
  store.set("k", "v", crdt::no_expiry, saved_at);
  static_cast<void>(restore_from(snapshot_of(store), restored));
  CHECK(restored.peek(restored.hash("k"))->meta.lifetime() == crdt::no_expiry);
}

TEST_CASE("snapshot: a local cache restores a far entry of any age", "[snapshot]") {
  crdt::StoreOptions local = snapshot_store();
  local.replicated = false;
  local.max_ttl = crdt::no_expiry;
  crdt::Store store{local, saver}, restored{local, Origin{8}};
  store.set("k", "v", std::chrono::days{400}, saved_at - std::chrono::days{300});
  const WallMs expires = store.peek(store.hash("k"))->meta.expires();
  static_cast<void>(restore_from(snapshot_of(store), restored));
  CHECK(restored.ttl("k", saved_at + 1s) == expires - saved_at - 1s);
}

TEST_CASE("snapshot: a write after the restart wins, even if the clock is behind", "[snapshot]") {
  crdt::Store before{snapshot_store(), saver}, after{snapshot_store(), Origin{1}};
  const snapshot::Restored restored = restore_from(snapshot_of(before), after, saved_at - 400ms);
  CHECK(after.set("key", "v", 1h, saved_at - 400ms).stamp.hlc > restored.state.closed);
}

TEST_CASE("snapshot: the order of use survives, and a smaller cache loads the most recent part",
          "[snapshot]") {
  static constexpr int keys = 4'000, hot = 300;
  const std::string value(1'000, 'v');
  crdt::Store before{snapshot_store(), saver};
  for (int i = 0; i < keys; ++i) before.set(std::to_string(i), value, 1h, saved_at - 1min);
  for (int i = 0; i < hot; ++i) REQUIRE(served_by(before, std::to_string(i), saved_at) == value);

  const auto [entries, bytes, added] = GENERATE(table<std::size_t, std::size_t, int>(
      {{1'000, 16 << 20, 0}, {0, 1 << 20, 0}, {keys, 16 << 20, keys / 2}}));
  crdt::Store after{snapshot_store(entries, bytes), Origin{8}};
  CHECK(restore_from(snapshot_of(before), after).values_saved == keys);
  CHECK(after.stats().live >= 700);
  for (int i = 0; i < added; ++i) after.set("new" + std::to_string(i), "v", 1h, saved_at + 1s);
  const auto held = [&](int from) {
    int count = 0;
    for (int i = from; i < from + hot; ++i) count += after.ttl(std::to_string(i), saved_at) ? 1 : 0;
    return count;
  };
  CHECK(held(0) >= hot * 98 / 100);
  CHECK(held(keys - hot) >= hot * 9 / 10);
  CHECK(held(hot) <= hot / 4);
  CHECK(after.peek(after.hash(std::to_string(hot))));  // A skipped value leaves its version.
}

struct FullMember {
  /// Fills `before` beyond its capacity, and restores its snapshot into `after`.
  void restart_after(int writes) {
    for (int i = 0; i < writes; ++i)
      before.set(std::to_string(i), std::string(16 + i * 37 % 1'000, 'v'), 1h, saved_at - 1min);
    restore_from(snapshot_of(before), after);
  }

  crdt::Store before{snapshot_store(0, 1 << 20), saver}, after{snapshot_store(0, 1 << 20), Origin{8}};
  const RestartOptions restart{};
};

// Seed 741719707. The tables of a restored store can be larger than those of the store that saved.
TEST_CASE_METHOD(
    FullMember,
    "snapshot: a full member gets all its values back, and then evicts its neighbours' keys first",
    "[snapshot]") {
  const int writes = GENERATE(range(3'500, 7'500, 500));  // The restored tables are larger at these sizes.
  CAPTURE(writes);
  restart_after(writes);
  for (int i = 0; i < 10; ++i) after.sweep(1'000, saved_at + restart.max_age);
  CHECK(after.stats().live == before.stats().live);

  const auto owners = std::make_shared<const crdt::Owners>(
      std::vector<crdt::Owners::Member>{{Origin{8}}, {other_writer}}, Origin{8}, 1);
  after.share_keys(owners);
  for (int i = 0; i < 10; ++i) after.sweep(1'000, saved_at + restart.max_age + 1s);
  CHECK(after.stats().live < before.stats().live);
  int owned_and_lost = 0;
  before.for_each([&](const crdt::Outgoing& held) {
    if (held.block && owners->owns(held.meta.hash) && !after.ttl(held.block->key(), saved_at))
      ++owned_and_lost;
  });
  CHECK(owned_and_lost == 0);
  CHECK(after.check().empty());
}

TEST_CASE_METHOD(FullMember,
                 "snapshot: a restored member gives up its excess once a large write needs the overdraft",
                 "[snapshot]") {
  const int writes = GENERATE(range(4'000, 8'000, 500));
  CAPTURE(writes);
  restart_after(writes);
  after.set("large", std::string(100'000, 'v'), 1h, saved_at + restart.max_age);
  for (int i = 0; i < 10; ++i) after.sweep(1'000, saved_at + restart.max_age);
  const std::size_t live = after.stats().live;

  for (int i = 0; i < 10; ++i) after.sweep(1'000, saved_at + restart.max_age + 1s);
  CHECK(after.stats().live == live);
  CHECK(after.check().empty());
}

TEST_CASE("snapshot: a hand-over after a restart tells large values in use from cold ones", "[snapshot]") {
  crdt::Store before{snapshot_store(0, 32 << 20), saver}, after{snapshot_store(0, 32 << 20), Origin{8}};
  for (int i = 0; i < 100; ++i) before.set(std::to_string(i), std::string(300'000, 'v'), 1h, saved_at);
  for (int i = 0; i < 10; ++i) REQUIRE(before.get(std::to_string(i), saved_at));
  restore_from(snapshot_of(before), after);
  crdt::UseOrder order;
  std::vector<crdt::Walked> values;
  for (bool is_done = false; !is_done;) is_done = after.walk_by_use(order, 100, saved_at, values);
  REQUIRE(values.size() == 100);
  for (const crdt::Walked& value : values) CHECK_FALSE((value.is_cold && value.block->key().size() == 1));
  CHECK(std::ranges::count_if(values, &crdt::Walked::is_cold) >= 40);
}

TEST_CASE("snapshot: a smaller cache loads all kept values, although they are the oldest", "[snapshot]") {
  crdt::Store before{snapshot_store(), saver};
  for (int i = 0; i < 4'000; ++i)
    before.set((i < 400 ? "kept" : "page") + std::to_string(i), "v", 1h, saved_at - 1min);
  crdt::StoreOptions smaller = snapshot_store(1'000);
  smaller.key_rules.add("kept", crdt::KeyRule::none);
  crdt::Store after{smaller, Origin{8}};
  restore_from(snapshot_of(before), after);
  CHECK(after.kept_percent() == 80);
  CHECK(after.stats().live > 950);
  CHECK(after.check().empty());
}

TEST_CASE("snapshot: beyond the default age, it yields only the kept values that are no rows", "[snapshot]") {
  crdt::Store before{snapshot_store(), saver};
  for (const char* key : {"kept", "kept row", "page"}) before.set(key, "v", 10h, saved_at);
  const std::string file = snapshot_of(before);
  crdt::StoreOptions options = snapshot_store();
  options.key_rules.add("kept", crdt::KeyRule::none);
  options.key_rules.add("kept row", crdt::KeyRule::database);
  crdt::Store after{options, Origin{8}}, refusing{options, Origin{8}};
  const WallMs last = saved_at + options.max_ttl / 16;
  CHECK(restore_from(file, after, last).is_late);
  CHECK(served_by(after, "kept", last) == "v");
  CHECK(after.stats().live == 1);
  CHECK(after.peek(after.hash("page")));
  CHECK_THROWS_WITH(restore_from(file, refusing, last + 1ms), ContainsSubstring("too old"));
  CHECK_THROWS_WITH(restore_from(file, refusing, last, {.max_age = 11min}), ContainsSubstring("too old"));
  CHECK_THROWS_WITH(restore_from(file, refusing, last, {.serves_unconfirmed = true}),
                    ContainsSubstring("too old"));
}

TEST_CASE("snapshot: without a list, it outlasts the default age only if it has a session of Django",
          "[snapshot]") {
  const std::string session = ":1:django.contrib.sessions.cache" + std::string(32, 'a');
  crdt::StoreOptions options = snapshot_store();
  options.key_rules.keeps_sessions = true;
  crdt::Store before{options, saver}, after{options, Origin{8}}, refusing{options, Origin{8}};
  const WallMs last = saved_at + options.max_ttl / 16;
  before.set("page", "v", 10h, saved_at);
  CHECK_THROWS_WITH(restore_from(snapshot_of(before), refusing, last), ContainsSubstring("too old"));
  before.set(session, "v", 10h, saved_at);
  CHECK(restore_from(snapshot_of(before), after, last).is_late);
  CHECK(served_by(after, session, last) == "v");
  CHECK(after.stats().live == 1);
}

TEST_CASE("snapshot: it is written in small pieces, whatever its size", "[snapshot]") {
  crdt::Store before{snapshot_store(0, 64 << 20), saver}, after{snapshot_store(0, 64 << 20), Origin{8}};
  for (int i = 0; i < 2'000; ++i) before.set(std::to_string(i), std::string(1'000, 'v'), 1h, saved_at);
  std::size_t largest = 0;
  snapshot::write(before, "shop", state_of(before), saved_at,
                  [&](std::string_view bytes) { largest = std::max(largest, bytes.size()); });
  CHECK(largest < 130 * 1024);
  const std::string key(limits::key_bytes_max, 'k'), value(limits::value_bytes_max, 'v');
  before.set(key, value, 1h, saved_at);
  CHECK(restore_from(snapshot_of(before), after).values_saved == 2'001);
  CHECK((served_by(after, key) == value));
}

TEST_CASE("snapshot: the stubs that were in the reserve return to it", "[snapshot]") {
  crdt::StoreOptions options = snapshot_store();
  options.stub_slots = 64;
  options.reserve_bytes = 1 << 20;
  options.replicated = true;
  crdt::Store store{options, saver};
  store.keep_unacknowledged(std::make_shared<Stamps>());
  for (int i = 0; i < 2'000; ++i) store.erase(std::to_string(i), saved_at - 1min + Ms{20 * i});
  REQUIRE(store.gc_horizons().empty());
  crdt::Store restored{options, Origin{8}};
  restore_from(snapshot_of(store), restored);
  CHECK(restored.gc_horizons().empty());
}

TEST_CASE("snapshot: its marks and kept horizons hold only under the same lists of keys", "[snapshot]") {
  crdt::StoreOptions options = snapshot_store();
  options.key_rules.add("session", crdt::KeyRule::none);
  crdt::Store before{options, saver};
  const Stamps gc{{other_writer, Hlc::at(saved_at - 1min)}}, kept{{other_writer, Hlc::at(saved_at - 2min)}};
  before.adopt_gc_horizons(gc, kept);
  for (const char* key : {"session", "page"}) before.erase(key, saved_at - 1s);
  const bool are_alike = GENERATE(true, false);
  if (!are_alike) options.key_rules.add("page", crdt::KeyRule::none);
  crdt::Store after{options, Origin{8}};
  restore_from(snapshot_of(before), after);
  CHECK(after.gc_horizons() == gc);
  CHECK(after.kept_horizons() == (are_alike ? kept : gc));
  CHECK_FALSE(after.peek(after.hash("session")).value().meta.is_ordinary);
  CHECK(after.peek(after.hash("page")).value().meta.is_ordinary == are_alike);
}

TEST_CASE("snapshot: the GC horizons of an earlier format may hide any write", "[snapshot]") {
  crdt::Store store{snapshot_store(), Origin{8}};
  restore_from(recorded_snapshot("2"), store);
  CHECK(store.kept_horizons() == Stamps{{other_writer, Hlc::at(saved_at - 70s)}});
  CHECK_FALSE(store.peek(store.hash("erased")).value().meta.is_ordinary);
}

TEST_CASE("flush: a snapshot keeps it, and restores the true GC horizons", "[snapshot]") {
  crdt::Store store{snapshot_store(), saver}, restored{snapshot_store(), Origin{8}};
  if (GENERATE(false, true)) store.adopt_gc_horizons({{saver, Hlc::at(saved_at - 9s)}});
  store.set("page", "v", 1h, saved_at - 2s);
  store.set("session", "v", 1h, saved_at - 2s, tagged_with(store, "geolru:db2"));
  store.erase_tag(crdt::database_zero, saved_at - 1s);
  CHECK(restore_from(snapshot_of(store), restored).values_saved == 1);
  CHECK(served_by(restored, "session") == "v");
  CHECK(restored.flushed_at() == store.flushed_at());
  CHECK(restored.gc_horizons() == store.gc_horizons());
}
