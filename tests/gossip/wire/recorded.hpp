// tests/gossip/wire/recorded.hpp – frames that nodes of each protocol version sent, from tests/gossip/wire/recorded.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "crdt/limits.hpp"
#include "tests/support/paths.hpp"

namespace geolru::gossip {

struct Recorded {
  std::string kind;
  std::vector<std::uint64_t> words;  // aligned, header included

  [[nodiscard]] std::span<const std::byte> payload() const {
    return std::as_bytes(std::span{words}).subspan(geolru::crdt::limits::frame_header_bytes);
  }
};

inline std::vector<std::byte> from_hex(const std::string& digits) {
  std::vector<std::byte> bytes;
  for (std::size_t i = 0; i + 1 < digits.size(); i += 2)
    bytes.push_back(static_cast<std::byte>(std::stoi(digits.substr(i, 2), nullptr, 16)));
  return bytes;
}

/// Lines that begin with spaces continue the digits of a frame.
inline std::vector<Recorded> recorded(std::uint32_t version) {
  std::string path = tests::source_file("gossip/wire/recorded/protocol_");
  path += std::to_string(version);
  path += ".txt";
  std::ifstream file{path};
  std::vector<std::pair<std::string, std::string>> frames;
  for (std::string line; std::getline(file, line);) {
    if (line.empty() || line.front() == '#') continue;
    if (line.front() == ' ') {
      frames.back().second += line.substr(line.find_first_not_of(' '));
    } else {
      frames.emplace_back(line, std::string{});
    }
  }
  std::vector<Recorded> all;
  for (const auto& [kind, digits] : frames) {
    const auto bytes = from_hex(digits);
    Recorded one{.kind = kind, .words = std::vector<std::uint64_t>(bytes.size() / 8)};
    std::memcpy(one.words.data(), bytes.data(), one.words.size() * 8);
    all.push_back(std::move(one));
  }
  return all;
}

}  // namespace geolru::gossip
