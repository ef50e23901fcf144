// fuzz/peer_fuzz.cpp – an engine in front of a peer that was let in and says anything: nothing asserts, the clock stays
// where it may be, memory stays within bounds, and an honest neighbour is still served.
#include <array>
#include <limits>
#include <span>

#include "crdt/limits.hpp"
#include "fuzz/check.hpp"
#include "fuzz/input.hpp"
#include "tests/gossip/helpers.hpp"

using namespace geolru::gossip;
namespace crdt = geolru::crdt;
namespace limits = crdt::limits;
using crdt::KeyHash;

namespace {

constexpr std::size_t messages_max = 300;
constexpr std::size_t capacity_bytes = 256 << 10;
constexpr Origin follower_origin{80};

class Siege {
 public:
  explicit Siege(Input& input)
      : input_{input}, victim_{wires_.add(small({}))}, honest_{wires_.add(small({&victim_}))} {
    settle(wires_, victim_, honest_);
    for (int i = 0; i < 40; ++i) wires_.set(honest_, "honest" + std::to_string(i), std::string(4'000, 'v'));
    wires_.run(Ms{500});
  }

  void run() {
    for (std::size_t i = 0; i < messages_max && !input_.empty(); ++i) {
      act();
      check_bounds();
    }
    check_service();
  }

 private:
  static Setup small(const std::vector<const Wires::Node*>& seeds) {
    Setup setup = joining(seeds);
    setup.store.capacity_bytes = capacity_bytes;
    setup.store.max_ttl = hour;
    setup.store.shards = 1;
    setup.engine.serves_followers = true;
    return setup;
  }

  void act() {
    if (liar_ == nullptr || liar_->hung_up) {
      liar_ = &wires_.stranger(victim_);
      Hello hello = hello_of(wires_, victim_, Origin{std::uint64_t{77} + (input_.next() & 3)});
      hello.member_stamp = input_.flag() ? hlc() : Hlc{};
      hello.lifetime = Ms{number()};
      hello.origins_hash = number();
      hello.follows = is_follower_ = hello.origin == follower_origin;
      hello.is_second = is_follower_ && hello.origins_hash % 4 == 3;
      wires_.say(*liar_, hello);
      if (is_follower_) wires_.say(*liar_, FollowerCall{.forwarded = forwarded::Attach{}});
    }
    liar_->reads = input_.flag();
    const Frame frame = encode(is_follower_ ? follower_message() : message());
    for (int times = 1 << (input_.next() & 3); times > 0 && !liar_->hung_up; --times)
      wires_.say_bytes(*liar_, payload_of(frame));
    if (input_.flag()) wires_.run(Ms{4} * input_.next());
    liar_->heard.clear();
  }

  /// Near the ends of the range, near now, or anything small.
  Hlc hlc() {
    const auto small = static_cast<std::uint64_t>(input_.next());
    switch (input_.next() & 7) {
      case 0:
        return Hlc{small};
      case 1:
        return Hlc{std::numeric_limits<std::uint64_t>::max() - small};
      case 2:
        return Hlc::at(wires_.wall(victim_) + Ms{10} * small);
      case 3:
        return Hlc::at(wires_.wall(victim_) + hour * small);
      default:
        return Hlc::at(wires_.wall(victim_) - Ms{10} * small);
    }
  }
  std::uint32_t number() {
    const std::uint32_t small = input_.next();
    return (small & 1) != 0 ? small : std::numeric_limits<std::uint32_t>::max() - small;
  }
  Origin origin() {
    const std::array known{victim_.origin(), honest_.origin(), Origin{77}, Origin{78}};
    const std::uint8_t which = input_.next();
    return which < known.size() ? known[which] : Origin{1 + std::uint64_t{which} * 1'000'003};
  }
  Stamps stamps() {
    Stamps stamps;
    for (int left = input_.next() & 7; left > 0; --left) crdt::raise_stamp(stamps, origin(), hlc());
    return stamps;
  }
  KeyVersion wanted() { return {KeyHash{input_.next()}, {hlc(), origin()}}; }

  /// The low bits of a value's size choose its attributes. An empty value is an absent key.
  static crdt::EntryOptions entry_options(std::size_t size) {
    crdt::EntryOptions entry{.stale_for = Ms{size & 2}, .is_absent = size == 0};
    if ((size & 1) != 0) entry.tags.add(crdt::Tag{1});
    if ((size & 4) != 0) entry.refresh_after = Ms{1};
    return entry;
  }
  std::vector<crdt::Outgoing> records() {
    std::vector<crdt::Outgoing> records;
    for (int left = input_.next() & 15; left > 0; --left) {
      const Hlc stamp = hlc();
      const std::string key = "k" + std::to_string(input_.next() & 7);
      crdt::Outgoing record{.meta = {.hash = victim_.store->hash(key),
                                     .stamp = {stamp, origin()},
                                     .as_of = stamp,
                                     .ttl_ms = 3'600'000,
                                     .deleted = input_.flag()}};
      if (record.meta.deleted && key == "k7") record.meta.hash = crdt::tag_hash(crdt::Tag{1});
      if (!record.meta.deleted && input_.flag()) {
        const std::size_t size = input_.next();
        const crdt::EntryPlan plan{entry_options(size), Ms::zero(), Ms{size}, hour};
        record.block =
            crdt::BlockRef{crdt::Block::make(key, std::string(size * 16, 'x'), false, plan.attributes())};
      }
      records.push_back(std::move(record));
    }
    return records;
  }
  /// Ever new ones, many for a few bytes.
  std::vector<Member> members() {
    const Hlc stamp = hlc();
    const Ms lifetime{number()};
    const bool left = input_.flag();
    const std::string name(input_.next(), '\n');
    std::vector<Member> members;
    for (int more = 4 * input_.next(); more > 0; --more) {
      const std::string number = std::to_string(next_member_++);
      members.push_back({.origin = Origin{next_member_},
                         .stamp = stamp,
                         .lifetime = lifetime,
                         .left = left,
                         .region = "r" + std::to_string(next_member_ % 8),
                         .name = name,
                         .address = "host-" + number + ":1"});
    }
    return members;
  }

  /// Some ascending, all within the range.
  crdt::Parts parts(const crdt::AuditRange& range) {
    crdt::Parts parts;
    const unsigned step = 1 + input_.next();
    for (unsigned part = input_.next(); part < range.parts(); part += step)
      parts.push_back(static_cast<crdt::Parts::value_type>(part));
    return parts;
  }
  crdt::AuditRange range() {
    crdt::AuditRange range{.above = hlc(), .up_to = hlc(), .slice_bits = input_.next() % 33u};
    range.part_bits = input_.next() % 9u;
    if (range.slice_bits > 0) range.slice = number() >> (32 - range.slice_bits);
    return range;
  }
  Audit audit() {
    Audit audit{.range = range(), .key = number(), .again = input_.flag()};
    audit.parts = parts(audit.range);
    audit.sums.assign(audit.parts.size(), {.high = number(), .low = number()});
    return audit;
  }
  Versions versions() {
    Versions versions{.range = range(), .answer = input_.flag(), .records = records()};
    versions.parts = parts(versions.range);
    for (crdt::Outgoing& record : versions.records) record.block = {};
    return versions;
  }
  Claim claim() {
    Claim claim{.hash = victim_.store->hash("k" + std::to_string(input_.next() & 7)),
                .kind = static_cast<Claim::Kind>(input_.next() % 7),
                .above = {hlc(), origin()},
                .or_same = input_.flag(),
                .is_held = input_.flag(),
                .is_passed_on = input_.flag(),
                .ticket = input_.next() & 3u,
                .round_ticket = input_.next() & 3u,
                .lease = input_.next() & 3u,
                .result = {.kind = static_cast<LoadResult::Kind>(input_.next() % 5)}};
    for (crdt::Outgoing& record : records()) {
      if (!record.block || !claim.records.empty()) continue;
      claim.hash = record.meta.hash;
      claim.records.push_back(std::move(record));
    }
    return claim;
  }

  Handover handover() {
    Handover handover{.kind = static_cast<HandoverKind>(input_.next() % 8),
                      .band = static_cast<std::uint8_t>(input_.next() % crdt::UseOrder::bands)};
    for (crdt::Outgoing& record : records()) {
      if (!record.block) continue;
      const bool is_spare = handover.kind == HandoverKind::spare;
      if (is_spare ? input_.flag() : handover.kind != HandoverKind::values) record.block = {};
      handover.records.push_back(std::move(record));
      if (!is_spare) handover.marks.push_back(input_.flag());
    }
    return handover;
  }

  DecideRequest decide_request() {
    return {.id = CallId{input_.next() & 3u},
            .operation = {.key = input_.flag() ? "a" : "b",
                          .condition = static_cast<crdt::Operation::Condition>(input_.next() % 4),
                          .action = static_cast<crdt::Operation::Action>(input_.next() % 6),
                          .amount = number(),
                          .value = "1",
                          .ttl = Ms{number()} + Ms{1},
                          .keeps_expiry = input_.flag(),
                          .renewal = static_cast<crdt::Renewal>(input_.next() % 3)},
            .confirms = input_.flag(),
            .deadline = SteadyMs{Ms{number()}}};
  }

  Message message() {
    switch (input_.next() % 21) {
      case 0:
        return Digest{.watermarks = stamps(),
                      .gc_horizons = stamps(),
                      .request = static_cast<Request>(input_.next() % 6),
                      .resync_up_to = hlc(),
                      .members_hash = number(),
                      .role = static_cast<Role>(input_.next() % 3),
                      .quarantined = input_.flag(),
                      .begins = number() & 3,
                      .requests = number() & 3,
                      .replays = input_.flag(),
                      .cancels = input_.flag(),
                      .wanted = input_.flag() ? origin() : Origin::none,
                      .continues = input_.flag()};
      case 1:
        return Records{.stream = number() & 3,
                       .resync = input_.flag(),
                       .late = input_.flag(),
                       .early = input_.flag(),
                       .wants_receipt = input_.flag(),
                       .records = records()};
      case 2:
        return Heartbeat{.stream = number() & 3,
                         .complete = input_.flag(),
                         .resync = input_.flag(),
                         .watermarks = stamps(),
                         .gc_horizons = stamps(),
                         .acknowledged = stamps(),
                         .answer = input_.flag(),
                         .wall = wires_.wall(victim_) + Ms{number() & 0xffff},
                         .ping = number(),
                         .pong = number(),
                         .held_ms = number(),
                         .awaits_value = input_.flag() ? hlc() : Hlc{},
                         .slow_follower = std::string(number() & 3, static_cast<char>(number()))};
      case 3:
        return Members{.members = members(), .are_news = input_.flag()};
      case 4:
        return Refused{.stream = number() & 3, .stamp = {hlc(), origin()}, .wait_ms = number()};
      case 5:
        return Fetch{.wanted = {wanted(), wanted()}, .whole = input_.flag()};
      case 6:
        return Fetched{.missing = {KeyHash{input_.next()}}, .records = records()};
      case 7:
        return ChunkRequest{.wanted = wanted(), .offset = number(), .begins = input_.flag()};
      case 8:
        return Chunk{.wanted = wanted(), .offset = number(), .precedes_record = input_.flag()};
      case 9:
        return audit();
      case 10:
        return versions();
      case 11:
        return claim();
      case 13:
        return Receipt{.bytes = number(), .sent_at = static_cast<std::uint32_t>(number())};
      case 14:
        return WatermarkRequest{.write = {hlc(), origin()}};
      case 15:
        return handover();
      case 16:
        return CatchUpNotice{.is_complete = input_.flag(),
                             .is_settled = input_.flag(),
                             .round_bytes = static_cast<std::uint32_t>(number())};
      case 17:
        return Candidacy{static_cast<Rank>(input_.next() % 4),
                         number() & 3,
                         number() & 3,
                         hlc(),
                         input_.flag(),
                         input_.flag()};
      case 18:
        return decide_request();
      case 19:
        return DecideAnswer{.id = CallId{input_.next() & 3u},
                            .outcome = static_cast<Outcome>(input_.next() % 9)};
      case 20:
        return Confirmation{CallId{input_.next() & 3u}, static_cast<Confirmation::Kind>(input_.next() % 3),
                            hlc()};
      default:
        if (const std::uint32_t choice = input_.next(); choice >= 192) {
          if (choice >= 240) return Acknowledgements{choice % 2 == 0 ? hlc() : Hlc{}, stamps()};
          if (choice >= 224) return ReadReport{{wanted().hash, wanted().hash}};
          if (choice % 2 == 0) return ListKeys{.id = number(), .position = number(), .count = choice - 191};
          return KeyList{.id = number(), .next = number()};
        }
        return Goodbye{.reason = std::string(input_.next(), '\x1b'), .leaving = input_.flag()};
    }
  }

  /// A write with the follower's own origin is one that no member has answered.
  Repetition repetition() {
    Repetition part{CallId{input_.next() & 3U}, hlc(), records()};
    part.sent_to = origin();
    for (crdt::Outgoing& record : part.records) {
      if (input_.flag()) record.meta.stamp.origin = follower_origin;
      if (record.meta.deleted && input_.next() == 0xff) record.meta.hash = crdt::clear_hash;
    }
    return part;
  }

  Message follower_message() {
    const std::uint8_t choice = input_.next();
    if (choice >= 210) return repetition();
    if (choice % 16 == 15) return FollowerUpdate{.now = hlc(), .watermarks = stamps(), .epoch = number()};
    const DecideRequest request = std::get<DecideRequest>(Message{decide_request()});
    const CallTerms terms{.timeout = Ms{number()}, .is_alone = input_.flag(), .confirms = request.confirms};
    const crdt::KeyHash hash = input_.flag() ? victim_.store->hash(request.operation.key) : wanted().hash;
    const std::uint64_t small = input_.next() & 3U;
    const auto detail = static_cast<std::uint8_t>(input_.next() & 3);
    const auto source = input_.flag() ? std::optional{hlc().ms()} : std::nullopt;
    const Wait wait{
        {hlc(), origin()}, static_cast<Wait::Goal>(input_.next() % 3), {number() & 1, number() & 1}};
    using enum forwarded::Load::Mode;
    const std::array<ForwardedCall, 15> calls{
        forwarded::Decide{},
        forwarded::Set{},
        forwarded::Erase{{hash}},
        forwarded::Read{true, KeyKind{small}},
        forwarded::Read{false, KeyKind{small}, FetchPurpose{detail}},
        forwarded::Load{shared},
        forwarded::Load{alone},
        forwarded::Load{again},
        forwarded::Loaded{CallId{small}, LoadResult::Kind{detail}, source, small % 2 == 0},
        wait,
        forwarded::Attach{},
        forwarded::Noticed{small},
        forwarded::Hits{{hash}},
        forwarded::Leave{},
        forwarded::Probe{}};
    return FollowerCall{request.id, request.operation, terms, calls.at(choice % 16), hlc(), hash};
  }

  void check_bounds() {
    const crdt::StoreStats stats = victim_.store->stats();
    CHECK(stats.bytes <= capacity_bytes);
    CHECK((victim_.store->clock().last() <= Hlc::end_of(wires_.wall(victim_) + Ms{1'000})));
    std::size_t unsent = 0;
    for (const LinkView& link : victim_.member().links()) {
      CHECK(link.unsent <= limits::link_unsent_bytes_max);
      unsent += link.unsent;
    }
    CHECK(unsent <= limits::links_unsent_bytes_max);
    CHECK(victim_.engine->members(wires_.now(victim_)).size() <= limits::members_max * 17 / 16);
    CHECK(victim_.engine->watermarks().size() <= limits::digest_rows_max);
  }

  void check_service() {
    if (liar_ != nullptr) liar_->reads = true;
    wires_.run(Ms{5'000});
    CHECK(wires_.run_until([&] { return link_between(victim_, honest_).has_value(); }, Ms{60'000}));
    CHECK(victim_.store->check().empty());
    wires_.set(victim_, "own", "value");
    CHECK(wires_.get(victim_, "own") == "value");
  }

  Input& input_;
  Wires wires_;
  Wires::Node& victim_;
  Wires::Node& honest_;
  Wires::Stranger* liar_ = nullptr;
  bool is_follower_ = false;
  std::uint64_t next_member_ = 1'000'000;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Input input{{data, size}};
  Siege{input}.run();
  return 0;
}
