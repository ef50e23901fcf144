// tests/compat/0.5/additions.cpp – uses the members and calls that version 0.5 added.
// The structs are initialised by position, so a new member compiles and passes only if it comes last.
#include <geolru/cache.hpp>
#include <geolru/config.hpp>
#include <geolru/testing.hpp>
#include <geolru/typed.hpp>

#include <algorithm>
#include <array>
#include <atomic>
#include <filesystem>

#include "../expect.hpp"

using namespace geolru;
using namespace std::chrono_literals;

namespace {

using Outcome = Decided::Outcome;
using Texts = std::vector<std::string>;

bool is(const std::optional<Value>& value, std::string_view text) { return value && value->view() == text; }
bool is_absent(const auto& checked) { return !checked.value && !checked.is_unreachable; }

void structs() {
  const Options o{
      1,      2,     3ms,           4ms,      nullptr,     "",   "",   "",    "",      "",
      {},     5ms,   6ms,           7ms,      {},          8ms,  {},   {},    {},      {},
      9,      10ms,  "file",        11ms,     12ms,        13ms, 0.5,  true,  nullptr, "snapshots",
      14ms,   false, Reach::region, true,     false,       15ms, 0.25, false, false,   16,
      "zone", 17,    18ms,          {"row:"}, {"session:"}};
  EXPECT(o.zone == "zone" && o.reserve_bytes == 17 && o.other_max_ttl == 18ms);
  EXPECT(o.database_keys == Texts{"row:"} && o.session_keys == Texts{"session:"});
  const Options defaults;
  EXPECT(defaults.zone.empty() && defaults.reserve_bytes == 64 << 20 && defaults.other_max_ttl == 0ms);
  EXPECT(defaults.database_keys.empty() && defaults.session_keys.empty());

  EXPECT(FetchOptions{Reach::region, false, true}.expects_confirmed);
  EXPECT(SetOptions{1ms, 2ms, 3ms, 4ms, 5ms, {}, false, Reach::region, false, 6ms, 0.5, true}.stays_limited);
  EXPECT(AtomicOptions{{}, 2ms, false, false, false, false, false, false, {}, false, true}.needs_member);
  EXPECT(EntryChange{EntryChange::Kind::set, "value", false, 3, std::nullopt, true}.keeps_tags);
  EXPECT(Checked{std::nullopt, true}.is_unreachable && TypedChecked<int>{7, true}.is_unreachable);
  const Member m{"", "", "", true, true, true, true, 1ms, 2ms, "", 3ms, 4, "", {}, {}, true, "zone"};
  EXPECT(m.zone == "zone");
  const Stats s{{}, "origin", 1, 2, 3, 4, 5, 6, 7ms, 8, 9, 10ms, true, 11, 12, 13, 14ms};
  EXPECT(s.cut_tolerance == 14ms);

  const Usage usage{{Usage::Kind{"kind", 1, 2, 0.5}}, {Usage::Key{"key", 3, 4}}};
  const Usage::Kind& kind = usage.kinds.at(0);
  EXPECT(kind.name == "kind" && kind.reads_per_second == 1 && kind.writes_per_second == 2 &&
         kind.hit_ratio == 0.5);
  const Usage::Key& key = usage.hot_keys.at(0);
  EXPECT(key.key == "key" && key.reads_per_second == 3 && key.writes_per_second == 4);
}

void configuration() {
  Options options;
  set_option(options, "zone", "a");
  set_option(options, "reserve_bytes", "2MiB");
  set_option(options, "other_max_ttl", "2d");
  set_option(options, "database_keys", "row:,page:");
  set_option(options, "session_keys", "session:");
  EXPECT(options.zone == "a" && options.reserve_bytes == 2 << 20 && options.other_max_ttl == 48h);
  EXPECT(options.database_keys == Texts{"row:", "page:"} && options.session_keys == Texts{"session:"});
}

/// After an erase, a row lives for at most `source_lag` + 3 s, and a session cannot be set for 10 s.
void lists_of_keys() {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{
      {.clock = clock, .source_lag = 2s, .database_keys = {"app:*"}, .session_keys = {"app:session:"}}};
  for (const char* key : {"app:row", "app:session:1", "other"}) {
    cache.erase(key);
    cache.set(key, "old", {.ttl = 1h});
  }
  EXPECT(!cache.contains("app:session:1") && cache.stats().session_sets_dropped == 1);
  clock->advance(4s);
  EXPECT(cache.contains("app:row"));
  clock->advance(2s);
  EXPECT(!cache.contains("app:row") && cache.contains("other"));
  clock->advance(6s);
  for (const char* key : {"app:row", "app:session:1"}) {
    cache.set(key, "new", {.ttl = 1h});
    EXPECT(cache.ttl(key) > 59min);
  }
}

void checked_fetches(Cache& writer, Cache& cache) {
  writer.set("key", "value");
  TypedCache<int>{writer, "typed:"}.set("key", 7);
  TypedCache<int> numbers{cache, "typed:"};
  const FetchOptions near{.reach = Reach::region, .expects_confirmed = true};
  EXPECT(is(cache.fetch_checked("key", 30s).value, "value") && numbers.fetch_checked("key", 30s).value == 7);
  EXPECT(is_absent(cache.fetch_checked("absent", 30s, near)));
  EXPECT(is_absent(numbers.fetch_checked("absent", 30s, near)));

  std::atomic<int> done = 0;
  cache.fetch_checked_async("key", 30s,
                            CheckedCallback{[&](Checked found) { done += is(found.value, "value"); }});
  cache.fetch_checked_async(
      "absent", 30s, [&](Checked found) { done += is_absent(found); }, near);
  numbers.fetch_checked_async(
      "key", 30s, [&](TypedChecked<int> found) { done += found.value == 7; }, near);
  const std::array<std::string_view, 2> keys{"key", "absent"};
  std::vector<bool> hits;
  const auto count = [&](std::vector<Checked> found) {
    done += is(found.at(0).value, "value") && is_absent(found.at(1));
  };
  cache.fetch_many_checked_async(keys, 30s, count, near, &hits);
  EXPECT(eventually([&] { return done == 4; }));
  EXPECT(hits.size() == 2 && !hits[1]);
}

void usage() {
  Cache cache;
  EXPECT(eventually([&] {
    cache.set("user:42", "Ada");
    return !cache.usage().hot_keys.empty();
  }));
  const Usage used = cache.usage();
  EXPECT(used.kinds.at(0).name == "user" && used.hot_keys.at(0).key == "user:42");
}

void ttls_and_tags() {
  Cache cache{{.max_ttl = 1h, .clock = std::make_shared<ManualClock>()}};
  cache.set("cut", "value", {.ttl = 2h, .tags = {"tag"}});
  EXPECT(cache.stats().ttls_cut == 1);
  cache.set("limited", "value", {.ttl = 1h, .stays_limited = true});
  EXPECT(cache.ttl("limited").value() < cache.ttl("cut").value());

  const EntryChange change{
      .kind = EntryChange::Kind::set, .value = "new", .keeps_ttl = false, .keeps_tags = true};
  EXPECT(cache.swap("cut", cache.fetch_entry("cut"), change).outcome == Outcome::written);
  cache.erase_tag("tag");
  EXPECT(!cache.contains("cut"));
}

void forgone_snapshot(const std::filesystem::path& folder) {
  for (const bool forgoes : {true, false}) {
    Cache cache{{.snapshot_dir = folder}};
    cache.set("key", "value");
    if (forgoes) cache.forgo_snapshot();
    cache.close();
    EXPECT(Cache{{.snapshot_dir = folder}}.contains("key") != forgoes);
  }
}

void zones_and_two_values_of_max_ttl() {
  Cache first{{.max_ttl = 1h, .listen = "127.0.0.1:0", .zone = "a", .other_max_ttl = 2h}};
  Cache second{{.max_ttl = 2h, .seeds = {first.members().front().address}, .zone = "b", .other_max_ttl = 1h}};
  first.set("key", "value");
  EXPECT(eventually([&] { return is(second.fetch("key"), "value"); }));
  EXPECT(eventually([&] { return std::ranges::count(second.members(), "a", &Member::zone) == 1; }));
  EXPECT(first.stats().cut_tolerance > 0ms);
}

void follower() {
  Cache member{{.listen = "127.0.0.1:0", .serve_followers = true}};
  Cache cache{{.seeds = {member.members().front().address}, .follow = true, .reserve_bytes = 2 << 20}};
  EXPECT(cache.wait_ready(30s));
  checked_fetches(member, cache);

  member.close();
  EXPECT(eventually([&] { return !cache.health().ready; }));
  EXPECT(cache.fetch_checked("key", 10ms).is_unreachable);
  EXPECT(TypedCache<int>{cache, "typed:"}.fetch_checked("key", 10ms).is_unreachable);
  const AtomicOptions options{.timeout = 10ms, .alone_if_unreachable = true, .needs_member = true};
  EXPECT(cache.add("lock", "mine", options).outcome == Outcome::unreachable);
  EXPECT(cache.stats().follower_writes_lost == 0);
}

}  // namespace

int main(int, char** arguments) {
  structs();
  configuration();
  lists_of_keys();
  Cache local;
  checked_fetches(local, local);
  usage();
  ttls_and_tags();
  forgone_snapshot(std::filesystem::path{arguments[0]}.replace_filename("snapshots"));
  zones_and_two_values_of_max_ttl();
  follower();
}
