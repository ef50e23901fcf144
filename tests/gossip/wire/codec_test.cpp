// tests/gossip/wire/codec_test.cpp – what is encoded decodes to the same, in few bytes, and always did.
#include <random>

#include "tests/gossip/wire/samples.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;
namespace limits = geolru::crdt::limits;

namespace {

std::string round_trip(const Message& message) {
  const Frame frame = encode(message);
  const auto result = decode(samples::payload(frame), samples::rules);
  if (const auto* rejected = std::get_if<Rejected>(&result)) return "rejected: " + rejected->reason;
  return samples::Text{samples::resend(std::get<Received>(result))}.str();
}

std::size_t payload_bytes(const Message& message) {
  return encode(message)->size() - limits::frame_header_bytes;
}

std::string text(const Message& message) { return samples::Text{message}.str(); }

Records random_records(std::mt19937_64& random) {
  const auto below = [&random](std::uint64_t bound) { return random() % bound; };
  const auto origins = 1 + below(5);
  const auto kinds = 1 + below(3);
  Records records{.stream = static_cast<std::uint32_t>(random()), .resync = below(2) == 0};
  for (auto left = below(50); left > 0; --left) {
    const Stamp stamp{samples::hlc(below(1000)), samples::origin(1 + below(origins))};
    switch (below(kinds)) {
      case 0:
        records.records.push_back(
            samples::value(stamp, std::string(below(20), 'k'), std::string(below(300), 'v')));
        break;
      case 1:
        records.records.push_back(samples::stub(stamp, 1 + below(1000)));
        break;
      default:
        records.records.push_back(samples::deletion(stamp, below(10)));
    }
    if (below(4) == 0) records.records.back().meta.as_of = Hlc{stamp.hlc.raw - below(1000)};
    if (kinds == 2) records.records.back().meta.ttl_ms = static_cast<std::uint32_t>(below(86'400'000));
  }
  return records;
}

}  // namespace

TEST_CASE("codec: every message comes out as it went in", "[wire]") {
  for (const Message& message : samples::all()) CHECK(round_trip(message) == text(message));
}

TEST_CASE("codec: any mixture of records comes out as it went in", "[wire]") {
  const auto seed = GENERATE(range(std::uint64_t{0}, std::uint64_t{300}));
  INFO("seed " << seed);
  std::mt19937_64 random{seed};
  const Records records = random_records(random);
  REQUIRE(round_trip(records) == text(records));
}

TEST_CASE("codec: a column is shortened only if it is constant", "[wire]") {
  // One record differs from the others in one thing: first, in the middle, last.
  for (const std::size_t odd : {std::size_t{0}, std::size_t{1}, std::size_t{3}}) {
    for (int what = 0; what < 6; ++what) {
      Records records = samples::plain_records(4);
      auto& record = records.records[odd];
      if (what == 0) record.meta.ttl_ms = 5;
      if (what == 1) record.meta.stamp.origin = samples::origin(9);
      if (what == 2) record.meta.as_of = samples::hlc(0);
      if (what == 3) record = samples::stub(record.meta.stamp, 1);
      if (what == 4) record = samples::value(record.meta.stamp, "short", std::string(100, 'x'));
      if (what == 5) record = samples::value(record.meta.stamp, "user:00000000000", "short");
      INFO("record " << odd << ", difference " << what);
      CHECK(round_trip(records) == text(records));
    }
  }
}

TEST_CASE("codec: the largest messages fit", "[wire]") {
  using samples::origin;
  Records full = samples::plain_records(limits::records_per_frame_max);
  CHECK(round_trip(full) == text(full));
  for (std::size_t i = 0; i < full.records.size(); ++i) full.records[i].meta.stamp.origin = origin(~i);
  CHECK(round_trip(full) == text(full));

  Records large;
  large.records.push_back(samples::value({samples::hlc(1), origin(1)},
                                         std::string(limits::key_bytes_max, 'k'),
                                         std::string(limits::whole_value_bytes_max, 'v')));
  CHECK((round_trip(large) == text(large)));  // not expanded: it is long
  const Chunk last = samples::chunk(limits::key_bytes_max, limits::value_bytes_max,
                                    static_cast<std::uint32_t>(limits::value_bytes_max));
  CHECK((round_trip(last) == text(last)));
  const Chunk first = samples::chunk(7, 300'000, 0);
  CHECK((round_trip(first) == text(first)));

  Digest digest;
  Heartbeat close;
  for (std::size_t i = 1; i <= limits::digest_rows_max; ++i) {
    digest.known.push_back(Hlc{i % 2 == 0 ? i : ~i});
    digest.gc_horizons.emplace_back(origin(i), Hlc{~i});
    for (Stamps* stamps : {&digest.watermarks, &close.watermarks, &close.gc_horizons, &close.acknowledged})
      stamps->emplace_back(origin(i), Hlc{i});
  }
  CHECK((round_trip(digest) == text(digest)));
  CHECK((round_trip(close) == text(close)));

  const std::string name(limits::name_bytes_max, 'n');
  const Member member{origin(1),
                      Hlc{~0ull},
                      limits::ttl_max,
                      true,
                      WallMs{Ms{(std::int64_t{1} << 48) - 1}},
                      name,
                      name,
                      std::string(limits::address_bytes_max, 'a')};
  const Members members{std::vector<Member>(limits::members_max, member)};
  CHECK((round_trip(members) == text(members)));
}

TEST_CASE("codec: what is said before the handshake fits its small frames", "[wire]") {
  const std::string name(limits::name_bytes_max, 'n');
  Hello hello = samples::hello();
  hello.cluster = hello.region = hello.name = name;
  hello.address = hello.seen_as = std::string(limits::address_bytes_max, 'a');
  CHECK(payload_bytes(hello) <= limits::hello_frame_bytes_max);
  CHECK(round_trip(hello) == text(hello));

  const Goodbye long_winded{.reason = std::string(100'000, 'r')};
  CHECK(payload_bytes(long_winded) <= limits::hello_frame_bytes_max);
  CHECK(round_trip(long_winded) == text(Goodbye{.reason = std::string(1024, 'r')}));
}

TEST_CASE("codec: a wall clock that is far off is sent as the nearest that can be", "[wire]") {
  Hello hello = samples::hello();
  hello.wall = WallMs{Ms{-5}};
  CHECK(round_trip(hello).find(" 81985529216486895 0 ") != std::string::npos);
  hello.wall = WallMs::max();
  CHECK(round_trip(hello).find(" 81985529216486895 281474976710655 ") != std::string::npos);
}

TEST_CASE("codec: 400 records of 16 + 100 bytes take at most 140 bytes each", "[wire]") {
  const auto bytes_per_record = [](const Records& records) {
    return static_cast<double>(encode(records)->size()) / static_cast<double>(records.records.size());
  };
  Records records = samples::plain_records(400);
  CHECK(bytes_per_record(records) <= 125);
  // Nothing constant: other sizes, TTLs, origins and kinds in between.
  for (std::size_t i = 0; i < records.records.size(); ++i) {
    auto& meta = records.records[i].meta;
    meta.ttl_ms = static_cast<std::uint32_t>(i);
    meta.stamp.origin = samples::origin(1 + i % 50);
    if (i % 10 == 0) records.records[i] = samples::stub(meta.stamp, i + 1);
    if (i % 10 == 1) records.records[i] = samples::value(meta.stamp, "user:1", std::string(110, 'x'));
    if (i % 20 == 2) records.records[i].meta.as_of = Hlc{meta.stamp.hlc.raw - 1};
  }
  CHECK(bytes_per_record(records) <= 140);
}

TEST_CASE("codec: a frame's memory is little more than its bytes", "[wire]") {
  for (const Message& message : samples::all()) {
    const Frame frame = encode(message);
    CHECK(frame->capacity() == frame->size());  // sizes were counted exactly
  }
}
