// fuzz/frame_fuzz.cpp – a hostile byte stream, cut as the first byte says: what comes out of FrameReader is
// aligned and checksummed, and decoding it does no harm. The cut changes nothing. The same bytes pass as the
// payload of a sealed frame, but not with one bit changed.
#include <algorithm>
#include <vector>

#include "fuzz/check.hpp"
#include "gossip/wire/frame.hpp"
#include "tests/gossip/wire/samples.hpp"

using namespace geolru::gossip;

namespace {

struct Seen {
  std::size_t payloads = 0;
  std::uint64_t checksums = 0;
  std::string error;
  friend bool operator==(const Seen&, const Seen&) = default;
};

Seen read(std::span<const std::byte> stream, std::size_t chunk_max) {
  FrameReader reader;
  Seen seen;
  while (!stream.empty()) {
    const auto chunk = stream.first(std::min(chunk_max, stream.size()));
    stream = stream.subspan(chunk.size());
    reader.feed(chunk);
    while (const auto payload = reader.next()) {
      CHECK(reinterpret_cast<std::uintptr_t>(payload->data()) % 8 == 0);
      CHECK(payload->size() <= geolru::crdt::limits::frame_bytes_max);
      seen.checksums = seen.checksums * 31 + checksum(*payload);
      const bool understood = std::holds_alternative<Received>(decode(*payload, samples::rules));
      if (++seen.payloads == 1 && understood)
        reader.admit_frames_up_to(geolru::crdt::limits::frame_bytes_max);
    }
  }
  seen.error = reader.error();
  return seen;
}

/// Random bytes hardly ever have a true checksum, so this seals them into a frame.
void check_sealed(std::span<const std::byte> bytes, std::size_t chunk_max) {
  const auto payload = bytes.first(std::min(bytes.size(), limits::hello_frame_bytes_max) / 8 * 8);
  if (payload.empty()) return;
  std::vector<std::byte> frame(limits::frame_header_bytes);
  frame.insert(frame.end(), payload.begin(), payload.end());
  seal_frame(frame);
  CHECK((read(frame, chunk_max) == Seen{.payloads = 1, .checksums = checksum(payload)}));
  frame[limits::frame_header_bytes + chunk_max % payload.size()] ^= std::byte{1};
  const Seen damaged = read(frame, chunk_max);
  CHECK(damaged.payloads == 0 && !damaged.error.empty());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const auto stream = std::as_bytes(std::span{data + 1, size - 1});
  CHECK(read(stream, std::size_t{data[0]} + 1) == read(stream, stream.size()));
  check_sealed(stream, std::size_t{data[0]} + 1);
  return 0;
}
