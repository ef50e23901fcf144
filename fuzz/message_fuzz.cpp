// fuzz/message_fuzz.cpp – hostile payloads: decode() rejects one, or what it says encodes and decodes to the
// same. The records that it accepts are fit for a store.
#include <cstring>

#include "fuzz/check.hpp"
#include "tests/gossip/wire/samples.hpp"

using namespace geolru::gossip;

namespace {

void check_records(const auto& message) {
  if constexpr (requires { message.records; }) {
    for (const geolru::crdt::Incoming& record : message.records) {
      const geolru::crdt::Meta& meta = record.meta;
      CHECK(meta.as_of <= meta.stamp.hlc);
      CHECK(meta.deleted || meta.hash != geolru::crdt::clear_hash);
      CHECK(!record.has_value ||
            meta.deleted == geolru::crdt::Attributes{record.attributes}.is_emptied_hash());
      CHECK(geolru::crdt::are_valid_attributes(record.attributes, record.value.size()));
    }
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::vector<std::uint64_t> words(size /
                                   8);  // aligned, and as long as the input: a sanitizer sees what is beyond
  if (!words.empty()) std::memcpy(words.data(), data, words.size() * 8);
  const auto first = decode(std::as_bytes(std::span{words}), samples::rules);
  if (!std::holds_alternative<Received>(first)) return 0;
  std::visit([](const auto& received) { check_records(received); }, std::get<Received>(first));

  const Message message = samples::resend(std::get<Received>(first));
  const Frame frame = encode(message);
  const auto second = decode(samples::payload(frame), samples::rules);
  const Message again = samples::resend(std::get<Received>(second));
  CHECK(samples::Text{message}.str() == samples::Text{again}.str());
  return 0;
}
