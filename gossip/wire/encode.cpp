// gossip/wire/encode.cpp – encodes messages. Sizes are computed first and the message is built in place
// behind its frame header, so there is one allocation and one copy of each value. A wrong size fails an
// assertion, because a frame that every peer rejects would be resent for ever.
#include <algorithm>
#include <array>
#include <cstring>
#include <functional>
#include <span>
#include <utility>

#include <capnp/serialize-packed.h>
#include <kj/io.h>

#include "crdt/base/check.hpp"
#include "gossip/wire/bounds.hpp"
#include "gossip/wire/codec.hpp"
#include "gossip/wire/columns.hpp"
#include "gossip/wire/decide_fields.hpp"
#include "gossip/wire/frame.hpp"
#include "gossip/wire/rows.hpp"

namespace geolru::gossip {
namespace {

/// Enumerators are converted by a cast, so their values must be equal in the schema and in message.hpp.
constexpr bool matches(auto wire, auto plain) { return static_cast<int>(wire) == static_cast<int>(plain); }
static_assert(matches(schema::Request::NOTHING, Request::nothing));
static_assert(matches(schema::Request::PUSH, Request::push));
static_assert(matches(schema::Request::CATCH_UP, Request::catch_up));
static_assert(matches(schema::Request::RESYNC, Request::resync));
static_assert(matches(schema::Request::STOPPED, Request::stopped));
static_assert(matches(schema::Request::REPORT, Request::report));
static_assert(matches(schema::Role::NONE, Role::none));
static_assert(matches(schema::Role::MEMBER, Role::member));
static_assert(matches(schema::Role::INGRESS, Role::ingress));
static_assert(matches(schema::HandoverKind::LACKS, HandoverKind::lacks));

/// Writes the segment table into zeroed memory: the segment count minus one (0), then the segment's size.
void write_table(std::byte* to, std::size_t segment_words) {
  for (unsigned i = 0; i < 4; ++i) to[4 + i] = static_cast<std::byte>(segment_words >> 8 * i);
}

/// Makes Cap'n Proto build a message directly in the frame's buffer, as a single segment, to avoid a copy.
class FrameBuilder : public capnp::MessageBuilder {
 public:
  explicit FrameBuilder(std::size_t segment_words)
      : frame_{std::make_shared<std::vector<std::byte>>(prefix_bytes + segment_words * word)} {}

  kj::ArrayPtr<capnp::word> allocateSegment(unsigned minimum_words) override {
    const std::size_t free_words = (frame_->size() - prefix_bytes) / word;
    GEOLRU_CHECK(!std::exchange(is_allocated_, true) && minimum_words <= free_words);
    return {reinterpret_cast<capnp::word*>(frame_->data() + prefix_bytes), free_words};
  }

  [[nodiscard]] Frame finish() {
    const auto segment_words = static_cast<std::uint32_t>(getSegmentsForOutput()[0].size());
    frame_->resize(prefix_bytes + segment_words * word);
    GEOLRU_CHECK(frame_->size() - limits::frame_header_bytes <= limits::frame_bytes_max);
    write_table(frame_->data() + limits::frame_header_bytes, segment_words);
    seal_frame(*frame_);
    return std::move(frame_);
  }

 private:
  static constexpr std::size_t prefix_bytes = limits::frame_header_bytes + word;
  std::shared_ptr<std::vector<std::byte>> frame_;
  bool is_allocated_ = false;
};

using Root = schema::Message::Builder;

/// The method of Root that selects one kind of message, and returns the builder of that kind's struct.
template <typename Builder>
using Init = Builder (Root::*)();

template <typename Builder>
constexpr std::size_t struct_words = capnp::sizeInWords<typename Builder::Builds>();

/// Returns a frame with the message that `fill` builds. `other_words` is its size without its own struct.
template <typename Builder>
Frame build(Init<Builder> init, std::size_t other_words, auto fill) {
  FrameBuilder builder{1 + struct_words<Root> + struct_words<Builder> + other_words};
  fill((builder.initRoot<schema::Message>().*init)());
  return builder.finish();
}

/// Like build(), but packs the message. `trailer` follows it unpacked, and may be written by `fill`.
template <typename Builder>
Frame build_packed(Init<Builder> init, std::size_t other_words, auto fill,
                   std::span<const kj::byte> trailer = {}) {
  const std::size_t words_max = 1 + struct_words<Root> + struct_words<Builder> + other_words;
  std::array<capnp::word, 128> small;  // NOLINT: the used part is zeroed below
  std::vector<capnp::word> large(words_max > small.size() ? words_max : 0);
  const std::span<capnp::word> scratch{large.empty() ? small.data() : large.data(), words_max};
  std::memset(scratch.data(), 0, scratch.size_bytes());
  capnp::MallocMessageBuilder builder{{scratch.data(), scratch.size()},
                                      capnp::AllocationStrategy::FIXED_SIZE};
  fill((builder.initRoot<schema::Message>().*init)());
  const auto segments = builder.getSegmentsForOutput();
  GEOLRU_CHECK(segments.size() == 1);

  // In the worst case, packing adds a tag byte to each word and a length byte to each run of words.
  const std::size_t bytes_max = limits::frame_header_bytes + (segments[0].size() + 1) * (word + 2) + word;
  std::array<std::byte, 1024> short_bytes;  // NOLINT: written before it is read
  std::vector<std::byte> long_bytes(bytes_max > short_bytes.size() ? bytes_max : 0);
  std::byte* const bytes = long_bytes.empty() ? short_bytes.data() : long_bytes.data();
  kj::ArrayOutputStream stream{{reinterpret_cast<kj::byte*>(bytes) + limits::frame_header_bytes,
                                bytes_max - limits::frame_header_bytes}};
  capnp::writePackedMessage(static_cast<kj::BufferedOutputStream&>(stream), segments);
  const std::size_t packed_bytes = stream.getArray().size();
  const std::size_t segment_bytes = segments[0].size() * word;
  // Receivers reject a payload that expands too much when unpacked, so send such a message without packing.
  const bool is_packed = unfolds_to_at_most(packed_bytes) >= segment_bytes;
  GEOLRU_CHECK(is_packed || trailer.empty());
  const std::size_t payload_bytes =
      is_packed ? words(packed_bytes + trailer.size()) * word : word + segment_bytes;
  GEOLRU_CHECK(payload_bytes <= limits::frame_bytes_max);
  auto frame = std::make_shared<std::vector<std::byte>>(limits::frame_header_bytes + payload_bytes);
  std::byte* const payload = frame->data() + limits::frame_header_bytes;
  if (is_packed) {
    std::memcpy(payload, bytes + limits::frame_header_bytes, packed_bytes);
    std::ranges::copy(std::as_bytes(trailer), payload + packed_bytes);
  } else {
    write_table(payload, segments[0].size());
    std::memcpy(payload + word, segments[0].begin(), segment_bytes);
  }
  seal_frame(*frame);
  return frame;
}

/// Builds a message with a batch of records. `fill_rest` fills the rest, and returns the place of the
/// records. Packing saves about 100 bytes a message, which is not worth its time for many or large records.
template <typename Builder>
Frame build_with_records(Init<Builder> init, const std::vector<crdt::Outgoing>& records,
                         std::size_t other_words, bool may_pack, auto fill_rest) {
  const RecordSizes sizes{records};
  const std::size_t size = other_words + sizes.column_words();
  const std::size_t head_words = size - words(sizes.bytes);
  if (!may_pack || struct_words<Builder> + head_words > packed_head_words_max ||
      sizes.bytes > packed_content_bytes_max)
    return build(init, size, [&](Builder to) { fill(records, sizes, fill_rest(to)); });
  std::array<kj::byte, packed_content_bytes_max> content;  // NOLINT: written before it is read
  const auto fill_head = [&](Builder to) { fill(records, sizes, fill_rest(to), content.data()); };
  return build_packed(init, head_words, fill_head, std::span{content}.first(sizes.bytes));
}

capnp::Data::Reader data(const std::vector<std::byte>& from) {
  return {reinterpret_cast<const kj::byte*>(from.data()), from.size()};
}

kj::StringPtr text(const std::string& from) { return {from.c_str(), from.size()}; }

std::uint32_t to_u32(Ms ms) {
  return static_cast<std::uint32_t>(std::clamp<Ms::rep>(ms.count(), 0, 0xffffffff));
}

std::uint64_t wall_ms(WallMs wall) {
  return static_cast<std::uint64_t>(std::clamp<Ms::rep>(wall.time_since_epoch().count(), 0, wall_ms_max));
}

/// Fills a list with one number for each entry of `from`, which the projection `number` selects.
template <typename List, typename Number = std::identity>
void fill_numbers(List to, const auto& from, Number number = {}) {
  ColumnWriter column{to};
  for (const auto& entry : from) column.add(std::invoke(number, entry));
}

void fill_stamp(const Stamp& from, schema::OriginStamp::Builder to) {
  to.setOrigin(to_wire(from.origin));
  to.setHlc(from.hlc.raw);
}

void fill_range(const crdt::AuditRange& from, schema::AuditRange::Builder to) {
  to.setAbove(from.above.raw);
  to.setUpTo(from.up_to.raw);
  to.setSlice(from.slice);
  to.setSliceBits(static_cast<std::uint8_t>(from.slice_bits));
  to.setPartBits(static_cast<std::uint8_t>(from.part_bits));
}

Frame encode_one(const Hello& hello) {
  const std::size_t size = text_words(hello.cluster) + text_words(hello.region) + text_words(hello.name) +
                           text_words(hello.address) + text_words(hello.seen_as) + text_words(hello.zone);
  return build_packed(&Root::initHello, size, [&](auto to) {
    to.setVersion(hello.version);
    to.setCluster(text(hello.cluster));
    to.setMaxTtlMs(to_u32(hello.max_ttl));
    to.setMaxDriftMs(to_u32(hello.max_drift));
    to.setOrigin(to_wire(hello.origin));
    to.setRegion(text(hello.region));
    to.setName(text(hello.name));
    to.setAddress(text(hello.address));
    to.setWallMs(wall_ms(hello.wall));
    to.setSeenAs(text(hello.seen_as));
    to.setMemberStamp(hello.member_stamp.raw);
    to.setLifetimeMs(to_u32(hello.lifetime));
    to.setOriginsHash(hello.origins_hash);
    to.setBeganMs(wall_ms(hello.began));
    to.setVersionLowest(hello.version_lowest);
    to.setCapacity(hello.capacity);
    to.setIdentity(hello.identity);
    to.setCompresses(hello.compresses);
    to.setFollows(hello.follows);
    to.setServes(hello.serves);
    to.setOtherMaxTtlMs(to_u32(hello.other_max_ttl));
    to.setKeyRules(hello.key_rules);
    to.setIsSecond(hello.is_second);
    if (!hello.zone.empty()) to.setZone(text(hello.zone));
  });
}

Frame encode_one(const Goodbye& goodbye) {
  const std::string reason = goodbye.reason.substr(0, reason_bytes_max);
  return build_packed(&Root::initGoodbye, text_words(reason), [&](auto to) {
    to.setReason(text(reason));
    to.setLeaving(goodbye.leaving);
  });
}

Frame encode_one(const Members& members) {
  std::size_t size = 1;  // A list of structs starts with a tag word.
  for (const Member& member : members.members) {
    size += capnp::sizeInWords<schema::Member>() + text_words(member.region) + text_words(member.name) +
            text_words(member.address) + text_words(member.zone);
  }
  return build_packed(&Root::initMembers, size, [&](auto to_all) {
    to_all.setAreNews(members.are_news);
    auto list = to_all.initMembers(static_cast<unsigned>(members.members.size()));
    for (unsigned i = 0; i < list.size(); ++i) {
      const Member& from = members.members[i];
      auto to = list[i];
      to.setOrigin(to_wire(from.origin));
      to.setStamp(from.stamp.raw);
      to.setLifetimeMs(to_u32(from.lifetime));
      to.setLeft(from.left);
      to.setReturns(from.returns);
      to.setServes(from.serves);
      to.setNeverWrote(from.never_wrote);
      to.setBeganMs(wall_ms(from.began));
      to.setCapacity(from.capacity);
      to.setRegion(text(from.region));
      to.setName(text(from.name));
      to.setAddress(text(from.address));
      if (!from.zone.empty()) to.setZone(text(from.zone));
      to.setVersion(static_cast<std::uint16_t>(from.version));
    }
  });
}

void fill_restore_status(schema::RestoreStatus::Builder to, const RestoreStatus& from) {
  to.setUnconfirmed(from.is_unconfirmed);
  to.setRevision(from.revision);
  to.setWitnessedMs(wall_ms(WallMs{from.witnessed}));
  if (!from.awaited.empty())
    fill_numbers(to.initAwaited(static_cast<unsigned>(from.awaited.size())), from.awaited);
  if (!from.included.empty())
    fill_numbers(to.initIncluded(static_cast<unsigned>(from.included.size())), from.included);
}

Frame encode_one(const Digest& digest) {
  const auto known = pack(digest.known);
  const auto watermarks = pack(digest.watermarks);
  const auto gc_horizons = pack(digest.gc_horizons);
  std::size_t size = words(known.size()) + words(watermarks.size()) + words(gc_horizons.size()) +
                     words(digest.resume_token.size()) + capnp::sizeInWords<schema::RestoreStatus>() +
                     digest.restore_status.awaited.size() + digest.restore_status.included.size();
  for (const auto& [region, acknowledged] : digest.absent)
    size += 1 + capnp::sizeInWords<schema::AbsentRegion>() + text_words(region);
  return build_packed(&Root::initDigest, size, [&](auto to) {
    to.setRequest(static_cast<schema::Request>(digest.request));
    to.setRole(static_cast<schema::Role>(digest.role));
    to.setQuarantined(digest.quarantined);
    to.setBegins(digest.begins);
    to.setResyncUpTo(digest.resync_up_to.raw);
    to.setMembersHash(digest.members_hash);
    if (!known.empty()) to.setKnown(data(known));
    if (!watermarks.empty()) to.setWatermarks(data(watermarks));
    if (!gc_horizons.empty()) to.setGcHorizons(data(gc_horizons));
    to.setResumes(digest.resumes);
    to.setRequests(digest.requests);
    to.setReplays(digest.replays);
    to.setContinues(digest.continues);
    to.setCancels(digest.cancels);
    to.setWanted(static_cast<std::uint64_t>(digest.wanted));
    if (!digest.resume_token.empty()) to.setResumeToken(data(digest.resume_token));
    if (digest.restore_status != RestoreStatus{})
      fill_restore_status(to.initRestoreStatus(), digest.restore_status);
    if (digest.absent.empty()) return;
    auto row = to.initAbsent(static_cast<unsigned>(digest.absent.size()));
    for (unsigned i = 0; const auto& [region, acknowledged] : digest.absent) {
      row[i].setName(text(region));
      row[i++].setAcknowledgedMs(wall_ms(acknowledged));
    }
  });
}

Frame encode_one(const Heartbeat& heartbeat) {
  const auto watermarks = pack(heartbeat.watermarks);
  const auto gc_horizons = pack(heartbeat.gc_horizons);
  const auto kept_horizons = pack(heartbeat.kept_horizons);
  const auto acknowledged = pack(heartbeat.acknowledged);
  const std::size_t size = words(watermarks.size()) + words(gc_horizons.size()) + words(acknowledged.size()) +
                           words(kept_horizons.size()) + words(heartbeat.slow_follower.size() + 1);
  return build_packed(&Root::initHeartbeat, size, [&](auto to) {
    to.setStream(heartbeat.stream);
    to.setComplete(heartbeat.complete);
    to.setResync(heartbeat.resync);
    to.setAnswer(heartbeat.answer);
    if (!watermarks.empty()) to.setWatermarks(data(watermarks));
    if (!gc_horizons.empty()) to.setGcHorizons(data(gc_horizons));
    if (!kept_horizons.empty()) to.setKeptHorizons(data(kept_horizons));
    if (!acknowledged.empty()) to.setAcknowledged(data(acknowledged));
    to.setWallMs(wall_ms(heartbeat.wall));
    to.setNoticed(heartbeat.noticed.raw);
    to.setSkipsFollower(heartbeat.skips_follower);
    to.setAwaitsValue(heartbeat.awaits_value.raw);
    if (!heartbeat.slow_follower.empty()) to.setSlowFollower(text(heartbeat.slow_follower));
    to.setPing(heartbeat.ping);
    to.setPong(heartbeat.pong);
    to.setHeldMs(heartbeat.held_ms);
    to.setLacksValues(heartbeat.lacks_values);
    to.setHoldsAll(heartbeat.holds_all);
    to.setScannedPercent(heartbeat.scanned_percent);
  });
}

Frame encode_one(const Refused& refused) {
  return build_packed(&Root::initRefused, capnp::sizeInWords<schema::OriginStamp>(), [&](auto to) {
    to.setStream(refused.stream);
    fill_stamp(refused.stamp, to.initStamp());
    to.setWaitMs(refused.wait_ms);
  });
}

Frame encode_one(const Receipt& receipt) {
  return build_packed(&Root::initReceipt, 0, [&](auto to) {
    to.setBytes(receipt.bytes);
    to.setSentAt(receipt.sent_at);
  });
}

Frame encode_one(const WatermarkRequest& request) {
  return build_packed(&Root::initWatermarkRequest, 0, [&](auto to) { fill_stamp(request.write, to); });
}

Frame encode_one(const Acknowledgements& message) {
  const auto by_peer = pack(message.by_peer);
  return build_packed(&Root::initAcknowledgements, words(by_peer.size()), [&](auto to) {
    to.setAwaited(message.awaited.raw);
    if (!by_peer.empty()) to.setByPeer(data(by_peer));
  });
}

Frame encode_one(const Records& records, bool may_pack = false) {
  const std::size_t size = words(records.resume_token.size());
  return build_with_records(&Root::initRecords, records.records, size, may_pack, [&](auto to) {
    to.setStream(records.stream);
    to.setResync(records.resync);
    to.setLate(records.late);
    to.setEarly(records.early);
    to.setWantsReceipt(records.wants_receipt);
    if (!records.resume_token.empty()) to.setResumeToken(data(records.resume_token));
    return to;
  });
}

Frame encode_one(const Fetch& fetch) {
  const auto count = static_cast<unsigned>(fetch.wanted.size());
  return build_packed(&Root::initFetch, 3 * list_words<std::uint64_t>(count), [&](auto to) {
    to.setWhole(fetch.whole);
    to.setOrNewer(fetch.or_newer);
    fill_numbers(to.initHashes(count), fetch.wanted, &KeyVersion::hash);
    fill_numbers(to.initAsOfs(count), fetch.wanted, [](const auto& key) { return key.version.as_of.raw; });
    fill_numbers(to.initOrigins(count), fetch.wanted, [](const auto& key) { return key.version.origin; });
  });
}

Frame encode_one(const ReadReport& reads) {
  const auto count = static_cast<unsigned>(reads.hashes.size());
  return build_packed(&Root::initReadReport, list_words<std::uint64_t>(count),
                      [&](auto to) { fill_numbers(to.initHashes(count), reads.hashes); });
}

Frame encode_one(const Fetched& fetched, bool may_pack = false) {
  const auto count = static_cast<unsigned>(fetched.missing.size());
  const std::size_t size = capnp::sizeInWords<schema::Records>() + list_words<std::uint64_t>(count);
  return build_with_records(&Root::initFetched, fetched.records, size, may_pack, [&](auto to) {
    to.setWhole(fetched.whole);
    fill_numbers(to.initMissing(count), fetched.missing);
    return to.initRecords();
  });
}

void fill_wanted(const KeyVersion& from, auto to) {
  to.setHash(std::to_underlying(from.hash));
  to.setAsOf(from.version.as_of.raw);
  to.setOrigin(to_wire(from.version.origin));
}

Frame encode_one(const ChunkRequest& request) {
  return build_packed(&Root::initChunkRequest, 0, [&](auto to) {
    fill_wanted(request.wanted, to);
    to.setOffset(request.offset);
    to.setBegins(request.begins);
  });
}

Frame encode_one(const Chunk& chunk) {
  std::string_view bytes;
  if (chunk.block) bytes = chunk.block->content().substr(chunk.offset, chunk.bytes_max);
  const bool is_last = chunk.block && chunk.offset + bytes.size() == chunk.block->content().size();
  const std::string_view attributes = is_last ? chunk.block->attributes().bytes() : std::string_view{};
  return build(&Root::initChunk, words(bytes.size() + attributes.size()), [&](auto to) {
    fill_wanted(chunk.wanted, to);
    to.setOffset(chunk.offset);
    to.setPrecedesRecord(chunk.precedes_record);
    if (!chunk.block) return;
    to.setValueSize(static_cast<std::uint32_t>(chunk.block->value().size()));
    to.setKeySize(static_cast<std::uint16_t>(chunk.block->key().size()));
    to.setContentHash(chunk.content_hash);
    kj::byte* const data = to.initBytes(static_cast<unsigned>(bytes.size() + attributes.size())).begin();
    std::memcpy(data, bytes.data(), bytes.size());
    std::ranges::copy(attributes, data + bytes.size());
  });
}

Frame encode_one(const Audit& audit) {
  const auto count = static_cast<unsigned>(audit.parts.size());
  const std::size_t size = capnp::sizeInWords<schema::AuditRange>() + list_words<std::uint16_t>(count) +
                           2 * list_words<std::uint64_t>(count);
  return build(&Root::initAudit, size, [&](auto to) {
    fill_range(audit.range, to.initRange());
    to.setKey(audit.key);
    to.setAgain(audit.again);
    fill_numbers(to.initParts(count), audit.parts);
    fill_numbers(to.initSumsHigh(count), audit.sums, &crdt::Fingerprint::high);
    fill_numbers(to.initSumsLow(count), audit.sums, &crdt::Fingerprint::low);
  });
}

Frame encode_one(const Versions& versions) {
  const RecordSizes sizes{versions.records};
  const std::size_t size = capnp::sizeInWords<schema::AuditRange>() +
                           list_words<std::uint16_t>(versions.parts.size()) + sizes.message_words();
  return build(&Root::initVersions, size, [&](auto to) {
    fill_range(versions.range, to.initRange());
    fill_numbers(to.initParts(static_cast<unsigned>(versions.parts.size())), versions.parts);
    to.setAnswer(versions.answer);
    fill(versions.records, sizes, to.initRecords());
  });
}

Frame encode_one(const Handover& handover) {
  const RecordSizes sizes{handover.records};
  const auto count = static_cast<unsigned>(handover.marks.size());
  const std::size_t size = words((count + 7) / 8) + sizes.message_words();
  return build(&Root::initHandover, size, [&](auto to) {
    to.setKind(static_cast<schema::HandoverKind>(handover.kind));
    to.setBand(handover.band);
    to.setHeldOwners(handover.held.owners);
    to.setHeldUpTo(handover.held.up_to.raw);
    fill_numbers(to.initMarks(count), handover.marks);
    fill(handover.records, sizes, to.initRecords());
  });
}

Frame encode_one(const ListKeys& request) {
  return build(&Root::initListKeys, words(request.prefix.size()), [&](auto to) {
    to.setId(request.id);
    to.setPosition(request.position);
    to.setCount(request.count);
    to.setPrefix(text(request.prefix).asBytes());
  });
}

Frame encode_one(const KeyList& page) {
  std::size_t size = 1;  // A list of structs starts with a tag word.
  for (const crdt::Listed& each : page.entries)
    size += capnp::sizeInWords<schema::ListedKey>() + words(each.key.size());
  return build(&Root::initKeyList, size, [&](auto to) {
    to.setId(page.id);
    to.setNext(page.next);
    auto list = to.initEntries(static_cast<unsigned>(page.entries.size()));
    for (unsigned i = 0; i < list.size(); ++i) {
      const crdt::Listed& from = page.entries[i];
      list[i].setKey(text(from.key).asBytes());
      list[i].setTtlMs(crdt::encode_ttl(from.ttl));
      list[i].setValueBytes(static_cast<std::uint32_t>(from.value_bytes));
      list[i].setIsHash(from.is_hash);
    }
  });
}

Frame encode_one(const CatchUpNotice& notice) {
  return build_packed(&Root::initCatchUpNotice, 0, [&](auto to) {
    to.setIsComplete(notice.is_complete);
    to.setIsSettled(notice.is_settled);
    to.setRoundBytes(notice.round_bytes);
    to.setDeclines(notice.declines);
  });
}

Frame encode_one(const Candidacy& candidacy) {
  return build_packed(&Root::initCandidacy, 0, [&](auto to) {
    to.setRank(std::to_underlying(candidacy.rank));
    to.setTerm(candidacy.term);
    to.setYieldsTo(candidacy.yields_to);
    to.setAfter(candidacy.after.raw);
    to.setIsJoining(candidacy.is_joining);
    to.setStandsAside(candidacy.stands_aside);
    to.setIsCold(candidacy.is_cold);
  });
}

Frame encode_one(const Confirmation& confirmation) {
  return build_packed(&Root::initConfirmation, 0, [&](auto to) {
    to.setId(std::to_underlying(confirmation.id));
    to.setKind(std::to_underlying(confirmation.kind));
    to.setWrite(confirmation.write.raw);
  });
}

Frame build_call(auto init, const auto& message) {
  const RecordSizes sizes{message.records};
  return build(init, words_beside_records(message) + sizes.message_words(), [&](auto to) {
    fill_fields(message, to);
    fill(message.records, sizes, to.initRecords());
  });
}

Frame encode_one(const DecideRequest& request) { return build_call(&Root::initDecideRequest, request); }

Frame encode_one(const DecideAnswer& answer) { return build_call(&Root::initDecideAnswer, answer); }

Frame encode_one(const FollowerCall& call) {
  return build(&Root::initFollowerCall, words_of(call), [&](auto to) { fill_fields(call, to); });
}

Frame encode_one(const FollowerUpdate& update) {
  return build(&Root::initFollowerUpdate, words_of(update), [&](auto to) { fill_fields(update, to); });
}

Frame encode_one(const Repetition& part) {
  const RecordSizes sizes{part.records};
  return build(&Root::initRepetition, sizes.message_words(), [&](auto to) {
    to.setId(std::to_underlying(part.id));
    to.setDeadline(part.deadline.raw);
    to.setSentTo(static_cast<std::uint64_t>(part.sent_to));
    fill(part.records, sizes, to.initRecords());
  });
}

Frame encode_one(const Claim& claim) {
  const RecordSizes sizes{claim.records};
  const std::string_view loaded = claim.result.value ? claim.result.value->value() : std::string_view{};
  GEOLRU_CHECK(loaded.size() <= limits::whole_value_bytes_max);
  return build(&Root::initClaim, sizes.message_words() + words(loaded.size()), [&](auto to) {
    to.setHash(std::to_underlying(claim.hash));
    to.setKind(static_cast<schema::ClaimKind>(claim.kind));
    to.setAsOf(claim.above.as_of.raw);
    to.setOrigin(to_wire(claim.above.origin));
    to.setOrSame(claim.or_same);
    to.setIsHeld(claim.is_held);
    to.setIsPassedOn(claim.is_passed_on);
    fill(claim.records, sizes, to.initRecords());
    to.setTicket(claim.ticket);
    to.setRoundTicket(claim.round_ticket);
    to.setLease(claim.lease);
    to.setResult(static_cast<schema::LoadResult>(claim.result.kind));
    if (!loaded.empty()) to.setLoaded(kj::arrayPtr(loaded.data(), loaded.size()).asBytes());
  });
}

}  // namespace

Frame encode_packed(const Message& message) {
  if (const auto* records = std::get_if<Records>(&message)) return encode_one(*records, true);
  if (const auto* fetched = std::get_if<Fetched>(&message)) return encode_one(*fetched, true);
  return encode(message);
}

Frame encode(const Message& message) {
  return std::visit([](const auto& one) { return encode_one(one); }, message);
}

}  // namespace geolru::gossip
