// Counters and hashes that merge, between stores. fuzz/lineage_history.hpp checks random histories against a model.
#include <chrono>
#include <limits>
#include <ranges>
#include <string>

#include "crdt/lineage/join.hpp"
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace lineage_test {

using namespace std::chrono_literals;
using Action = Operation::Action;

std::string hash_of(std::initializer_list<std::string_view> names_and_contents) {
  std::string value;
  for (const std::string_view each : names_and_contents) {
    value.resize(value.size() + sized::prefix_bytes + each.size());
    sized::put(&value[value.size() - sized::prefix_bytes - each.size()], each);
  }
  return value;
}

/// A member with one key.
struct Member {
  explicit Member(std::uint64_t origin,
                  StoreOptions options = {.capacity_bytes = 1 << 20, .reserve_bytes = 1 << 20})
      : store{options, Origin{origin}} {}

  void execute(Operation operation, std::int64_t now) {
    operation.key = "k";
    if (operation.ttl == 1ms) operation.ttl = no_expiry;
    operation.keeps_expiry = operation.action != Action::set;
    REQUIRE(store.execute(operation, {.lacks_nothing = true}, at(now)).outcome == Outcome::written);
  }
  void add(std::int64_t amount, std::int64_t now, int times = 1) {
    while (times-- != 0) execute({.action = Action::increment, .amount = amount}, now);
  }
  void write(const std::string& hash, std::int64_t now) {
    execute(
        {.action = hash.empty() ? Action::erase : Action::amend, .value = hash, .entry = {.is_hash = true}},
        now);
  }
  Outgoing record() { return store.show(store.hash("k")).value(); }
  Applied take(const Incoming& record, std::int64_t now) {
    const AdmittedHlc admitted = store.clock().admit(record.meta.stamp.hlc, at(now)).value();
    return store.apply(record, admitted, {.may_repeat = true}, at(now));
  }
  Applied learn(Member& from, std::int64_t now) {
    const Outgoing sent = from.record();
    return take(as_incoming(sent.meta, sent.block.get()), now);
  }
  std::string value(std::int64_t now) {
    const BlockRef entry = store.get_unused("k", at(now));
    return entry ? std::string{entry->value()} : "-";
  }

  Store store;
};

/// Exchanges records in either order, and returns the value on which both members agree.
std::string heal(Member& a, Member& b, std::int64_t now) {
  if (GENERATE(false, true)) b.learn(a, now);
  a.learn(b, now);
  b.learn(a, now);
  a.learn(b, now);
  CHECK(b.learn(a, now) == Applied::unchanged);
  CHECK(a.value(now) == b.value(now));
  return a.value(now);
}

TEST_CASE("spelling: every form of an integer is read, and nothing else", "[lineage]") {
  using namespace std::string_view_literals;
  CHECK(parse_number("\xe0", Spelling::msgpack) == -32);
  CHECK(parse_number("\xcd\xff\x01", Spelling::msgpack) == 0xff01);
  CHECK(parse_number("\xd1\xff\x01", Spelling::msgpack) == -255);
  CHECK_FALSE(parse_number("\xcf\x80\0\0\0\0\0\0\0"sv, Spelling::msgpack));
  CHECK_FALSE(parse_number("\xc3", Spelling::msgpack));
  CHECK(parse_number("\x80\x05K\xff.", Spelling::pickle) == 255);
  CHECK(parse_number("\x80\x05\x95\x04\0\0\0\0\0\0\0M\x2c\x01."sv, Spelling::pickle) == 300);
  CHECK(parse_number("\x80\x05\x95\x06\0\0\0\0\0\0\0J\xfe\xff\xff\xff."sv, Spelling::pickle) == -2);
  CHECK_FALSE(parse_number("\x80\x05\x88.", Spelling::pickle));
  CHECK(parse_number("\xff", Spelling::uint8) == 255);
  CHECK_FALSE(spell_number(128, Spelling::int8));
  CHECK_FALSE(spell_number(-1, Spelling::uint64));
  using Range = std::numeric_limits<std::int64_t>;
  for (const Spelling spelling : {Spelling::decimal, Spelling::msgpack, Spelling::pickle, Spelling::int64}) {
    for (const std::int64_t number : {Range::min(), std::int64_t{-1}, std::int64_t{0}, Range::max()})
      CHECK(parse_number(spell_number(number, spelling).value(), spelling) == number);
  }
}

TEST_CASE("lineage: increments add up on a value that was set, and on one that both sides create",
          "[lineage]") {
  Member a{1}, b{2};
  const bool is_set = GENERATE(false, true);
  if (is_set) a.execute({.action = Action::set, .value = "100"}, 0), b.learn(a, 0);
  a.add(1, 10, 3);
  b.add(-10, 20);
  CHECK(heal(a, b, 30) == (is_set ? "93" : "-7"));
}

TEST_CASE("lineage: only a change that names its spelling is an addition", "[lineage]") {
  Member a{1}, b{2};
  a.add(5, 0);
  b.learn(a, 0);
  a.add(1, 10);
  const Spelling spelling = GENERATE(Spelling::none, Spelling::decimal);
  b.execute({.action = Action::amend, .value = "9", .spelling = spelling}, 5'000);
  CHECK(heal(a, b, 5'000) == (spelling == Spelling::none ? "9" : "10"));
}

TEST_CASE("lineage: the winner stays if the sum would overflow", "[lineage]") {
  Member a{1}, b{2};
  a.add(std::numeric_limits<std::int64_t>::max(), 0);
  b.add(1, 10);
  CHECK(heal(a, b, 20) == "1");
}

TEST_CASE("lineage: an erase, a set, a clear and a flush end a counter that has outrun them", "[lineage]") {
  Member a{1}, b{2};
  a.add(1, 0);
  b.learn(a, 0);
  a.add(1, 1, 20'000);
  REQUIRE(a.record().meta.as_of > hlc(3));
  SECTION("erase") {
    b.execute({.action = Action::erase}, 2);
    CHECK(heal(a, b, 10) == "-");
  }
  SECTION("set") {
    b.execute({.action = Action::set, .value = "text"}, 2);
    CHECK(heal(a, b, 10) == "text");
  }
  SECTION("new counter") {
    b.execute({.action = Action::erase}, 2);
    b.add(7, 2);
    CHECK(heal(a, b, 10) == "7");
  }
  SECTION("clear") {
    static_cast<void>(b.store.clear(at(2)));
    CHECK(heal(a, b, 10) == "-");
  }
  SECTION("flush") {
    static_cast<void>(b.store.erase_tag(database_zero, at(2)));
    CHECK(heal(a, b, 10) == "-");
  }
}

TEST_CASE("lineage: the release of one region's lock does not end that of another", "[lineage]") {
  Member a{1}, b{2};
  const Operation lock{
      .condition = Operation::Condition::absent, .action = Action::set, .value = "1", .ttl = 1min};
  a.execute(lock, 0);
  b.execute(lock, 20);
  CHECK(b.learn(a, 20) == Applied::unchanged);
  a.execute({.action = Action::erase}, 10);
  CHECK(heal(a, b, 30) == "1");
}

TEST_CASE("lineage: the removal of the last field spares a new one, for up to a day", "[lineage]") {
  Member a{1}, b{2};
  a.write(hash_of({"ada", "1"}), 0);
  b.learn(a, 0);
  a.write("", 10);
  CHECK(a.value(10) == "-");
  CHECK(a.record().meta.expires() == at(10) + 24h);
  b.write(hash_of({"ada", "1", "bob", "2"}), 5);
  CHECK(heal(a, b, 20) == hash_of({"bob", "2"}));
  CHECK(a.record().meta.lifetime() == no_expiry);
}

TEST_CASE("lineage: a removed last field stays away if the hash has expired, or if no join is possible",
          "[lineage]") {
  const bool has_reserve = GENERATE(true, false);
  Member a{1, {.capacity_bytes = 1 << 20, .reserve_bytes = has_reserve ? 1U << 20 : 0}}, b{2};
  a.write(hash_of({"ada", "1"}), 0);
  a.execute({.action = Action::expire, .ttl = 5s}, 0);
  b.learn(a, 0);
  a.write("", 10);
  b.write(hash_of({"ada", "1", "bob", "2"}), 20);
  b.execute({.action = Action::expire, .ttl = 1h}, 20);
  CHECK(heal(a, b, 9'000) == (has_reserve ? hash_of({"bob", "2"}) : "-"));
}

TEST_CASE("lineage: an emptied session is no logout, so a later save wins", "[lineage]") {
  StoreOptions options{.capacity_bytes = 1 << 20, .reserve_bytes = 1 << 20};
  options.key_rules.add("k", KeyRule::session);
  Member a{1, options}, b{2, options};
  a.write(hash_of({"ada", "1"}), 0);
  b.learn(a, 0);
  a.execute({.action = Action::erase, .entry = {.is_hash = true}, .is_save = true}, 1'000);
  b.execute({.action = Action::set, .value = "saved"}, 9'000);
  CHECK(heal(a, b, 9'000) == "saved");
}

TEST_CASE("lineage: a copy without its lineage never makes a change count twice", "[lineage]") {
  Member a{1}, b{2};
  b.store.cap_for_old_members(true);
  a.add(1, 0, GENERATE(1, 2));
  const Outgoing sent = a.record();
  Incoming stripped = as_incoming(sent.meta, sent.block.get());
  stripped.lineage = {};
  b.take(stripped, 0);
  b.add(100, 10);
  a.add(10, 20);
  // A plain copy of a changed counter cannot be joined, so one side's crossing change is lost.
  const bool was_new = stripped.value == "1";
  CHECK(heal(a, b, 30) == (was_new ? "111" : "102"));
}

TEST_CASE("lineage: it stays small however many nodes count, and loses nothing", "[lineage]") {
  Member a{1}, b{2};
  for (std::uint64_t i = 0; i < 100; ++i) {
    a.store.new_incarnation(Origin{10 + i});
    a.add(1, 0);
  }
  b.learn(a, 0);
  CHECK(a.record().block->lineage().size() < 700);
  const std::int64_t later = GENERATE(Ms{10}.count(), Ms{run_idle_max}.count());
  a.add(1, later);
  b.add(1, later);
  CHECK(heal(a, b, later) == "102");
  if (later != 10) CHECK(a.record().block->lineage().size() < 100);
}

TEST_CASE("lineage: an evicted counter stays in the reserve until all peers have it", "[lineage]") {
  const bool has_reserve = GENERATE(true, false);
  Member a{1,
           {.capacity_bytes = 1 << 20, .capacity_entries = 4, .reserve_bytes = has_reserve ? 1U << 20 : 0}},
      b{2};
  a.store.keep_unacknowledged(std::make_shared<Stamps>());
  b.add(10, 0);
  a.add(1, 5);
  for (int i = 0; i < 20; ++i) static_cast<void>(a.store.set(std::to_string(i), "page", 1h, at(10)));
  REQUIRE(a.value(10) == "-");
  CHECK(a.store.stats().unmerged_values_dropped == (has_reserve ? 0 : 1));
  if (!has_reserve) return;
  SECTION("it is joined") { CHECK(heal(a, b, 20) == "11"); }
  SECTION("it leaves once it is acknowledged, and a new count then adds to it") {
    b.learn(a, 20);
    a.store.keep_unacknowledged(std::make_shared<Stamps>(Stamps{{Origin{1}, hlc(20)}}));
    CHECK(a.store.stats().reserve_bytes == 0);
    a.add(100, 30);
    CHECK(heal(a, b, 40) == "111");
  }
  SECTION("a refill replaces it") {
    b.learn(a, 20);
    a.store.keep_unacknowledged(std::make_shared<Stamps>(Stamps{{Origin{1}, hlc(20)}}));
    a.execute({.condition = Operation::Condition::absent, .action = Action::set, .value = "11"}, 30);
    CHECK(heal(a, b, 40) == "11");
  }
}

TEST_CASE("lineage: an emptied hash takes no entry, and leaves the reserve once all peers have it",
          "[lineage]") {
  Member a{1}, b{2};
  a.store.keep_unacknowledged(std::make_shared<Stamps>());
  a.write(hash_of({"ada", "1"}), 0);
  a.write("", 10);
  CHECK(a.store.stats().live == 0);
  CHECK(a.store.stats().reserve_bytes != 0);
  CHECK_FALSE(a.store.wanted(a.store.hash("k"), at(10)));
  SECTION("a peer that got its tombstone first still takes its lineage") {
    b.take({.meta = a.record().meta}, 10);
  }
  SECTION("a peer gets both at once") {}
  b.learn(a, 10);
  a.store.keep_unacknowledged(std::make_shared<Stamps>(Stamps{{Origin{1}, hlc(20)}}));
  CHECK(a.store.stats().reserve_bytes == 0);
  CHECK(b.store.stats().reserve_bytes != 0);

  a.write(hash_of({"bob", "2"}), 30);
  b.write(hash_of({"eve", "3"}), 30);
  b.learn(a, 40);
  CHECK(b.value(40).size() == hash_of({"bob", "2", "eve", "3"}).size());
}

TEST_CASE("lineage: a withheld value joins only a live value of the same creation", "[lineage]") {
  Member a{1}, b{2};
  a.add(100, 0);
  const bool is_same = GENERATE(true, false);
  if (is_same) b.learn(a, 0);
  const int unsent = GENERATE(1, 5);
  a.add(1, 10, unsent);
  b.add(10, 20, 3);
  a.store.withhold_up_to(hlc(15));
  REQUIRE(a.value(30) == "-");
  a.learn(b, 30);
  CHECK(a.record().meta.as_of < hlc(is_same ? 1 : 21));  // So a later set wins, even without its value.
  a.store.withhold_up_to({});
  CHECK(a.value(30) == (is_same ? std::to_string(130 + unsent) : "30"));
}

TEST_CASE("lineage: the stub of a short counter that was extended is no set", "[lineage]") {
  Member a{1}, b{2};
  a.execute({.action = Action::increment, .amount = 1, .ttl = 300ms}, 0);
  a.execute({.action = Action::expire, .ttl = 400ms, .renewal = Renewal::full}, 10);
  b.learn(a, 10);
  a.execute({.action = Action::expire, .ttl = 1h, .renewal = Renewal::full}, 350);
  b.store.sweep(100'000, at(450));
  CHECK(heal(a, b, 450) == "1");
}

TEST_CASE("lineage: expired values fill the reserve, but displace no live one", "[lineage]") {
  Member member{1, {.capacity_bytes = 1 << 20, .reserve_bytes = 128 << 10}};
  member.store.keep_unacknowledged(std::make_shared<Stamps>());
  member.write(hash_of({"ann", "1"}), 0);
  member.write("", 1);
  REQUIRE(member.record().block);
  for (int i = 0; i < 2'000; ++i) {
    const std::string key = std::to_string(i);
    member.store.erase(key, at(10));
    const Operation increment{.key = key, .action = Action::increment, .amount = 1, .ttl = 1s};
    REQUIRE(member.store.execute(increment, {.lacks_nothing = true}, at(20)).outcome == Outcome::written);
  }
  member.store.sweep(1'000'000, at(5'000));
  const auto is_kept = [&](int i) {
    return !!member.store.show(member.store.hash(std::to_string(i)))->block;
  };
  const auto kept = std::ranges::count_if(std::views::iota(0, 2'000), is_kept);
  CHECK((kept > 400 && kept < 1'000));
  CHECK(member.record().block);
}

TEST_CASE("lineage: an expired value still ends what its creation had ended", "[lineage]") {
  Member ender{1}, keeper{2}, stranger{3};
  ender.store.keep_unacknowledged(std::make_shared<Stamps>());
  keeper.add(100, 0);
  ender.learn(keeper, 0);
  if (GENERATE(true, false)) {
    ender.execute({.action = Action::erase}, 10);
    ender.execute({.action = Action::increment, .amount = 10, .ttl = 1s}, 20);
  } else {
    ender.execute({.action = Action::set, .value = "0", .ttl = 1s}, 20);
  }
  stranger.add(1, 30);
  if (GENERATE(true, false)) ender.store.sweep(100'000, at(5'000));
  const bool has_joined = GENERATE(true, false);
  if (has_joined) stranger.learn(keeper, 5'000);
  ender.learn(stranger, 5'000);
  CHECK(heal(ender, keeper, 5'000) == (has_joined ? "-" : "1"));
}

TEST_CASE("lineage: an expired value stays in the reserve only if it tells of an end", "[lineage]") {
  Member member{1};
  member.store.keep_unacknowledged(std::make_shared<Stamps>());
  const bool was_erased = GENERATE(true, false);
  if (was_erased) member.execute({.action = Action::erase}, 10);
  member.execute({.action = Action::increment, .amount = 1, .ttl = 1s}, 20);
  member.store.sweep(100'000, at(5'000));
  CHECK(static_cast<bool>(member.record().block) == was_erased);
}

TEST_CASE("lineage: local caches, rows, sets and large hashes have none", "[lineage]") {
  StoreOptions options{.capacity_bytes = 8 << 20};
  Operation operation{.action = Action::increment};
  const std::string large = hash_of({"field", std::string(limits::whole_value_bytes_max, 'x')});
  SECTION("local") { options.replicated = false; }
  SECTION("row") { options.key_rules.add("k", KeyRule::database); }
  SECTION("set") { operation = {.action = Action::set, .value = "1"}; }
  SECTION("large") { operation = {.action = Action::amend, .value = large, .entry = {.is_hash = true}}; }
  Member member{1, options};
  member.execute(operation, 0);
  CHECK_FALSE(member.record().block->has_lineage());
}

}  // namespace lineage_test
}  // namespace geolru::crdt
