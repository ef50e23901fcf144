// tests/gossip/members_file_test.cpp – the format of the file "members", and when a member relies on it.
#include <cstdlib>
#include <fstream>

#include "gossip/snapshot/members.hpp"
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"
#include "tests/support/paths.hpp"

namespace geolru::gossip {
namespace {

constexpr WallMs noted_at{Ms{1'700'000'000'000}};

RememberedCluster with_every_field() {
  return {
      .cluster = "shop",
      .region = "eu",
      .identity = 0x1d,
      .at = noted_at,
      .regions = {{"ap", noted_at - 1h}, {"us \"east\"\n", noted_at - 1s}},
      .neighbours = {{0x2d, noted_at - 2s}, {0x3d, noted_at}},
      .had_far_neighbour = true,
      .move = {{.from = "europe", .at = noted_at - 1min}},
      .run = {
          {.origin = Origin{7}, .last_write = Hlc::at(noted_at - 3s), .members = {Origin{8}, Origin{9}}}}};
}

struct Recalled {
  explicit Recalled(const std::string& file, WallMs now = noted_at + 1min, std::uint64_t identity = 0,
                    bool had_snapshot = false)
      : options{.cluster = "shop", .identity = identity},
        line{snapshot::recall(file, had_snapshot, now, 500ms, options).text} {}

  EngineOptions options;
  std::string line;
};

TEST_CASE("members file: the file that each version wrote still loads", "[snapshot]") {
  const auto path = tests::source_file("gossip/wire/recorded/members_1.bin");
  if (std::getenv("GEOLRU_RECORD_MEMBERS") != nullptr)
    std::ofstream{path, std::ios::binary} << snapshot::write_members(with_every_field());
  std::ifstream in{path, std::ios::binary};
  CHECK(snapshot::read_members(std::string{std::istreambuf_iterator<char>{in}, {}}) == with_every_field());
}

TEST_CASE("members file: it gives back what was written, whatever follows it", "[snapshot]") {
  RememberedCluster largest = with_every_field();
  largest.cluster = largest.region = largest.move->from = std::string(limits::name_bytes_max, 'x');
  for (std::uint64_t i = 0; largest.regions.size() < RememberedCluster::peers_max; ++i) {
    largest.regions[std::to_string(100 + i) + std::string(limits::name_bytes_max - 3, 'x')] = noted_at;
    largest.neighbours[100 + i] = noted_at;
  }
  largest.run->members.resize(RememberedCluster::Run::members_max, Origin{8});
  const std::string longer = snapshot::write_members(largest);
  CHECK(longer.size() <= snapshot::members_bytes_max);
  CHECK(snapshot::read_members(longer) == largest);

  RememberedCluster crashed = with_every_field();
  crashed.run->last_write.reset();
  for (const RememberedCluster& each : {RememberedCluster{}, crashed}) {
    const std::string file = snapshot::write_members(each);
    CHECK(file.size() == 4'096);
    CHECK(snapshot::read_members(file + longer.substr(file.size())) == each);
  }
}

TEST_CASE("members file: any changed bit or missing byte is noticed", "[snapshot]") {
  std::string file = snapshot::write_members(with_every_field());
  file.resize(file.find_last_not_of('\0') + 1);
  for (std::size_t at = 0; at < file.size(); ++at) {
    std::string changed = file;
    changed[at] = static_cast<char>(changed[at] ^ (1 << at % 7));
    CHECK_THROWS_AS(snapshot::read_members(changed), snapshot::UnusableFileError);
    CHECK_THROWS_AS(snapshot::read_members(file.substr(0, at)), snapshot::UnusableFileError);
  }
}

TEST_CASE("members file: a member says why it ignores one", "[snapshot]") {
  const std::string file = snapshot::write_members(with_every_field());
  RememberedCluster of_staging = with_every_field();
  of_staging.cluster = "staging\n";
  std::string of_later_release = file;
  of_later_release[snapshot::members_format.magic.size()] = 2;
  const std::vector<std::pair<Recalled, std::string>> cases{
      {Recalled{""}, "there is none"},
      {Recalled{std::string(4'096, '\0')}, "it is damaged"},
      {Recalled{file.substr(0, 40)}, "it is truncated"},
      {Recalled{of_later_release}, "from a later release"},
      {Recalled{file, noted_at + 24h + 1ms}, "over a day old"},
      {Recalled{file, noted_at - 501ms}, "from the future"},
      {Recalled{file, noted_at, 0x2d}, "of another name"},
      {Recalled{snapshot::write_members(of_staging)}, R"(the cluster "staging\n")"}};
  for (const auto& [recalled, reason] : cases) {
    CHECK_THAT(recalled.line, Catch::Contains(reason));
    CHECK_FALSE(recalled.options.restart.remembered);
  }
}

TEST_CASE("members file: it gives an unnamed member its identity, and a snapshot voids its run",
          "[snapshot]") {
  const bool had_snapshot = GENERATE(false, true);
  const Recalled recalled{snapshot::write_members(with_every_field()),
                          GENERATE(noted_at - 500ms, noted_at + 24h), GENERATE(0U, 0x1dU), had_snapshot};
  CHECK(recalled.options.identity == 0x1d);
  CHECK(recalled.options.restart.remembered.value().run.has_value() != had_snapshot);
}

TEST_CASE("members file: a region stays absent although the member decides just after it was heard",
          "[snapshot]") {
  Wires wires;
  const WallMs at = wires.wall(Wires::Node{});
  Setup setup;
  setup.engine.connect_timeout = 1s;
  setup.engine.restart.remembered =
      RememberedCluster{.region = "default", .at = at, .regions = {{"far", at}}};
  Wires::Node& node = wires.add(setup);
  wires.say(wires.stranger(node), hello_of(wires, node));  // Rounds run only while the node has a link.
  wires.run(15s);
  CHECK(std::ranges::count(node.engine->health(wires.now(node)).problems, "region_behind", &Problem::code) ==
        1);
}

TEST_CASE("members file: a member stands in for its last run only within the stated bounds", "[snapshot]") {
  struct Row {
    std::optional<Ms> last_write;  // All times count from that of the file.
    Ms watermark, other_ran_until;
    bool stands_in;
  };
  const Row row = GENERATE(values<Row>({{-5s, -5s, -1min, true},
                                        {-5s, -5'001ms, 1min, false},
                                        {-2min, -59s, 0s, true},
                                        {-2min, -60s, 0s, false},
                                        {{}, -1'500ms, 2'500ms, true},
                                        {{}, -1'500ms, 2'499ms, false},
                                        {{}, -1'501ms, 1min, false},
                                        {{}, 4s, 6'500ms, true},
                                        {{}, 4s, 6'499ms, false},
                                        {{}, 4'001ms, 1min, false}}));
  CAPTURE(row.watermark.count(), row.other_ran_until.count());
  Wires wires;
  const WallMs at = wires.wall(Wires::Node{}) - 2min;
  RememberedCluster::Run run{.origin = Origin{7}, .members = {Origin{8}}};
  if (row.last_write) run.last_write = Hlc::at(at + *row.last_write);
  Setup setup;
  setup.engine.restart.remembered = RememberedCluster{.region = "default", .at = at, .run = run};
  Wires::Node& node = wires.add(setup);
  Wires::Stranger& peer = wires.stranger(node);
  wires.say(peer, hello_of(wires, node));
  const RestoreStatus unconfirmed{.is_unconfirmed = true};
  wires.say(peer, Digest{.role = Role::member, .restore_status = unconfirmed});
  wires.say(peer, Digest{.watermarks = {{Origin{7}, Hlc::at(at + row.watermark)},
                                        {Origin{8}, Hlc::at(at + row.other_ran_until)}},
                         .role = Role::member,
                         .begins = 1,
                         .restore_status = unconfirmed});
  wires.say(peer, Heartbeat{.stream = 1, .complete = true, .wall = wires.wall(node)});
  wires.say(peer, Digest{.request = Request::catch_up, .role = Role::member, .restore_status = unconfirmed});
  const bool testifies = heard(peer, [](const Received& message) {
    const auto* const digest = std::get_if<Digest>(&message);
    return digest != nullptr && digest->restore_status.included == std::vector{Origin{7}} &&
           digest->restore_status.awaited == std::vector{Origin{8}};
  });
  CHECK(testifies == row.stands_in);
  CHECK(node.logged("cannot be confirmed without it") != row.stands_in);
}

}  // namespace
}  // namespace geolru::gossip
