// tests/gossip/wire/recorded_test.cpp – what nodes of every protocol version said is understood.
#include <iostream>
#include <span>
#include <string>

#include "gossip/wire/frame.hpp"
#include "tests/gossip/wire/recorded.hpp"
#include "tests/gossip/wire/samples.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;

namespace {

std::string kind_of(const Message& message) {
  const std::string text = samples::Text{message}.str();
  return text.substr(0, text.find_first_of(" \n"));
}

}  // namespace

TEST_CASE("recorded: every message of every protocol version that is spoken is understood", "[wire]") {
  for (std::uint32_t version = protocol_version_lowest; version <= protocol_version; ++version) {
    INFO("protocol version " << version);
    const auto frames = recorded(version);
    CHECK(frames.size() >= 13);
    for (const Recorded& frame : frames) {
      INFO(frame.kind);
      const FrameHeader header = read_header(std::as_bytes(std::span{frame.words}));
      REQUIRE(header.payload_bytes == frame.payload().size());
      CHECK(header.checksum == checksum(frame.payload()));
      const auto decoded = decode(frame.payload(), samples::rules);
      REQUIRE(std::holds_alternative<Received>(decoded));
      CHECK_FALSE(decoded.has_unknown_fields);
      CHECK(kind_of(samples::resend(std::get<Received>(decoded))) == frame.kind);
    }
  }
}

TEST_CASE("recorded: this version says what is recorded of it", "[wire]") {
  const auto frames = recorded(protocol_version);
  const auto all = samples::all();
  REQUIRE(frames.size() == all.size());
  for (std::size_t i = 0; i < all.size(); ++i) {
    INFO(frames[i].kind << ", the " << i << "th");
    const Frame now = encode(all[i]);
    CHECK(std::ranges::equal(std::as_bytes(std::span{frames[i].words}), std::as_bytes(std::span{*now})));
  }
}

TEST_CASE("recorded: prints what is to be recorded of this version", "[.]") {
  std::cout << "# Messages as protocol version " << protocol_version
            << " says them: the kind, then the frame in hexadecimal digits.\n";
  for (const Message& message : samples::all()) {
    std::cout << '\n' << kind_of(message);
    const auto frame = encode(message);
    std::size_t count = 0;
    for (const std::byte byte : std::as_bytes(std::span{*frame})) {
      if (count++ % 56 == 0) std::cout << "\n  ";
      constexpr std::string_view digits = "0123456789abcdef";
      std::cout << digits[std::to_integer<unsigned>(byte) >> 4]
                << digits[std::to_integer<unsigned>(byte) & 15];
    }
    std::cout << '\n';
  }
}
