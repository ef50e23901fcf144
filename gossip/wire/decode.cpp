// gossip/wire/decode.cpp – decodes untrusted bytes. Cap'n Proto checks the pointers, and this file checks the
// values. A failed check throws Malformed, which decode() returns as Rejected. The decoder follows each
// pointer once, so a valid message never needs more reading than its own size. That size is therefore the
// traversal limit, which rejects a message that multiplies the work by aiming many pointers at the same data.
#include <algorithm>
#include <array>
#include <utility>

#include <capnp/any.h>
#include <capnp/serialize-packed.h>
#include <kj/exception.h>
#include <message.capnp.h>

#include "gossip/wire/bounds.hpp"
#include "gossip/wire/codec.hpp"
#include "gossip/wire/decide_fields.hpp"
#include "gossip/wire/decoding.hpp"
#include "gossip/wire/frame.hpp"
#include "gossip/wire/rows.hpp"

namespace geolru::gossip {
namespace {

using namespace decoding;

constexpr std::size_t word = sizeof(capnp::word);

struct Reading {
  const DecodeRules& rules;
  bool has_unknown_fields = false;
  /// The unread bytes after a packed message. The unpacked message is temporary, so no view may point into it.
  std::optional<std::string_view> trailer = std::nullopt;

  /// Sets `has_unknown_fields` if the struct is larger than this node's schema defines. Returns `from`.
  template <typename Reader>
  Reader inspect(Reader from) {
    const capnp::AnyStruct::Reader all = capnp::toAny(from);
    const std::size_t words = all.getDataSection().size() / word + all.getPointerSection().size();
    has_unknown_fields = has_unknown_fields || words > capnp::sizeInWords<capnp::FromReader<Reader>>();
    return from;
  }
};

std::string text(capnp::Text::Reader from, std::size_t bytes_max) {
  require(from.size() <= bytes_max, "a text too long");
  return {from.cStr(), from.size()};
}

std::string name(capnp::Text::Reader from) { return text(from, limits::name_bytes_max); }
std::string address(capnp::Text::Reader from) { return text(from, limits::address_bytes_max); }

WallMs wall(std::uint64_t from) {
  require(from <= wall_ms_max, "a wall time out of bounds");
  return WallMs{Ms{static_cast<Ms::rep>(from)}};
}

Stamp stamp(schema::OriginStamp::Reader from) { return {Hlc{from.getHlc()}, origin(from.getOrigin())}; }

Hello decode_one(schema::Hello::Reader from) {
  Hello to;
  to.version = from.getVersion();
  to.cluster = name(from.getCluster());
  to.max_ttl = Ms{from.getMaxTtlMs()};
  to.max_drift = Ms{from.getMaxDriftMs()};
  require(to.max_drift <= limits::max_drift_limit, "a drift out of bounds");
  to.origin = origin(from.getOrigin());
  to.region = name(from.getRegion());
  to.name = name(from.getName());
  to.address = address(from.getAddress());
  to.wall = wall(from.getWallMs());
  to.seen_as = address(from.getSeenAs());
  to.member_stamp = Hlc{from.getMemberStamp()};
  to.lifetime = Ms{from.getLifetimeMs()};
  to.origins_hash = from.getOriginsHash();
  to.began = wall(from.getBeganMs());
  const std::uint32_t lowest = from.getVersionLowest();
  to.version_lowest = lowest == 0 ? to.version : lowest;
  require(to.version_lowest <= to.version, "versions that make no sense");
  to.capacity = from.getCapacity();
  to.identity = from.getIdentity();
  to.compresses = from.getCompresses();
  to.follows = from.getFollows();
  to.serves = from.getServes();
  to.zone = name(from.getZone());
  to.other_max_ttl = Ms{from.getOtherMaxTtlMs()};
  to.key_rules = from.getKeyRules();
  to.is_second = from.getIsSecond();
  return to;
}

Goodbye decode_one(schema::Goodbye::Reader from) {
  return {text(from.getReason(), reason_bytes_max), from.getLeaving()};
}

Members decode_one(schema::Members::Reader from, Reading& reading) {
  const auto list = from.getMembers();
  require(list.size() <= limits::members_max, "too many members");
  Members to{.are_news = from.getAreNews()};
  to.members.reserve(list.size());
  for (const auto entry : list) {
    const auto member = reading.inspect(entry);
    to.members.push_back({.origin = origin(member.getOrigin()),
                          .stamp = Hlc{member.getStamp()},
                          .lifetime = Ms{member.getLifetimeMs()},
                          .left = member.getLeft(),
                          .began = wall(member.getBeganMs()),
                          .region = name(member.getRegion()),
                          .name = name(member.getName()),
                          .address = address(member.getAddress()),
                          .capacity = member.getCapacity(),
                          .returns = member.getReturns(),
                          .never_wrote = member.getNeverWrote(),
                          .serves = member.getServes(),
                          .zone = name(member.getZone()),
                          .version = member.getVersion()});
  }
  return to;
}

RestoreStatus restore_status(schema::RestoreStatus::Reader from) {
  const auto origins = [](capnp::List<std::uint64_t>::Reader list) {
    require(list.size() <= RestoreStatus::runs_max, "too many runs");
    std::vector<Origin> to;
    to.reserve(list.size());
    for (const std::uint64_t each : list) to.push_back(origin(each));
    return to;
  };
  return {.is_unconfirmed = from.getUnconfirmed(),
          .revision = from.getRevision(),
          .witnessed = wall(from.getWitnessedMs()).time_since_epoch(),
          .awaited = origins(from.getAwaited()),
          .included = origins(from.getIncluded())};
}

AbsentRegions absent_regions(capnp::List<schema::AbsentRegion>::Reader from) {
  require(from.size() <= absent_regions_max, "too many regions");
  AbsentRegions to;
  for (const auto region : from) to.emplace(name(region.getName()), wall(region.getAcknowledgedMs()));
  return to;
}

Digest decode_one(schema::Digest::Reader from) {
  require(from.getRequest() <= schema::Request::REPORT, "an unknown wish");
  require(from.getRole() <= schema::Role::INGRESS, "an unknown role");
  auto known = unpack_times(bytes(from.getKnown()));
  require(known.has_value(), "times that make no sense");
  return {.known = *std::move(known),
          .watermarks = stamps(from.getWatermarks()),
          .gc_horizons = stamps(from.getGcHorizons()),
          .request = static_cast<Request>(from.getRequest()),
          .resync_up_to = Hlc{from.getResyncUpTo()},
          .members_hash = from.getMembersHash(),
          .role = static_cast<Role>(from.getRole()),
          .quarantined = from.getQuarantined(),
          .begins = from.getBegins(),
          .resumes = from.getResumes(),
          .resume_token = resume_token(from.getResumeToken()),
          .requests = from.getRequests(),
          .restore_status = restore_status(from.getRestoreStatus()),
          .absent = absent_regions(from.getAbsent()),
          .replays = from.getReplays(),
          .cancels = from.getCancels(),
          .wanted = Origin{from.getWanted()},
          .continues = from.getContinues()};
}

Heartbeat decode_one(schema::Heartbeat::Reader from) {
  return {.stream = from.getStream(),
          .complete = from.getComplete(),
          .resync = from.getResync(),
          .watermarks = stamps(from.getWatermarks()),
          .gc_horizons = stamps(from.getGcHorizons()),
          .acknowledged = stamps(from.getAcknowledged()),
          .answer = from.getAnswer(),
          .wall = wall(from.getWallMs()),
          .ping = from.getPing(),
          .pong = from.getPong(),
          .held_ms = from.getHeldMs(),
          .lacks_values = from.getLacksValues(),
          .noticed = Hlc{from.getNoticed()},
          .skips_follower = from.getSkipsFollower(),
          .awaits_value = Hlc{from.getAwaitsValue()},
          .slow_follower = name(from.getSlowFollower()),
          .holds_all = from.getHoldsAll(),
          .scanned_percent = from.getScannedPercent(),
          .kept_horizons = stamps(from.getKeptHorizons())};
}

Receipt decode_one(schema::Receipt::Reader from) {
  return {.bytes = from.getBytes(), .sent_at = from.getSentAt()};
}

CatchUpNotice decode_one(schema::CatchUpNotice::Reader from) {
  return {.is_complete = from.getIsComplete(),
          .is_settled = from.getIsSettled(),
          .round_bytes = from.getRoundBytes(),
          .declines = from.getDeclines()};
}

Acknowledgements decode_one(schema::Acknowledgements::Reader from) {
  return {.awaited = Hlc{from.getAwaited()}, .by_peer = stamps(from.getByPeer())};
}

Refused decode_one(schema::Refused::Reader from, Reading& reading) {
  return {from.getStream(), stamp(reading.inspect(from.getStamp())), from.getWaitMs()};
}

Fetch decode_one(schema::Fetch::Reader from) {
  const auto hashes = from.getHashes();
  const auto as_ofs = from.getAsOfs();
  const auto origins = from.getOrigins();
  require(hashes.size() <= limits::records_per_frame_max, "too many wishes");
  require(as_ofs.size() == hashes.size() && origins.size() == hashes.size(), "a column of another length");
  Fetch to{.whole = from.getWhole(), .or_newer = from.getOrNewer()};
  to.wanted.reserve(hashes.size());
  for (unsigned i = 0; i < hashes.size(); ++i) {
    const bool is_any = to.or_newer && origins[i] == 0 && as_ofs[i] == 0;
    const auto version = is_any ? crdt::Version{} : crdt::Version{Hlc{as_ofs[i]}, origin(origins[i])};
    to.wanted.push_back({crdt::KeyHash{hashes[i]}, version});
  }
  return to;
}

ReadReport decode_one(schema::ReadReport::Reader from) {
  return {key_hashes(from.getHashes(), "too many reads")};
}

ReceivedFetched decode_one(schema::Fetched::Reader from, Reading& reading) {
  ReceivedFetched to{.missing = key_hashes(from.getMissing(), "too many answers"), .whole = from.getWhole()};
  to.records = decode_records(reading.inspect(from.getRecords()), reading.rules, reading.trailer).records;
  for (const crdt::Incoming& record : to.records)
    require(record.has_value || record.large_bytes != 0 || to.whole, "a value that is none");
  return to;
}

KeyVersion wanted(const auto& from) {
  return {crdt::KeyHash{from.getHash()}, {Hlc{from.getAsOf()}, origin(from.getOrigin())}};
}

ListKeys decode_one(schema::ListKeys::Reader from) {
  const std::string_view prefix = chars(from.getPrefix());
  require(from.getCount() >= 1 && from.getCount() <= listed_keys_max, "a count of keys out of range");
  require(prefix.size() <= limits::key_bytes_max, "a prefix too long");
  return {from.getId(), from.getPosition(), from.getCount(), std::string{prefix}};
}

KeyList decode_one(schema::KeyList::Reader from, Reading& reading) {
  const auto list = from.getEntries();
  // A page may end a few keys late, because positions are rounded.
  require(list.size() <= 2 * listed_keys_max, "too many keys");
  KeyList to{from.getId(), from.getNext()};
  for (const auto entry : list) {
    const auto listed = reading.inspect(entry);
    const std::string_view key = chars(listed.getKey());
    require(key.size() <= limits::key_bytes_max, "a key too long");
    to.entries.push_back(
        {std::string{key}, crdt::decode_ttl(listed.getTtlMs()), listed.getValueBytes(), listed.getIsHash()});
  }
  return to;
}

ChunkRequest decode_one(schema::ChunkRequest::Reader from) {
  return {.wanted = wanted(from), .offset = from.getOffset(), .begins = from.getBegins()};
}

ReceivedChunk decode_one(schema::Chunk::Reader from) {
  ReceivedChunk to{.wanted = wanted(from),
                   .offset = from.getOffset(),
                   .content_hash = from.getContentHash(),
                   .key_bytes = from.getKeySize(),
                   .value_bytes = from.getValueSize(),
                   .bytes = chars(from.getBytes()),
                   .precedes_record = from.getPrecedesRecord()};
  if (to.bytes.empty()) return to;
  const std::size_t content = std::size_t{to.key_bytes} + to.value_bytes;
  require(to.key_bytes <= limits::key_bytes_max && is_large(to.value_bytes), "a size out of bounds");
  require(to.offset < content, "a piece of nothing");
  if (const std::size_t rest = content - to.offset;
      rest <= limits::chunk_bytes_max && rest < to.bytes.size()) {
    to.attributes = to.bytes.substr(rest);
    to.bytes = to.bytes.substr(0, rest);
    require(crdt::are_valid_attributes(to.attributes, to.value_bytes), "invalid attributes");
  }
  const std::size_t size = std::min(content - to.offset, limits::chunk_bytes_max);
  require(to.precedes_record ? to.bytes.size() <= size : to.bytes.size() == size, "a piece of another size");
  return to;
}

crdt::AuditRange range(schema::AuditRange::Reader from) {
  crdt::AuditRange to{.above = Hlc{from.getAbove()},
                      .up_to = Hlc{from.getUpTo()},
                      .slice_bits = from.getSliceBits(),
                      .slice = from.getSlice(),
                      .part_bits = from.getPartBits()};
  using Range = crdt::AuditRange;
  require(to.slice_bits <= Range::slice_bits_max && to.part_bits <= Range::part_bits_max,
          "a range in too many pieces");
  require(std::uint64_t{to.slice} >> to.slice_bits == 0, "a slice that is none");
  return to;
}

crdt::Parts parts(capnp::List<std::uint16_t>::Reader from, const crdt::AuditRange& range) {
  crdt::Parts to;
  to.reserve(std::min<std::size_t>(from.size(), range.parts()));
  for (const std::uint16_t part : from) {
    require(part < range.parts() && (to.empty() || to.back() < part), "a part out of place");
    to.push_back(part);
  }
  return to;
}

Audit decode_one(schema::Audit::Reader from, Reading& reading) {
  Audit to{.range = range(reading.inspect(from.getRange())), .key = from.getKey(), .again = from.getAgain()};
  to.parts = parts(from.getParts(), to.range);
  const auto high = from.getSumsHigh();
  const auto low = from.getSumsLow();
  require(high.size() == to.parts.size() && low.size() == to.parts.size(), "a column of another length");
  for (unsigned i = 0; i < high.size(); ++i) to.sums.push_back({.high = high[i], .low = low[i]});
  return to;
}

ReceivedVersions decode_one(schema::Versions::Reader from, Reading& reading) {
  ReceivedVersions to{.range = range(reading.inspect(from.getRange())), .answer = from.getAnswer()};
  to.parts = parts(from.getParts(), to.range);
  to.records = decode_records(reading.inspect(from.getRecords()), reading.rules, reading.trailer).records;
  for (const crdt::Incoming& record : to.records)
    require(!record.has_value && record.large_bytes == 0, "a value where none belongs");
  return to;
}

ReceivedRepetition decode_one(schema::Repetition::Reader from, Reading& reading) {
  ReceivedRepetition to{CallId{from.getId()}, Hlc{from.getDeadline()}, {}, Origin{from.getSentTo()}};
  to.records = decode_records(reading.inspect(from.getRecords()), reading.rules, reading.trailer).records;
  for (const crdt::Incoming& record : to.records)
    require(record.large_bytes == 0 && !record.is_held, "a repeated write whose value is elsewhere");
  return to;
}

ReceivedClaim decode_one(schema::Claim::Reader from, Reading& reading) {
  require(from.getKind() <= schema::ClaimKind::RESULT, "an unknown claim");
  require(from.getResult() <= schema::LoadResult::WITHHELD, "an unknown result of a load");
  ReceivedClaim to{.hash = crdt::KeyHash{from.getHash()},
                   .kind = static_cast<Claim::Kind>(from.getKind()),
                   .above = {Hlc{from.getAsOf()}, Origin{from.getOrigin()}},
                   .or_same = from.getOrSame(),
                   .is_held = from.getIsHeld(),
                   .is_passed_on = from.getIsPassedOn(),
                   .ticket = from.getTicket(),
                   .round_ticket = from.getRoundTicket(),
                   .lease = from.getLease(),
                   .result = static_cast<LoadResult::Kind>(from.getResult())};
  to.loaded = chars(from.getLoaded());
  require(to.loaded.size() <= limits::whole_value_bytes_max, "a loaded value too long");
  to.records = decode_records(reading.inspect(from.getRecords()), reading.rules, reading.trailer).records;
  require(to.records.size() <= 1, "too many records");
  for (const crdt::Incoming& record : to.records)
    require(record.has_value && record.meta.hash == to.hash, "a record of something else");
  return to;
}

ReceivedHandover decode_one(schema::Handover::Reader from, Reading& reading) {
  require(from.getKind() <= schema::HandoverKind::LACKS, "an unknown kind of hand-over");
  require(from.getBand() < crdt::UseOrder::bands, "a band out of bounds");
  ReceivedHandover to{.kind = static_cast<HandoverKind>(from.getKind()), .band = from.getBand()};
  to.held = {.owners = from.getHeldOwners(), .up_to = Hlc{from.getHeldUpTo()}};
  to.records = decode_records(reading.inspect(from.getRecords()), reading.rules, reading.trailer).records;
  const auto marks = from.getMarks();
  require(marks.size() <= limits::records_per_frame_max, "too many marks");
  const bool is_answer = to.kind == HandoverKind::want || to.kind == HandoverKind::lacks;
  const bool is_spare = to.kind == HandoverKind::spare;
  require(is_answer || marks.size() == (is_spare ? 0 : to.records.size()), "a column of another length");
  for (const bool mark : marks) to.marks.push_back(mark);
  for (const crdt::Incoming& record : to.records) {
    const bool has_value = record.has_value || record.large_bytes != 0;
    require((is_spare || has_value == (to.kind == HandoverKind::values)) && !record.meta.deleted,
            "a record that does not suit its kind of hand-over");
  }
  return to;
}

Candidacy decode_one(schema::Candidacy::Reader from) {
  return {enumerator_up_to(Rank::full, from.getRank()),
          from.getTerm(),
          from.getYieldsTo(),
          Hlc{from.getAfter()},
          from.getIsJoining(),
          from.getStandsAside(),
          from.getIsCold()};
}

Confirmation decode_one(schema::Confirmation::Reader from) {
  return {CallId{from.getId()}, enumerator_up_to(Confirmation::Kind::skipped, from.getKind()),
          Hlc{from.getWrite()}};
}

Received decode_root(schema::Message::Reader root, Reading& reading) {
  switch (reading.inspect(root).which()) {
    case schema::Message::HELLO:
      return decode_one(reading.inspect(root.getHello()));
    case schema::Message::GOODBYE:
      return decode_one(reading.inspect(root.getGoodbye()));
    case schema::Message::MEMBERS:
      return decode_one(reading.inspect(root.getMembers()), reading);
    case schema::Message::DIGEST:
      return decode_one(reading.inspect(root.getDigest()));
    case schema::Message::RECORDS:
      return decode_records(reading.inspect(root.getRecords()), reading.rules, reading.trailer);
    case schema::Message::HEARTBEAT:
      return decode_one(reading.inspect(root.getHeartbeat()));
    case schema::Message::REFUSED:
      return decode_one(reading.inspect(root.getRefused()), reading);
    case schema::Message::FETCH:
      return decode_one(reading.inspect(root.getFetch()));
    case schema::Message::FETCHED:
      return decode_one(reading.inspect(root.getFetched()), reading);
    case schema::Message::AUDIT:
      return decode_one(reading.inspect(root.getAudit()), reading);
    case schema::Message::VERSIONS:
      return decode_one(reading.inspect(root.getVersions()), reading);
    case schema::Message::RECEIPT:
      return decode_one(reading.inspect(root.getReceipt()));
    case schema::Message::WATERMARK_REQUEST:
      return WatermarkRequest{stamp(reading.inspect(root.getWatermarkRequest()))};
    case schema::Message::HANDOVER:
      return decode_one(reading.inspect(root.getHandover()), reading);
    case schema::Message::CATCH_UP_NOTICE:
      return decode_one(reading.inspect(root.getCatchUpNotice()));
    case schema::Message::CANDIDACY:
      return decode_one(reading.inspect(root.getCandidacy()));
    case schema::Message::DECIDE_REQUEST:
      return read_fields(reading.inspect(root.getDecideRequest()), reading.rules);
    case schema::Message::DECIDE_ANSWER:
      return read_fields(reading.inspect(root.getDecideAnswer()), reading.rules);
    case schema::Message::CONFIRMATION:
      return decode_one(reading.inspect(root.getConfirmation()));
    case schema::Message::LIST_KEYS:
      return decode_one(reading.inspect(root.getListKeys()));
    case schema::Message::KEY_LIST:
      return decode_one(reading.inspect(root.getKeyList()), reading);
    case schema::Message::ACKNOWLEDGEMENTS:
      return decode_one(reading.inspect(root.getAcknowledgements()));
    case schema::Message::READ_REPORT:
      return decode_one(reading.inspect(root.getReadReport()));
    case schema::Message::FOLLOWER_CALL:
      return read_fields(reading.inspect(root.getFollowerCall()), reading.rules);
    case schema::Message::FOLLOWER_UPDATE:
      return read_fields(reading.inspect(root.getFollowerUpdate()), reading.rules);
    case schema::Message::REPETITION:
      return decode_one(reading.inspect(root.getRepetition()), reading);
    case schema::Message::CHUNK_REQUEST:
      return decode_one(reading.inspect(root.getChunkRequest()));
    case schema::Message::CHUNK:
      return decode_one(reading.inspect(root.getChunk()));
    case schema::Message::CLAIM:
      return decode_one(reading.inspect(root.getClaim()), reading);
  }
  throw Skipped{static_cast<std::uint16_t>(root.which())};  // Only a newer node knows this kind.
}

/// Returns the words of an unpacked message, including the segment table. Allows only one segment.
kj::ArrayPtr<const capnp::word> one_segment(std::span<const std::byte> payload) {
  require(payload.size() >= 2 * word, "a payload of no whole message");
  // The segment table has the layout of a frame header: the number of segments minus one, then a size.
  const auto [segments, segment_words] = read_header(payload);
  require(segments == 0, "more than one segment");
  require(segment_words == payload.size() / word - 1, "a segment of another size than its payload");
  return {reinterpret_cast<const capnp::word*>(payload.data()), payload.size() / word};
}

/// A packed message starts with a nonzero tag byte, and an unpacked message of one segment with a zero byte.
bool is_packed(std::span<const std::byte> payload) { return payload.front() != std::byte{0}; }

Received decode_packed(std::span<const std::byte> payload, Reading& reading) {
  const std::size_t words_max = unfolds_to_at_most(payload.size()) / word;
  kj::ArrayInputStream stream{{reinterpret_cast<const kj::byte*>(payload.data()), payload.size()}};
  std::array<capnp::word, 128> scratch;  // NOLINT: written before it is read
  capnp::PackedMessageReader reader{
      stream, {.traversalLimitInWords = words_max, .nestingLimit = 8}, {scratch.data(), scratch.size()}};
  require(reader.getSegment(1) == nullptr, "more than one segment");
  const auto root = reader.getRoot<schema::Message>();
  const bool has_views = root.isChunk() || root.isClaim() || root.isDecideRequest() ||
                         root.isDecideAnswer() || root.isFollowerCall() || root.isFollowerUpdate();
  require(!has_views, "a packed message with a value inside");
  const std::string_view& rest = reading.trailer.emplace(chars(stream.tryGetReadBuffer()));
  Received received = decode_root(root, reading);
  require(rest.size() < word && rest.find_first_not_of('\0') == std::string_view::npos,
          "bytes after a packed message");
  return received;
}

void check_shape(std::span<const std::byte> payload) {
  require(payload.size() <= limits::frame_bytes_max, "a payload too long");
  require(payload.size() >= word && payload.size() % word == 0, "a payload of no whole message");
  require(std::bit_cast<std::uintptr_t>(payload.data()) % word == 0, "a payload out of alignment");
}

Received decode_any(std::span<const std::byte> payload, Reading& reading) {
  check_shape(payload);
  if (is_packed(payload)) return decode_packed(payload, reading);
  const auto words = one_segment(payload);
  capnp::FlatArrayMessageReader reader{words, {.traversalLimitInWords = words.size(), .nestingLimit = 8}};
  return decode_root(reader.getRoot<schema::Message>(), reading);
}

schema::Message::Which kind_of_payload(std::span<const std::byte> payload) {
  if (!is_packed(payload))
    return capnp::FlatArrayMessageReader{one_segment(payload)}.getRoot<schema::Message>().which();
  kj::ArrayInputStream stream{{reinterpret_cast<const kj::byte*>(payload.data()), payload.size()}};
  std::array<capnp::word, 128> scratch;  // NOLINT: written before it is read
  capnp::PackedMessageReader reader{stream,
                                    {.traversalLimitInWords = unfolds_to_at_most(payload.size()) / word},
                                    {scratch.data(), scratch.size()}};
  return reader.getRoot<schema::Message>().which();
}

}  // namespace

bool carries_registers(std::span<const std::byte> payload) try {
  check_shape(payload);
  const auto which = kind_of_payload(payload);
  return which == schema::Message::RECORDS || which == schema::Message::FETCHED ||
         which == schema::Message::CHUNK || which == schema::Message::CLAIM ||
         which == schema::Message::HANDOVER || which == schema::Message::DECIDE_REQUEST ||
         which == schema::Message::DECIDE_ANSWER;
} catch (const Malformed&) {
  return false;
} catch (const kj::Exception&) {
  return false;
}

Decoded decode(std::span<const std::byte> payload, const DecodeRules& rules) try {
  Reading reading{rules};
  Decoded decoded{decode_any(payload, reading)};
  decoded.has_unknown_fields = reading.has_unknown_fields;
  return decoded;
} catch (const Skipped& skipped) {
  return skipped;
} catch (const Malformed& malformed) {
  return Rejected{malformed.reason};
} catch (const kj::Exception& exception) {
  return Rejected{std::string{"Cap'n Proto: "} + exception.getDescription().cStr()};
}

}  // namespace geolru::gossip
