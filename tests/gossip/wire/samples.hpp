// tests/gossip/wire/samples.hpp – messages to try the codec with, and a way to compare them: as text.
// For the codec's tests and fuzzers.
#pragma once

#include <sstream>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "crdt/lineage/change.hpp"
#include "crdt/memory/block.hpp"
#include "gossip/wire/codec.hpp"

namespace geolru::gossip::samples {

inline constexpr std::uint64_t hash_seed = 7;
inline constexpr DecodeRules rules{.hash_seed = hash_seed, .takes_marks = true};
inline constexpr std::uint32_t ttl_ms = 600'000;

inline Hlc hlc(std::uint64_t n) { return Hlc{(std::uint64_t{1'700'000'000'000} << 16) + n}; }
inline Origin origin(std::uint64_t n) { return Origin{n}; }

inline crdt::Outgoing value(Stamp stamp, std::string_view key, std::string_view bytes) {
  return {{.hash = crdt::hash_key(key, hash_seed), .stamp = stamp, .as_of = stamp.hlc, .ttl_ms = ttl_ms},
          crdt::BlockRef{crdt::Block::make(key, bytes)}};
}
inline crdt::Outgoing stub(Stamp stamp, std::uint64_t hash) {
  return {{.hash = crdt::KeyHash{hash}, .stamp = stamp, .as_of = stamp.hlc, .ttl_ms = ttl_ms}, {}};
}
inline crdt::Outgoing deletion(Stamp stamp, std::uint64_t hash) {
  crdt::Outgoing record = stub(stamp, hash);
  record.meta.deleted = true;
  return record;
}
inline crdt::Outgoing as_of(crdt::Outgoing record, Hlc then) {
  record.meta.as_of = then;
  return record;
}

inline crdt::AuditRange audit_range() {
  return {.above = hlc(1), .up_to = hlc(9), .slice_bits = 3, .slice = 7, .part_bits = 2};
}

inline Hello hello() {
  return {.cluster = "shop",
          .max_ttl = std::chrono::hours{24},
          .max_drift = Ms{500},
          .origin = origin(0x0123456789abcdef),
          .region = "eu-west",
          .name = "cart-1",
          .address = "10.0.0.1:7400",
          .wall = WallMs{Ms{1'700'000'000'000}},
          .seen_as = "10.0.0.2:51234",
          .member_stamp = hlc(12),
          .lifetime = std::chrono::hours{1},
          .began = WallMs{Ms{1'600'000'000'123}},
          .origins_hash = 0xfedcba9876543210,
          .version_lowest = 5,
          .capacity = 0x1'0000'0000};
}

inline Hello second_hello() {
  Hello second = hello();
  second.follows = second.is_second = true;
  return second;
}

/// Records as they mostly are: one origin, a 16-byte key, a 100-byte value, one TTL.
inline Records plain_records(std::size_t count) {
  Records records{.stream = 3};
  for (std::size_t i = 0; i < count; ++i) {
    std::string key = "user:00000000000";
    for (std::size_t n = i, at = key.size(); n > 0; n /= 10) key[--at] = static_cast<char>('0' + n % 10);
    records.records.push_back(
        value({hlc(i), origin(1)}, key, std::string(100, static_cast<char>('a' + i % 26))));
  }
  return records;
}

/// No column is constant, and every kind of record is there.
inline Records mixed_records() {
  Records records{.stream = 4, .resync = true};
  auto& list = records.records;
  list.push_back(value({hlc(9), origin(30)}, "a key", "a value"));
  list.push_back(stub({hlc(8), origin(10)}, 0xfeed));
  list.push_back(as_of(value({hlc(9), origin(20)}, "", ""), hlc(2)));
  list.push_back(deletion({hlc(7), origin(10)}, 0));
  list.push_back(deletion({hlc(6), origin(30)}, 0xbeef));
  list.back().meta.is_ordinary = true;
  list.push_back(as_of(value({hlc(5), origin(10)}, std::string_view{"\0\xff", 2}, "v"), Hlc{}));
  list.back().meta.ttl_ms = 1;
  list.push_back(value({hlc(4), origin(30)}, "key", ""));
  return records;
}

/// Values of two sizes that travel apart, beside one that does not.
inline Records large_records() {
  Records records{.stream = 5};
  for (const std::size_t extra : {std::size_t{1}, std::size_t{0}, std::size_t{77}}) {
    const std::string bytes(extra == 0 ? 3 : crdt::limits::whole_value_bytes_max + extra, 'v');
    records.records.push_back(value({hlc(extra), origin(2)}, "key" + std::to_string(extra), bytes));
  }
  return records;
}

inline Chunk chunk(std::size_t key_bytes, std::size_t value_bytes, std::uint32_t offset) {
  return {
      .wanted = {crdt::KeyHash{9}, {hlc(9), origin(9)}},
      .offset = offset,
      .content_hash = 0x1234,
      .block = crdt::BlockRef{crdt::Block::make(std::string(key_bytes, 'k'), std::string(value_bytes, 'v'))}};
}

/// Of a resync: stubs of values that the sender holds, and how far its walk has got.
inline Records confirming_records() {
  Records records{.stream = 5, .resync = true, .late = true};
  records.records = {stub({hlc(3), origin(20)}, 0xdeed), stub({hlc(4), origin(20)}, 0xfeed)};
  records.records.front().is_held = true;
  records.resume_token = ResumeToken(crdt::limits::resume_token_bytes_max, std::byte{7});
  return records;
}

inline Claim claim_with_value() {
  Claim claim{.kind = Claim::Kind::value, .is_passed_on = true, .records = plain_records(1).records};
  claim.hash = claim.records.front().meta.hash;
  return claim;
}

/// Gives a block attributes. A key is absent if its value is empty.
inline crdt::BlockRef with_attributes(const crdt::BlockRef& block) {
  crdt::EntryOptions entry{
      .refresh_after = Ms{1'000}, .stale_for = Ms{2'000}, .is_absent = block->value().empty()};
  entry.tags.add(crdt::Tag{0x0102030405});
  entry.tags.add(crdt::Tag{0xf1f2f3f4f5});
  const crdt::EntryPlan plan{entry, Ms::zero(), Ms{5'000}, Ms{ttl_ms}};
  return crdt::BlockRef{crdt::Block::make(block->key(), block->value(), false, plan.attributes())};
}

inline Records attributed_records() {
  Records records = plain_records(3);
  records.records.push_back(value({hlc(4), origin(1)}, "absent", ""));
  for (const std::size_t i : {1, 3}) records.records[i].block = with_attributes(records.records[i].block);
  return records;
}

/// Two counters, of which the second has attributes too.
inline Records counter_records() {
  Records records{
      .records = {value({hlc(4), origin(1)}, "visits", "7"), value({hlc(5), origin(1)}, "calls", "7")}};
  records.records[1].block = with_attributes(records.records[1].block);
  for (crdt::Outgoing& record : records.records) {
    const crdt::Block& plain = *record.block;
    const crdt::LineageChange change{record.meta.stamp, plain.value(), false, Spelling::decimal, 2};
    record.block =
        crdt::BlockRef{crdt::Block::make(plain.key(), plain.value(), false, plain.attributes().bytes(),
                                         crdt::created_lineage(change, hlc(2), hlc(1)))};
  }
  return records;
}

inline Chunk attributed_chunk() {
  Chunk last = chunk(7, 262'145, 262'144);
  last.block = with_attributes(last.block);
  return last;
}

inline DecideRequest decide_request() {
  DecideRequest request{.id = CallId{4},
                        .operation = {.key = "visits",
                                      .condition = crdt::Operation::Condition::unchanged,
                                      .action = crdt::Operation::Action::amend,
                                      .seen = 0x0123456789abcdef,
                                      .amount = -3,
                                      .value = "17",
                                      .ttl = Ms{9'000},
                                      .entry = {.refresh_after = Ms{500}, .stale_for = Ms{2'000}},
                                      .keeps_expiry = true,
                                      .renewal = crdt::Renewal::half,
                                      .lost = crdt::Version{hlc(4), origin(4)}},
                        .confirms = true,
                        .records = {stub({hlc(4), origin(4)}, 4)}};
  request.operation.entry.tags.add(crdt::Tag{77});
  request.records.front().meta.hash = crdt::hash_key("visits", rules.hash_seed);
  return request;
}

inline std::vector<Message> all() {
  const auto member = [](std::uint64_t n, bool left, std::string at) {
    return Member{origin(n),
                  hlc(n),
                  std::chrono::minutes{5},
                  left,
                  WallMs{Ms{1'600'000'000'000}},
                  "eu",
                  "node " + std::to_string(n),
                  std::move(at),
                  n << 20};
  };
  return {
      hello(),
      Goodbye{.reason = "another cluster", .leaving = true},
      Members{{member(1, false, "[::1]:7400"), member(2, true, "")}},
      Members{{member(1, false, "[::1]:7400")}, true},
      Members{},
      Digest{{hlc(1), {}, hlc(0)},
             {{origin(2), hlc(4)}, {origin(9), hlc(std::uint64_t{7} << 40)}},
             {{origin(1), {}}, {origin(9), hlc(1)}},
             Request::resync,
             hlc(5),
             0xabcdef,
             Role::ingress,
             true,
             77,
             true,
             {std::byte{1}, std::byte{0}, std::byte{255}},
             3},
      Digest{.known = {Hlc{1}, Hlc{~std::uint64_t{0}}}},
      Digest{},
      Digest{.request = Request::report},
      Digest{.request = Request::catch_up, .replays = true},
      Digest{.request = Request::push, .cancels = true, .wanted = origin(7)},
      Digest{.begins = 1, .restore_status = {true, 3, Ms{90'000}, {origin(2), origin(9)}, {origin(4)}}},
      Members{.members = {{.origin = origin(3), .stamp = hlc(1), .left = true, .returns = true}}},
      Hello{.max_ttl = Ms{1},
            .origin = origin(1),
            .version_lowest = 5,
            .zone = "eu-west-1a",
            .other_max_ttl = Ms{2},
            .key_rules = 3},
      Members{.members = {{.origin = origin(4), .stamp = hlc(1), .zone = "eu-west-1a", .version = 11}}},
      Digest{.absent = {{"ap", WallMs{Ms{1'600'000'000'000}}}, {"us-east", WallMs{}}}},
      plain_records(5),
      plain_records(1),
      mixed_records(),
      large_records(),
      ChunkRequest{.wanted = {crdt::KeyHash{8}, {hlc(8), origin(8)}}, .offset = 65'536, .begins = true},
      ChunkRequest{.wanted = {crdt::KeyHash{8}, {hlc(8), origin(8)}}},
      chunk(7, 262'145, 262'144),  // the last, of 8 bytes
      Chunk{.wanted = {crdt::KeyHash{8}, {hlc(8), origin(8)}}, .offset = 3},
      confirming_records(),
      attributed_records(),
      attributed_chunk(),
      counter_records(),
      DecideRequest{.operation = {.key = "k", .spelling = Spelling::pickle, .edited_fields = "names"}},
      DecideRequest{.manner = {true, true, true}, .is_repeated = true, .after = hlc(3)},
      DecideAnswer{.lineage = "of a held value"},
      Records{},
      Heartbeat{.stream = 8,
                .complete = true,
                .watermarks = {{origin(1), hlc(1)}, {origin(2), hlc(2)}},
                .gc_horizons = {{origin(1), hlc(0)}},
                .acknowledged = {{origin(3), hlc(3)}},
                .answer = true,
                .wall = WallMs{Ms{1'700'000'000'001}},
                .ping = 11,
                .pong = 12,
                .held_ms = 13},
      Heartbeat{.resync = true, .kept_horizons = {{origin(1), hlc(0)}}},
      Heartbeat{.lacks_values = true},
      Refused{.stream = 5, .stamp = {hlc(77), origin(6)}, .wait_ms = 88},
      Records{.early = true, .records = plain_records(2).records},
      Records{.stream = 2, .wants_receipt = true, .records = plain_records(1).records},
      Receipt{.bytes = 123'456'789'012, .sent_at = 4'000'000'000},
      WatermarkRequest{.write = {hlc(78), origin(6)}},
      Handover{.held = {.owners = 0x0123456789abcdef, .up_to = hlc(7)}},
      Handover{.kind = HandoverKind::offer, .marks = {true}, .records = {stub({hlc(7), origin(7)}, 7)}},
      Handover{.kind = HandoverKind::want, .marks = {false, true, true}},
      Handover{.kind = HandoverKind::values,
               .band = 7,
               .marks = {true, false},
               .records = plain_records(2).records},
      Handover{.kind = HandoverKind::spare, .records = plain_records(2).records},
      Handover{.kind = HandoverKind::lacks, .marks = {true, false}},
      CatchUpNotice{.is_complete = true},
      CatchUpNotice{.is_settled = true, .round_bytes = 70'000},
      ListKeys{.id = 3, .position = 1ULL << 50, .count = 100, .prefix = "page:"},
      KeyList{.id = 3, .next = 7, .entries = {{"page:1", Ms{5'000}, 9, true}, {"", Ms{1}, 0, false}}},
      Acknowledgements{.awaited = hlc(79)},
      Acknowledgements{.by_peer = {{origin(2), hlc(80)}, {origin(7), hlc(79)}}},
      ReadReport{{crdt::KeyHash{1}, crdt::KeyHash{0xfedcba9876543210}}},
      Candidacy{.is_joining = true, .stands_aside = true, .is_cold = true},
      DecideRequest{.operation = {.key = "late"}, .deadline = SteadyMs{Ms{123'456}}},
      DecideRequest{.operation = {.key = "large", .value = "part", .expires = WallMs{Ms{654'321}}},
                    .large_bytes = 300'000,
                    .offset = 299'996},
      DecideAnswer{.outcome = Outcome::more},
      Members{.members = {{.origin = origin(3), .left = true, .never_wrote = true, .serves = true}}},
      Heartbeat{.noticed = hlc(5), .skips_follower = true, .awaits_value = hlc(4), .slow_follower = "web-1"},
      FollowerCall{},
      FollowerCall{CallId{7},
                   {.key = "k", .value = "v"},
                   {.timeout = Ms{9}, .is_alone = true, .confirms = true},
                   forwarded::Loaded{CallId{4}, LoadResult::Kind::nothing, WallMs{Ms{6}}},
                   hlc(8)},
      FollowerCall{.forwarded = forwarded::Set{}, .hash = crdt::KeyHash{3}},
      FollowerCall{.forwarded = forwarded::Erase{{crdt::KeyHash{3}, crdt::KeyHash{4}}},
                   .hash = crdt::KeyHash{3}},
      FollowerCall{.forwarded = forwarded::Erase::of("k", crdt::hash_key("k", hash_seed)),
                   .hash = crdt::hash_key("k", hash_seed)},
      FollowerCall{.forwarded = forwarded::Read{true}, .hash = crdt::KeyHash{3}},
      FollowerCall{.forwarded = forwarded::Read{false, KeyKind{4}, FetchPurpose{2}, LoaderTime{5}},
                   .hash = crdt::KeyHash{3}},
      FollowerCall{.forwarded = forwarded::Load{forwarded::Load::Mode::shared, LoaderTime{5}}},
      FollowerCall{.forwarded = forwarded::Load{forwarded::Load::Mode::alone}},
      FollowerCall{.forwarded = forwarded::Load{forwarded::Load::Mode::again}},
      FollowerCall{.forwarded = Wait{{hlc(1), origin(2)}, Wait::Goal::applied, {1, 2}}},
      FollowerCall{.forwarded = forwarded::Attach{}},
      FollowerCall{.forwarded = forwarded::Noticed{4}},
      FollowerCall{.forwarded = forwarded::Hits{{crdt::KeyHash{3}}}, .hash = crdt::KeyHash{3}},
      FollowerCall{.forwarded = forwarded::Leave{}},
      FollowerCall{.forwarded = forwarded::Probe{}},
      FollowerCall{.operation = {.key = "k"}, .forwarded = forwarded::Load{}, .late_member = origin(2)},
      second_hello(),
      FollowerUpdate{},
      FollowerUpdate{.now = hlc(9),
                     .released = hlc(8),
                     .watermarks = {{origin(2), hlc(7)}},
                     .notices = {{crdt::KeyHash{3}, {hlc(6), origin(2)}, hlc(6), 5, true}},
                     .epoch = 4,
                     .drops_all = true,
                     .id = CallId{7},
                     .outcome = Outcome::granted,
                     .has_row = true,
                     .write = {hlc(2), origin(1)},
                     .record = crdt::Incoming{{}, true, "k", "v"},
                     .wall = WallMs{Ms{987}},
                     .is_cut_off = true},
      Repetition{},
      Repetition{CallId{7}, hlc(9), plain_records(2).records, Origin{5}},
      Fetch{},
      Fetch{{{crdt::KeyHash{1}, {hlc(1), origin(1)}}, {crdt::KeyHash{2}, {hlc(2), origin(2)}}}},
      Fetched{},
      Fetched{.missing = {crdt::KeyHash{3}, crdt::KeyHash{4}}, .records = plain_records(2).records},
      Fetch{.wanted = {{crdt::KeyHash{5}, {hlc(5), origin(5)}}}, .whole = true},
      Fetched{.records = {stub({hlc(6), origin(6)}, 6)}, .whole = true},
      Fetch{.wanted = {{crdt::KeyHash{8}, {}}, {crdt::KeyHash{9}, {hlc(9), origin(9)}}}, .or_newer = true},
      Claim{},
      Claim{
          .hash = crdt::KeyHash{7}, .kind = Claim::Kind::ask, .above = {hlc(7), origin(7)}, .or_same = true},
      Claim{.hash = crdt::KeyHash{7}, .kind = Claim::Kind::ask, .is_held = true},
      Claim{.hash = crdt::KeyHash{7}, .kind = Claim::Kind::queued},
      claim_with_value(),
      Claim{.hash = crdt::KeyHash{7}, .kind = Claim::Kind::granted, .ticket = 3, .lease = 9},
      Claim{.hash = crdt::KeyHash{7},
            .kind = Claim::Kind::result,
            .round_ticket = 2,
            .result = LoadResult::of("row")},
      Audit{},
      Audit{.range = audit_range(),
            .key = 0xfedcba9876543210,
            .again = true,
            .parts = {0, 3},
            .sums = {{.high = 1, .low = 2}, {.high = 3, .low = 4}}},
      Versions{},
      Versions{.range = audit_range(),
               .parts = {1, 2, 3},
               .answer = true,
               .records = {stub({hlc(7), origin(7)}, 7), deletion({hlc(8), origin(8)}, 8)}},
      Candidacy{.rank = Rank::spare, .term = 3, .yields_to = 2, .after = hlc(9)},
      DecideRequest{},
      decide_request(),
      DecideAnswer{},
      DecideAnswer{.id = CallId{5}, .outcome = Outcome::conflict, .records = plain_records(1).records},
      DecideAnswer{.id = CallId{6},
                   .outcome = Outcome::written,
                   .is_confirming = true,
                   .records = {deletion({hlc(8), origin(8)}, 8)},
                   .taken = ""},
      Confirmation{.id = CallId{7}, .kind = Confirmation::Kind::skipped, .write = hlc(7)}};
}

inline std::vector<crdt::Outgoing> resend(const std::vector<crdt::Incoming>& received) {
  std::vector<crdt::Outgoing> records;
  for (const crdt::Incoming& record : received) {
    crdt::BlockRef block;
    if (record.has_value)
      block = crdt::BlockRef{
          crdt::Block::make(record.key, record.value, false, record.attributes, record.lineage)};
    if (record.large_bytes != 0)
      block = crdt::BlockRef{crdt::Block::make({}, std::string(record.large_bytes, 'v'))};
    records.push_back({record.meta, std::move(block), record.is_held});
  }
  return records;
}

/// What was received, as it would be sent on.
inline Message resend(const Received& received) {
  return std::visit(
      [](const auto& message) -> Message {
        if constexpr (std::is_same_v<std::decay_t<decltype(message)>, ReceivedRecords>) {
          return Records{.stream = message.stream,
                         .resync = message.resync,
                         .late = message.late,
                         .early = message.early,
                         .wants_receipt = message.wants_receipt,
                         .records = resend(message.records),
                         .resume_token = message.resume_token};
        } else if constexpr (std::is_same_v<std::decay_t<decltype(message)>, ReceivedFetched>) {
          return Fetched{
              .missing = message.missing, .records = resend(message.records), .whole = message.whole};
        } else if constexpr (std::is_same_v<std::decay_t<decltype(message)>, ReceivedVersions>) {
          return Versions{.range = message.range,
                          .parts = message.parts,
                          .answer = message.answer,
                          .records = resend(message.records)};
        } else if constexpr (std::is_same_v<std::decay_t<decltype(message)>, ReceivedHandover>) {
          return Handover{message.kind, message.band, message.marks, resend(message.records), message.held};
        } else if constexpr (std::is_same_v<std::decay_t<decltype(message)>, ReceivedRepetition>) {
          return Repetition{message.id, message.deadline, resend(message.records), message.sent_to};
        } else if constexpr (std::is_same_v<std::decay_t<decltype(message)>, ReceivedDecideRequest>) {
          return DecideRequest{
              message.id,          message.operation,   message.confirms, resend(message.records),
              message.deadline,    message.large_bytes, message.offset,   message.manner,
              message.is_repeated, message.after};
        } else if constexpr (std::is_same_v<std::decay_t<decltype(message)>, ReceivedDecideAnswer>) {
          return DecideAnswer{
              message.id,    message.outcome,    message.is_confirming, resend(message.records),
              message.taken, message.attributes, message.lineage};
        } else if constexpr (std::is_same_v<std::decay_t<decltype(message)>, ReceivedClaim>) {
          return Claim{.hash = message.hash,
                       .kind = message.kind,
                       .above = message.above,
                       .or_same = message.or_same,
                       .is_held = message.is_held,
                       .is_passed_on = message.is_passed_on,
                       .records = resend(message.records),
                       .ticket = message.ticket,
                       .round_ticket = message.round_ticket,
                       .lease = message.lease,
                       .result = message.copy_result()};
        } else if constexpr (std::is_same_v<std::decay_t<decltype(message)>, ReceivedChunk>) {
          Chunk chunk{
              .wanted = message.wanted, .offset = message.offset, .content_hash = message.content_hash};
          if (message.bytes.empty()) return chunk;
          std::string content(std::size_t{message.key_bytes} + message.value_bytes, '.');
          content.replace(message.offset, message.bytes.size(), message.bytes);
          const std::string_view view = content;
          chunk.block = crdt::BlockRef{crdt::Block::make(
              view.substr(0, message.key_bytes), view.substr(message.key_bytes), false, message.attributes)};
          return chunk;
        } else {
          return message;
        }
      },
      received);
}

/// Every field of a message, so that two are equal if their texts are.
class Text {
 public:
  explicit Text(const Message& message) {
    std::visit([this](const auto& one) { add(one); }, message);
  }
  [[nodiscard]] std::string str() const { return out_.str(); }

 private:
  template <typename... Parts>
  void line(const Parts&... parts) {
    (void(out_ << parts << ' '), ...);
    out_ << '\n';
  }
  template <typename Id>
    requires std::is_enum_v<Id>
  static std::uint64_t n(Id id) {
    return static_cast<std::uint64_t>(id);
  }
  static auto n(WallMs wall) { return wall.time_since_epoch().count(); }

  void add(const Hello& m) {
    line("hello", m.version, m.max_ttl.count(), m.max_drift.count(), n(m.origin), n(m.wall));
    line(m.cluster, '|', m.region, '|', m.name, '|', m.address, '|', m.seen_as);
    line(m.member_stamp.raw, m.lifetime.count(), n(m.began), m.origins_hash, m.version_lowest, m.capacity);
    line(m.identity, m.compresses, m.zone, m.other_max_ttl.count(), m.key_rules, m.follows, m.is_second);
  }
  void add(const Goodbye& m) { line("goodbye", m.leaving, m.reason); }
  void add(const Members& m) {
    line("members");
    for (const Member& one : m.members) {
      line(n(one.origin), one.stamp.raw, one.lifetime.count(), one.left, one.returns, n(one.began));
      if (one.never_wrote || one.serves) line(one.never_wrote, one.serves);
      line(one.region, '|', one.name, '|', one.address, '|', one.capacity, one.zone, one.version);
    }
  }
  void add(const Digest& m) {
    line("digest", static_cast<int>(m.request), m.resync_up_to.raw, m.members_hash, static_cast<int>(m.role),
         m.quarantined, m.begins, m.resumes, m.requests, m.replays, m.cancels, n(m.wanted));
    line(m.restore_status.is_unconfirmed, m.restore_status.revision, m.restore_status.witnessed.count());
    for (const Origin run : m.restore_status.awaited) line("awaited", n(run));
    for (const Origin run : m.restore_status.included) line("included", n(run));
    for (const auto& [region, acknowledged] : m.absent) line("absent", region, n(acknowledged));
    add(m.resume_token);
    for (const Hlc known : m.known) line(known.raw);
    for (const Stamps* stamps : {&m.watermarks, &m.gc_horizons}) {
      for (const auto& [origin, stamp] : *stamps) line(n(origin), stamp.raw);
      line("end");
    }
  }
  void add(const Records& m) {
    line("records", m.stream, m.resync, m.late, m.early, m.wants_receipt);
    add(m.resume_token);
    add(m.records);
  }
  void add(const ResumeToken& resume_token) {
    for (const std::byte byte : resume_token) out_ << static_cast<int>(byte) << ' ';
    line("mark");
  }
  void add(const std::vector<crdt::Outgoing>& records) {
    for (const auto& [meta, block, is_held, is_written_here, is_loaded_here] : records) {
      line(static_cast<std::uint64_t>(meta.hash), meta.stamp.hlc.raw, n(meta.stamp.origin), meta.as_of.raw,
           meta.ttl_ms, meta.deleted, is_held);
      if (meta.is_ordinary) line("ordinary");
      if (!block) continue;
      if (crdt::is_large(*block)) {
        line("large", block->value().size());  // which alone is sent
      } else {
        line(block->key().size(), block->value().size(), block->key(), '|', block->value());
        if (block->has_attributes()) line("attributes", block->attributes().bytes());
        if (block->has_lineage()) line("lineage", block->lineage());
      }
    }
  }
  void add(const Heartbeat& m) {
    if (!m.noticed.is_zero() || m.skips_follower) line(m.noticed.raw, m.skips_follower);
    if (!m.awaits_value.is_zero()) line("awaits", m.awaits_value.raw);
    if (!m.slow_follower.empty()) line("slow", m.slow_follower);
    line("close", m.stream, m.complete, m.resync, m.answer, n(m.wall), m.ping, m.pong, m.held_ms);
    line(m.lacks_values);
    if (m.holds_all) line("holds all");
    if (m.scanned_percent != 0) line("scanned", int{m.scanned_percent});
    for (const Stamps* stamps : {&m.watermarks, &m.gc_horizons, &m.acknowledged, &m.kept_horizons}) {
      for (const auto& [origin, stamp] : *stamps) line(n(origin), stamp.raw);
      line("end");
    }
  }
  void add(const Fetch& m) {
    line("fetch", m.whole, m.or_newer);
    for (const auto& [hash, version] : m.wanted)
      line(static_cast<std::uint64_t>(hash), version.as_of.raw, n(version.origin));
  }
  void add(const Fetched& m) {
    line("fetched", m.whole);
    for (const crdt::KeyHash hash : m.missing) line(static_cast<std::uint64_t>(hash));
    add(m.records);
  }
  void add(const Claim& m) {
    line("claim", static_cast<std::uint64_t>(m.hash), static_cast<int>(m.kind), m.above.as_of.raw,
         n(m.above.origin), m.or_same, m.is_held, m.is_passed_on);
    line(m.ticket, m.round_ticket, m.lease, static_cast<int>(m.result.kind),
         std::string{m.result.value ? m.result.value->value() : ""});
    add(m.records);
  }
  void add(const KeyVersion& wanted) {
    line(static_cast<std::uint64_t>(wanted.hash), wanted.version.as_of.raw, n(wanted.version.origin));
  }
  void add(const ChunkRequest& m) {
    line("piece ask", m.offset, m.begins);
    add(m.wanted);
  }
  void add(const Chunk& m) {
    line("piece", m.offset);
    add(m.wanted);
    if (!m.block) return;
    line(m.content_hash, m.block->key().size(), m.block->value().size());
    line(m.block->content().substr(m.offset, crdt::limits::chunk_bytes_max));
    if (m.block->has_attributes()) line("attributes", m.block->attributes().bytes());
  }
  void add(const crdt::AuditRange& range, const crdt::Parts& parts) {
    line(range.above.raw, range.up_to.raw, range.slice_bits, range.slice, range.part_bits);
    for (const std::uint16_t part : parts) line(part);
  }
  void add(const Audit& m) {
    line("audit", m.key, m.again);
    add(m.range, m.parts);
    for (const crdt::Fingerprint& sum : m.sums) line(sum.high, sum.low);
  }
  void add(const Versions& m) {
    line("versions", m.answer);
    add(m.range, m.parts);
    add(m.records);
  }
  void add(const Handover& m) {
    line("handover", static_cast<int>(m.kind), int{m.band}, m.held.owners, m.held.up_to.raw);
    for (const bool mark : m.marks) line(mark);
    add(m.records);
  }
  void add(const CatchUpNotice& m) {
    line("catchUpNotice", m.is_complete, m.is_settled, m.round_bytes);
    if (m.declines) line("declines");
  }
  void add(const Candidacy& m) {
    line("candidacy", static_cast<int>(m.rank), m.term, m.yields_to, m.after.raw, m.is_joining,
         m.stands_aside, m.is_cold);
  }
  void add(const DecideRequest& m) {
    const crdt::Operation& o = m.operation;
    line("decideRequest", static_cast<std::uint64_t>(m.id), m.confirms, o.key, '|', o.value);
    line(static_cast<int>(o.condition), static_cast<int>(o.action), o.seen, o.amount, o.keeps_expiry);
    const crdt::EntryPlan plan{o.entry, Ms{0}, o.ttl, crdt::limits::ttl_max};
    line(static_cast<int>(o.renewal), plan.ttl().count(), plan.attributes());
    line(static_cast<int>(o.spelling), o.edited_fields);
    line(m.deadline.time_since_epoch().count(), m.large_bytes, m.offset);
    if (o.expires) line("expires", o.expires->time_since_epoch().count());
    if (o.lost) line("lost", o.lost->as_of.raw, n(o.lost->origin));
    add(m.records);
  }
  void add(const DecideAnswer& m) {
    line("decideAnswer", static_cast<std::uint64_t>(m.id), static_cast<int>(m.outcome), m.is_confirming);
    if (m.taken) line("taken", *m.taken);
    line(m.attributes, m.lineage);
    add(m.records);
  }
  void add(const Confirmation& m) {
    line("confirmation", static_cast<std::uint64_t>(m.id), static_cast<int>(m.kind), m.write.raw);
  }
  void add(const ListKeys& m) { line("listKeys", m.id, m.position, m.count, m.prefix); }
  void add(const KeyList& m) {
    line("keyList", m.id, m.next);
    for (const crdt::Listed& each : m.entries)
      line(each.key, each.ttl.count(), each.value_bytes, each.is_hash);
  }
  void add(const Acknowledgements& m) {
    line("acknowledgements", m.awaited.raw);
    for (const auto& [origin, stamp] : m.by_peer) line(n(origin), stamp.raw);
  }
  void add(const FollowerCall& m) {
    add(DecideRequest{m.id, m.operation, m.terms.confirms});
    line("followerCall", m.forwarded.index(), m.time.raw, m.terms.timeout.count(), n(m.hash),
         n(m.late_member));
    line(static_cast<int>(m.terms.reach), m.terms.alone_if_unreachable, m.terms.is_alone,
         m.terms.has_fetched);
    const auto us = [](LoaderTime time) { return time ? time->count() : -1; };
    if (const auto* e = std::get_if<forwarded::Erase>(&m.forwarded)) {
      add(ReadReport{e->hashes});
      for (const std::string& key : e->keys) line(key);
    }
    if (const auto* e = std::get_if<forwarded::Hits>(&m.forwarded)) add(ReadReport{e->hashes});
    if (const auto* e = std::get_if<forwarded::Noticed>(&m.forwarded)) line(e->epoch);
    if (const auto* e = std::get_if<forwarded::Load>(&m.forwarded))
      line(static_cast<int>(e->mode), us(e->load_time));
    if (const auto* e = std::get_if<forwarded::Read>(&m.forwarded))
      line(e->is_look, n(e->kind), static_cast<int>(e->purpose), us(e->load_time));
    if (const auto* e = std::get_if<forwarded::Loaded>(&m.forwarded))
      line(n(e->load), static_cast<int>(e->result), e->source ? e->source->time_since_epoch().count() : -1);
    if (const auto* e = std::get_if<Wait>(&m.forwarded))
      line(e->write.hlc.raw, n(e->write.origin), static_cast<int>(e->goal), e->wanted.regions,
           e->wanted.neighbours);
  }
  void add(const FollowerUpdate& m) {
    line("followerUpdate", m.now.raw, m.released.raw, m.epoch, m.drops_all, m.wants_reads);
    line(static_cast<std::uint64_t>(m.id), static_cast<int>(m.outcome), m.write.hlc.raw, n(m.write.origin));
    line(m.is_confirming, m.was_alone, m.is_taken, m.has_row, m.wall.time_since_epoch().count(),
         m.is_cut_off);
    for (const auto& [origin, stamp] : m.watermarks) line(n(origin), stamp.raw);
    for (const crdt::Meta& s : m.notices)
      line(static_cast<std::uint64_t>(s.hash), s.stamp.hlc.raw, n(s.stamp.origin), s.as_of.raw, s.ttl_ms,
           s.deleted);
    if (m.record) line(m.record->has_value, m.record->key, '|', m.record->value, '|', m.record->attributes);
  }
  void add(const Repetition& m) {
    line("repetition", static_cast<std::uint64_t>(m.id), m.deadline.raw);
    add(m.records);
  }
  void add(const ReadReport& m) {
    line("readReport");
    for (const crdt::KeyHash hash : m.hashes) line(static_cast<std::uint64_t>(hash));
  }
  void add(const Receipt& m) { line("receipt", m.bytes, m.sent_at); }
  void add(const WatermarkRequest& m) { line("watermarkRequest", m.write.hlc.raw, n(m.write.origin)); }
  void add(const Refused& m) { line("refused", m.stream, m.stamp.hlc.raw, n(m.stamp.origin), m.wait_ms); }

  std::ostringstream out_;
};

inline std::span<const std::byte> payload(const Frame& frame) {
  return std::span<const std::byte>{*frame}.subspan(crdt::limits::frame_header_bytes);
}
std::span<const std::byte> payload(Frame&&) = delete;  // what is decoded from it points into it

}  // namespace geolru::gossip::samples
