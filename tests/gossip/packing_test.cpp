// tests/gossip/packing_test.cpp – small batches of records are packed between regions, for peers that read them.
#include "tests/gossip/helpers.hpp"
#include "tests/gossip/wire/samples.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

bool is_packed_frame(const Frame& frame) { return payload_of(frame).front() != std::byte{0}; }

bool is_rejected_payload(std::span<const std::byte> payload) {
  const std::vector<std::byte> aligned{payload.begin(), payload.end()};
  return std::holds_alternative<Rejected>(decode(aligned, samples::rules));
}

}  // namespace

TEST_CASE("packing: every message says the same when it is packed, in no more bytes", "[wire]") {
  std::size_t packed_batches = 0;
  for (const Message& message : samples::all()) {
    const Frame plain = encode(message), packed = encode_packed(message);
    const Decoded back = decode(payload_of(packed), samples::rules);
    REQUIRE(std::holds_alternative<Received>(back));
    CHECK(std::ranges::equal(*encode(samples::resend(std::get<Received>(back))), *plain));
    CHECK(carries_registers(payload_of(packed)) == carries_registers(payload_of(plain)));
    CHECK(packed->size() <= plain->size());
    packed_batches += packed->size() < plain->size() ? 1 : 0;
  }
  CHECK(packed_batches >= 5);
}

TEST_CASE("packing: packed records with too few or too many bytes are rejected", "[wire]") {
  const Frame frame = encode_packed(samples::plain_records(2));
  REQUIRE(is_packed_frame(frame));
  const auto payload = payload_of(frame);
  for (std::size_t size = 8; size < payload.size(); size += 8)
    CHECK(is_rejected_payload(payload.first(size)));
  std::vector<std::byte> longer{payload.begin(), payload.end()};
  longer.resize(longer.size() + 8);
  CHECK(is_rejected_payload(longer));
}

TEST_CASE("packing: a lone write enters another region with at most 96 bytes beyond its key and value",
          "[stream]") {
  Wires wires;
  auto& writer = wires.add(in_region("eu"));
  auto& reader = wires.add(joining({&writer}, in_region("us")));
  settle(wires, writer, reader);
  const std::uint64_t before = writer.stats().bytes_out;
  wires.set(writer, "key", std::string(100, 'x'));
  CHECK(writer.stats().bytes_out - before <= 103 + 96);
  wires.run(10ms);
  CHECK(wires.get(reader, "key") == std::string(100, 'x'));
}

}  // namespace geolru::gossip
