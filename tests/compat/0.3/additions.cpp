// tests/compat/0.3/additions.cpp – uses the structs, enumerators and calls that version 0.3 added.
// The structs are initialised by position, so a new member compiles and passes only if it comes last.
#include <geolru/cache.hpp>
#include <geolru/config.hpp>
#include <geolru/metrics.hpp>
#include <geolru/typed.hpp>

#include <atomic>
#include <map>
#include <type_traits>

#include "../expect.hpp"

using namespace geolru;
using namespace std::chrono_literals;

namespace {

using Strings = std::vector<std::string>;
using Held = std::optional<std::string_view>;
using Outcome = Decided::Outcome;

/// Returns whether the enumerators have the numbers 0, 1, 2 and so on.
template <typename... Enum>
constexpr bool are_numbered(Enum... each) {
  int next = 0;
  return ((static_cast<int>(each) == next++) && ...);
}

static_assert(are_numbered(Outcome::written, Outcome::declined, Outcome::unreachable, Outcome::unknown));
static_assert(are_numbered(Reach::automatic, Reach::region, Reach::everywhere));
static_assert(are_numbered(RefreshMode::background, RefreshMode::in_call, RefreshMode::now));
static_assert(are_numbered(KeyPresence::held, KeyPresence::elsewhere, KeyPresence::absent,
                           KeyPresence::unknown));
static_assert(are_numbered(EntryChange::Kind::keep, EntryChange::Kind::expire, EntryChange::Kind::amend,
                           EntryChange::Kind::set, EntryChange::Kind::erase));
static_assert(are_numbered(LoadReport::Outcome::hit, LoadReport::Outcome::refresh_due,
                           LoadReport::Outcome::loaded, LoadReport::Outcome::stale,
                           LoadReport::Outcome::absent, LoadReport::Outcome::timed_out,
                           LoadReport::Outcome::failed, LoadReport::Outcome::abandoned));

bool is(const std::optional<Value>& value, std::string_view text) { return value && value->view() == text; }

void structs() {
  const Options o{1,    2,     3ms,           4ms,  nullptr, "",   "",  "",   "",      "",
                  {},   5ms,   6ms,           7ms,  {},      8ms,  {},  {},   {},      {},
                  9,    10ms,  "file",        11ms, 12ms,    13ms, 0.5, true, nullptr, "snapshots",
                  14ms, false, Reach::region, true, false};
  EXPECT(!o.serve_unconfirmed_snapshot && o.reach == Reach::region && o.confirm_writes && !o.compress);
  const Options defaults;
  EXPECT(defaults.reach == Reach::automatic && !defaults.confirm_writes && !defaults.compress);
  const SetOptions s{1ms, 2ms, 3ms, 4ms, 5ms, {"tag"}, false, Reach::everywhere, true};
  EXPECT(!s.keep_ttl && s.reach == Reach::everywhere && s.is_hash);
  const FetchOptions fetch{Reach::region, true};
  EXPECT(fetch.reach == Reach::region && fetch.rewrites);
  const TouchOptions touch{0.5, true};
  EXPECT(touch.slack == 0.5 && touch.renews && TouchOptions{}.slack == 1.0 / 16);

  // Each flag is true once, which tells their positions apart.
  for (int i = 0; i < 5; ++i) {
    const AtomicOptions a{{1ms}, 2ms, i == 0, i == 1, i == 2, i == 3, i == 4, true};
    EXPECT(a.set.ttl == 1ms && a.timeout == 2ms && a.alone_if_unreachable == (i == 0));
    EXPECT(a.renews == (i == 1) && a.renews_fully == (i == 2) && a.alone == (i == 3));
    EXPECT(a.has_fetched == (i == 4) && a.confirm == true);
  }
  const Decided decided{Outcome::written, std::nullopt, WriteToken{}, nullptr};
  EXPECT(decided && !decided.value && decided.token == WriteToken{} && !decided.error && !Decided{});
  const TypedDecided<int> typed{Outcome::declined, 7, WriteToken{}, nullptr};
  EXPECT(!typed && typed.value == 7 && typed.token == WriteToken{} && !typed.error);
  const EntryChange change{EntryChange::Kind::set, "value", false, 3};
  EXPECT(change.value == "value" && !change.keeps_ttl && change.turn == 3);
  const Swapped swapped{Outcome::unknown, FetchedEntry{{}, 1ms, {}, {}, {2}, nullptr, true}, {}, 4};
  EXPECT(swapped.entry->ttl == 1ms && swapped.entry->tags[0] == 2 && swapped.entry->is_hash);
  EXPECT(swapped.turn == 4);
  const LoadReport report{LoadReport::Outcome::stale, std::nullopt, nullptr};
  EXPECT(report.outcome == LoadReport::Outcome::stale && !report.value && !report.error);
  EXPECT(Health{true, false, {}, false, true}.joining && Found{"key", 1ms, 2, true}.is_hash);
}

void loaded_in_every_form() {
  static_assert(std::is_aggregate_v<Loaded> && std::is_aggregate_v<TypedLoaded<int>>);
  const auto has = [](const Loaded& loaded, std::string_view value, bool has_ttl, bool store) {
    return loaded.value == value && loaded.options.ttl.has_value() == has_ttl && loaded.store == store;
  };
  const std::string text = "v";
  const SetOptions options{.ttl = 1h};
  Loaded assigned;
  EXPECT(has(assigned, "", false, true) && has({}, "", false, true) && has(Loaded(), "", false, true));
  EXPECT(has({"v"}, "v", false, true) && has({text}, "v", false, true) && has(Loaded{"v"}, "v", false, true));
  EXPECT(has({"v", options}, "v", true, true) && has({"v", {1h}}, "v", true, true));
  EXPECT(has({"v", {.ttl = 1h}, false}, "v", true, false) && has({"v", {}, false}, "v", false, false));
  EXPECT(has({{"value", 1}, options}, "v", true, true) && has({std::string(1, 'v')}, "v", false, true));
  EXPECT(has({.value = "v"}, "v", false, true) && has({.store = false}, "", false, false));
  EXPECT(has({.options = options}, "", true, true) && has({.value = "v", .store = false}, "v", false, false));
  EXPECT(has({.value = "v", .options = {.ttl = 1h}, .store = false}, "v", true, false));
  EXPECT(has({.value{"v"}, .options{.ttl = 1h}}, "v", true, true));
#ifdef __cpp_aggregate_paren_init
  EXPECT(has(Loaded("v"), "v", false, true) && has(Loaded(text, options, false), "v", true, false));
  EXPECT(has(*std::make_optional<Loaded>(text, options), "v", true, true));
#endif
  assigned.value = text;
  assigned.options.ttl = 1h;
  assigned.store = false;
  std::string& value = assigned.value;
  value += "w";
  EXPECT(has(Loaded{assigned}, "vw", true, false));
  assigned = {"x"};
  EXPECT(has(assigned, "x", false, true));

  Cache cache{Options{}};
  EXPECT(is(cache.get_or_load("kept", [] { return Loaded{"v", {.tags = {"red"}}}; }), "v"));
  EXPECT(is(cache.get_or_load("passed", []() -> Loaded { return {.value = "v", .store = false}; }), "v"));
  EXPECT(is(cache.get_or_load("optional",
                              []() -> std::optional<Loaded> {
                                return {{"v", {}, false}};
                              }),
            "v"));
  const auto many = cache.get_or_load_many({"a", "b"}, [](std::span<const std::string_view>) {
    return std::map<std::string, Loaded>{{"a", {"1"}}, {"b", {"2", {}, false}}};
  });
  EXPECT(is(many[0], "1") && is(many[1], "2") && cache.contains("a") && !cache.contains("b"));
  EXPECT(cache.contains("kept") && !cache.contains("passed") && !cache.contains("optional"));
}

void load_reports() {
  std::atomic<int> done{0};
  Cache cache{Options{}};
  const auto load = [&](const char* key, AsyncLoader loader, RefreshMode mode, LoadReport::Outcome wanted) {
    const int before = done;
    const auto check = [&done, wanted](LoadReport report) {
      EXPECT(report.outcome == wanted);
      ++done;
    };
    cache.get_or_load_async(key, std::move(loader), check, {}, mode);
    EXPECT(eventually([&] { return done > before; }));
  };
  const auto answer = [](std::string_view, LoadPromise promise) { promise.set_value(Loaded{"v"}); };
  const auto abandon = [](std::string_view, LoadPromise promise) {
    promise.note_caller_left();
    promise.abandon();
  };
  load("a", answer, RefreshMode::background, LoadReport::Outcome::loaded);
  load("a", answer, RefreshMode::in_call, LoadReport::Outcome::hit);
  load("a", answer, RefreshMode::now, LoadReport::Outcome::loaded);
  load("b", abandon, RefreshMode::background, LoadReport::Outcome::abandoned);
}

void entries() {
  std::atomic<int> done{0};
  Cache cache{Options{.reach = Reach::region}};
  cache.set("a", "1", {.ttl = 1h, .tags = {"red"}});
  const FetchOptions far{.reach = Reach::everywhere};
  EXPECT(is(cache.fetch("a", far), "1") && is(cache.fetch_many({"a", "b"}, far)[0], "1"));
  const FetchedEntry entry = cache.fetch_entry("a", far).value();
  EXPECT(entry.value.view() == "1" && entry.ttl > 30min && entry.expires > entry.written && !entry.is_hash);
  EXPECT(entry.tags == std::vector{cache.tag_hash("red")} && cache.is_current(entry) && cache.reuse(entry));
  EXPECT(cache.peek("a") && !cache.peek("b") && cache.presence("a") == KeyPresence::held);
  EXPECT(cache.presence("b") == KeyPresence::absent && !cache.predates_erase("a", "blue"));

  const EntryRequest requests[] = {{"a", far}, {"b"}};
  cache.fetch_entries_async(
      requests, [&](std::vector<std::optional<FetchedEntry>> found) { done += found[0] && !found[1]; });
  cache.fetch_async(
      "a", [&](std::optional<Value> value) { done += is(value, "1"); }, far);
  cache.fetch_many_async(
      {"a"}, [&](std::vector<std::optional<Value>> all) { done += is(all[0], "1"); }, far);
  EXPECT(eventually([&] { return done == 3; }));
  EXPECT(cache.update("a", entry, [](Held held) { return std::string{*held} + "2"; }));
  EXPECT(is(cache.get("a"), "12") && !cache.is_current(entry));

  PeerCursor peers;
  EXPECT(cache.scan_peers(peers, 10, "a").empty() && peers.done() && peers.left_out() == 0);
  EXPECT(!Cursor{}.is_partial());
}

void atomic_calls() {
  Cache cache{Options{.confirm_writes = true}};
  const AtomicOptions hour{.set = {.ttl = 1h}, .timeout = 30s};
  const Decided added = cache.add("job", "mine", hour), refused = cache.add("job", "yours");
  EXPECT(added && cache.confirm(added.token) && refused.outcome == Outcome::declined);
  EXPECT(is(added.value, "mine") && is(refused.value, "mine"));
  EXPECT(cache.touch("job", 2h) > 1h && cache.touch("job", 4h, {.slack = 0}) > 3h && !cache.touch("no", 1h));
  EXPECT(cache.expire("job", 1h) && cache.ttl("job") < 2h && !cache.expire("no", 1h));
  EXPECT(cache.increment("job", 1).outcome == Outcome::declined);
  EXPECT(is(cache.take("job").value, "mine") && !cache.take("job", hour));
  EXPECT(is(cache.increment("n", 5, hour).value, "5") && is(cache.increment("n", -7).value, "-2"));
  const auto append = [](Held held) { return std::string{held.value_or("")} + "x"; };
  EXPECT(cache.modify("text", append) && is(cache.modify("text", append, hour).value, "xx"));
  EXPECT(!cache.modify("text", [](Held) { return std::optional<std::string>{}; }));
  const std::optional<FetchedEntry> seen = cache.peek("text");
  const EntryChange change{.kind = EntryChange::Kind::amend, .value = "swapped"};
  EXPECT(cache.swap("text", seen, change).outcome == Outcome::written);
  const Swapped late = cache.swap("text", seen, change, hour);
  EXPECT(late.outcome == Outcome::declined && late.entry->value.view() == "swapped");
  EXPECT(cache.count("rate", 2, 1h) == 2 && cache.count("unused", 0, 1h, hour) == 0);

  std::atomic<int> done{0};
  const auto written = [&](Decided decided) { done += decided.outcome == Outcome::written; };
  cache.add_async("added", "1", written, hour);
  cache.take_async("text", written);
  cache.increment_async("sum", 1, written);
  cache.expire_async("n", 1h, written);
  cache.modify_async("modified", append, written);
  cache.swap_async("new", std::nullopt, {EntryChange::Kind::set, "1"},
                   [&](Swapped swapped) { done += swapped.outcome == Outcome::written; });
  cache.count_async("other", 3, 1h, [&](std::optional<std::int64_t> sum) { done += sum == 3; });
  cache.confirm_async(added.token, [&](bool is_everywhere) { done += is_everywhere; });
  EXPECT(eventually([&] { return done == 8; }));

  const Stats stats = cache.stats();
  for (const std::uint64_t zero : {stats.remote_fetches, stats.remote_fetches_found, stats.scans_unanswered,
                                   stats.atomic_calls_unanswered, stats.confirmations_skipped})
    EXPECT(zero == 0);
  static_assert(std::is_same_v<decltype(stats.decisions + stats.fetch_wait_us), std::uint64_t>);
  std::map<std::string, std::int64_t> gauges;
  for (const GaugeInfo& gauge : gauge_table())
    if (gauge.type == GaugeInfo::Type::number && !gauge.metric.empty() && !gauge.help.empty())
      gauges[gauge.name] = gauge.read(stats);
  EXPECT(gauges["entries"] > 0);
}

void typed_atomic_calls() {
  Cache cache{Options{}};
  TypedCache<int> numbers{cache, "n:"};
  const AtomicOptions hour{.set = {.ttl = 1h}};
  EXPECT(numbers.add("a", 1, hour) && numbers.add("a", 2).value == 1 && numbers.increment("a", 4).value == 5);
  const auto twice = [](std::optional<int> held) -> std::optional<int> { return 2 * held.value_or(1); };
  EXPECT(numbers.modify("a", twice).value == 10 && numbers.expire("a", 1h).value == 10);
  EXPECT(numbers.touch("a", 2h) > 1h && numbers.fetch("a", {.reach = Reach::region}) == 10);
  EXPECT(numbers.fetch_many({"a"}, {.rewrites = true})[0] == 10 && numbers.count("rate", 2, 1h) == 2);
  const TypedDecided<int> taken = numbers.take("a");
  EXPECT(taken.value == 10 && cache.confirm(taken.token) && numbers.take("a").outcome == Outcome::declined);

  std::atomic<int> sum{0};
  const auto add_up = [&](TypedDecided<int> decided) { sum += decided.value.value_or(0); };
  numbers.set("taken", 4);
  numbers.set("expiring", 8);
  numbers.add_async("added", 1, add_up, hour);
  numbers.modify_async("modified", twice, add_up);
  numbers.take_async("taken", add_up);
  numbers.expire_async("expiring", 1h, add_up);
  numbers.increment_async("sum", 16, add_up);
  numbers.count_async("other", 32, 1h, [&](std::optional<std::int64_t> n) { sum += n == 32 ? 32 : 0; });
  EXPECT(eventually([&] { return sum == 63; }));
}

void typed_loads() {
  Cache cache{Options{}};
  TypedCache<int> numbers{cache, "n:"};
  using Result = TypedLoaded<int>;
  EXPECT(numbers.get_or_load("a", [] { return 1; }, {.reach = Reach::region}) == 1);
  EXPECT(numbers.get_or_load("b", [] { return Result{2, {.ttl = 1h, .tags = {"red"}}}; }) == 2);
  EXPECT(numbers.get_or_load(
             "c", [] { return std::optional{Result{.value = 3}}; }, 1h) == 3);
  EXPECT(!numbers.get_or_load("d", [](std::string_view) { return std::optional<Result>{}; }));
  const auto many = numbers.get_or_load_many({"a", "e"}, [](std::span<const std::string_view>) {
    return std::map<std::string, Result>{{"e", {5, {.ttl = 1h}}}};
  });
  EXPECT(many[0] == 1 && many[1] == 5 && numbers.ttl("b") > 30min && numbers.ttl("e") > 30min);
  std::atomic<int> loaded{0};
  numbers.get_or_load_async(
      "f",
      [](std::string_view, TypedPromise<int> promise) {
        promise.set_value(Result{6, {.ttl = 1h}});
      },
      [&](std::optional<int> value, const std::exception_ptr&) { loaded = value.value_or(0); });
  EXPECT(eventually([&] { return loaded == 6; }));
}

void configuration() {
  EXPECT(parse_boolean("true") && !parse_boolean("no") && parse_reach("region") == Reach::region);
  EXPECT(parse_address_list("127.0.0.1:1,127.0.0.1:2") == Strings{"127.0.0.1:1", "127.0.0.1:2"});
  Options options;
  set_option(options, "reach", "everywhere");
  set_option(options, "confirm_writes", "true");
  set_option(options, "compress", "true");
  EXPECT(options.reach == Reach::everywhere && options.confirm_writes && options.compress);
  std::map<std::string_view, OptionInfo> described;
  for (const OptionInfo& option : describe_options()) described[option.name] = option;
  EXPECT(described["ttl"].type == OptionInfo::Type::duration && !described["ttl"].type_name().empty());
  EXPECT(described["compress"].type == OptionInfo::Type::boolean && !described["compress"].help.empty());
}

}  // namespace

int main() {
  structs();
  loaded_in_every_form();
  load_reports();
  entries();
  atomic_calls();
  typed_atomic_calls();
  typed_loads();
  configuration();
}
