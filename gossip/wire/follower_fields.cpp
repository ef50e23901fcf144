// gossip/wire/follower_fields.cpp – encodes and decodes the fields of the messages of follower_messages.hpp.
#include <algorithm>
#include <utility>

#include "gossip/wire/columns.hpp"
#include "gossip/wire/decide_fields.hpp"
#include "gossip/wire/decoding.hpp"
#include "gossip/wire/rows.hpp"

namespace geolru::gossip {
namespace {

void fill_stub(const crdt::Meta& from, schema::FollowerUpdate::Stub::Builder to) {
  to.setHash(std::to_underlying(from.hash));
  to.setStamp(from.stamp.hlc.raw);
  to.setOrigin(std::to_underlying(from.stamp.origin));
  to.setAsOf(from.as_of.raw);
  to.setTtlMs(from.ttl_ms);
  to.setDeleted(from.deleted);
}

crdt::Meta read_stub(schema::FollowerUpdate::Stub::Reader from, const DecodeRules& rules) {
  const crdt::Meta to{crdt::KeyHash{from.getHash()},
                      {Hlc{from.getStamp()}, Origin{from.getOrigin()}},
                      Hlc{from.getAsOf()},
                      std::min(from.getTtlMs(), rules.ttl_code_max),
                      from.getDeleted()};
  decoding::require(to.as_of <= to.stamp.hlc, "a stub that makes no sense");
  return to;
}

/// The values of FollowerCall.kind in the schema.
enum class Kind : std::uint8_t {
  decide,
  set,
  erase,
  look,
  fetch,
  load,
  load_alone,
  reload,
  loaded,
  wait,
  attach,
  noticed,
  hits,
  leave,
  probe
};

std::span<const crdt::KeyHash> hashes_of(const FollowerCall& call) {
  if (const auto* erase = std::get_if<forwarded::Erase>(&call.forwarded)) return erase->hashes;
  if (const auto* hits = std::get_if<forwarded::Hits>(&call.forwarded)) return hits->hashes;
  return {&call.hash, call.hash != crdt::KeyHash{} || is<forwarded::Read>(call.forwarded) ? 1U : 0U};
}

/// Sets the fields of a forwarded call apart from its hashes, and returns its kind.
struct ForwardedCallFields {
  schema::FollowerCall::Builder to;

  Kind operator()(const forwarded::Decide&) { return Kind::decide; }
  Kind operator()(const forwarded::Set&) { return Kind::set; }
  Kind operator()(const forwarded::Attach&) { return Kind::attach; }
  Kind operator()(const forwarded::Hits&) { return Kind::hits; }
  Kind operator()(const forwarded::Leave&) { return Kind::leave; }
  Kind operator()(const forwarded::Probe&) { return Kind::probe; }
  Kind operator()(const forwarded::Erase& erase) {
    if (erase.keys.empty()) return Kind::erase;
    auto keys = to.initKeys(static_cast<unsigned>(erase.keys.size()));
    for (unsigned i = 0; i < keys.size(); ++i) keys.set(i, data_of(erase.keys[i]));
    return Kind::erase;
  }
  Kind operator()(const forwarded::Read& read) {
    to.setNumber(std::to_underlying(read.kind));
    to.setDetail(std::to_underlying(read.purpose));
    if (read.load_time) to.setLoadTimeUs(read.load_time->count());
    return read.is_look ? Kind::look : Kind::fetch;
  }
  Kind operator()(const forwarded::Load& load) {
    using enum forwarded::Load::Mode;
    if (load.load_time) to.setLoadTimeUs(load.load_time->count());
    return load.mode == shared ? Kind::load : load.mode == alone ? Kind::load_alone : Kind::reload;
  }
  Kind operator()(const forwarded::Loaded& loaded) {
    to.setNumber(std::to_underlying(loaded.load));
    to.setDetail(std::to_underlying(loaded.result));
    if (loaded.source) to.setSourceMs(std::max(loaded.source->time_since_epoch(), Ms{0}).count());
    to.setIsSourceReported(loaded.is_reported);
    return Kind::loaded;
  }
  Kind operator()(const Wait& wait) {
    to.setGoal(std::to_underlying(wait.goal));
    to.setRegions(static_cast<std::uint16_t>(std::min(wait.wanted.regions, std::size_t{UINT16_MAX})));
    to.setNeighbours(static_cast<std::uint16_t>(std::min(wait.wanted.neighbours, std::size_t{UINT16_MAX})));
    to.setAwaited(wait.write.hlc.raw);
    to.setWriter(std::to_underlying(wait.write.origin));
    return Kind::wait;
  }
  Kind operator()(const forwarded::Noticed& noticed) {
    to.setNumber(noticed.epoch);
    return Kind::noticed;
  }
};

forwarded::Erase read_erase(schema::FollowerCall::Reader from, std::vector<crdt::KeyHash> hashes,
                            const DecodeRules& rules) {
  const auto keys = from.getKeys();
  decoding::require(keys.size() == 0 || keys.size() == hashes.size(), "a wrong number of keys");
  forwarded::Erase erase{std::move(hashes)};
  erase.keys.reserve(keys.size());
  for (unsigned i = 0; i < keys.size(); ++i) {
    const std::string& key = erase.keys.emplace_back(bytes_up_to(limits::key_bytes_max, keys[i]));
    decoding::require(crdt::hash_key(key, rules.hash_seed) == erase.hashes[i], "a key of another hash");
  }
  return erase;
}

ForwardedCall read_forwarded(schema::FollowerCall::Reader from, std::vector<crdt::KeyHash> hashes, Ms timeout,
                             const DecodeRules& rules) {
  using Mode = forwarded::Load::Mode;
  const Kind kind = enumerator_up_to(Kind::probe, from.getKind());
  const LoaderTime load_time = from.getLoadTimeUs() >= 0 ? LoaderTime{from.getLoadTimeUs()} : std::nullopt;
  decoding::require(!hashes.empty() || (kind != Kind::erase && kind != Kind::look && kind != Kind::fetch),
                    "a wrong number of keys");
  if (kind == Kind::decide) return forwarded::Decide{};
  if (kind == Kind::set) return forwarded::Set{};
  if (kind == Kind::erase) return read_erase(from, std::move(hashes), rules);
  if (kind == Kind::look || kind == Kind::fetch)
    return forwarded::Read{kind == Kind::look, KeyKind{from.getNumber()},
                           enumerator_up_to(FetchPurpose{2}, from.getDetail()), load_time};
  if (kind == Kind::load) return forwarded::Load{Mode::shared, load_time};
  if (kind == Kind::load_alone) return forwarded::Load{Mode::alone, load_time};
  if (kind == Kind::reload) return forwarded::Load{Mode::again, load_time};
  if (kind == Kind::loaded)
    return forwarded::Loaded{
        CallId{from.getNumber()}, enumerator_up_to(LoadResult::Kind::failed, from.getDetail()),
        from.getSourceMs() >= 0 ? std::optional{WallMs{Ms{from.getSourceMs()}}} : std::nullopt,
        from.getIsSourceReported()};
  if (kind == Kind::wait)
    return Wait{{Hlc{from.getAwaited()}, Origin{from.getWriter()}},
                enumerator_up_to(Wait::Goal::applied, from.getGoal()),
                {from.getRegions(), from.getNeighbours()},
                timeout};
  if (kind == Kind::attach) return forwarded::Attach{};
  if (kind == Kind::noticed) return forwarded::Noticed{from.getNumber()};
  if (kind == Kind::hits) return forwarded::Hits{std::move(hashes)};
  if (kind == Kind::leave) return forwarded::Leave{};
  return forwarded::Probe{};
}

}  // namespace

std::size_t words_of(const FollowerCall& call) {
  std::size_t key_words = 0;
  if (const auto* erase = std::get_if<forwarded::Erase>(&call.forwarded)) {
    for (const std::string& key : erase->keys) key_words += 1 + words(key.size());
  }
  return capnp::sizeInWords<schema::DecideRequest>() + key_words +
         words_beside_records(DecideRequest{.operation = call.operation}) + hashes_of(call).size();
}

void fill_fields(const FollowerCall& from, schema::FollowerCall::Builder to) {
  DecideRequest request{from.id, from.operation, from.terms.confirms};
  to.setValue(data_of(std::exchange(request.operation.value, "")));
  fill_fields(request, to.initRequest());
  const std::span<const crdt::KeyHash> keys = hashes_of(from);
  auto hashes = to.initHashes(static_cast<unsigned>(keys.size()));
  for (unsigned i = 0; i < hashes.size(); ++i) hashes.set(i, static_cast<std::uint64_t>(keys[i]));
  to.setWriter(std::to_underlying(from.late_member));
  to.setKind(static_cast<std::uint8_t>(std::visit(ForwardedCallFields{to}, from.forwarded)));
  to.setReach(std::to_underlying(from.terms.reach));
  to.setAloneIfUnreachable(from.terms.alone_if_unreachable);
  to.setIsAlone(from.terms.is_alone);
  to.setHasFetched(from.terms.has_fetched);
  to.setTimeoutMs(static_cast<std::uint64_t>(std::max(from.terms.timeout, Ms{0}).count()));
  to.setTime(from.time.raw);
}

FollowerCall read_fields(schema::FollowerCall::Reader from, const DecodeRules& rules) {
  using decoding::require;
  const ReceivedDecideRequest request = read_fields(from.getRequest(), rules);
  require(std::max(from.getLoadTimeUs(), from.getSourceMs()) >> 48 <= 0 && from.getTimeoutMs() >> 48 == 0,
          "a time out of bounds");
  const CallTerms terms{.timeout = Ms{static_cast<Ms::rep>(from.getTimeoutMs())},
                        .reach = enumerator_up_to(Reach{2}, from.getReach()),
                        .alone_if_unreachable = from.getAloneIfUnreachable(),
                        .is_alone = from.getIsAlone(),
                        .has_fetched = from.getHasFetched(),
                        .confirms = request.confirms};
  FollowerCall to{request.id, request.operation, terms, {}, Hlc{from.getTime()}};
  to.operation.value = bytes_up_to(limits::value_bytes_max, from.getValue());
  std::vector<crdt::KeyHash> hashes = decoding::key_hashes(from.getHashes(), "a wrong number of keys");
  if (!hashes.empty()) to.hash = hashes.front();
  to.forwarded = read_forwarded(from, std::move(hashes), terms.timeout, rules);
  if (!is<Wait>(to.forwarded)) to.late_member = Origin{from.getWriter()};
  return to;
}

std::size_t words_of(const FollowerUpdate& update) {
  const crdt::Incoming record = update.record.value_or(crdt::Incoming{});
  return words(pack(update.watermarks).size()) + 1 +
         (update.notices.size() + (update.record ? 1 : 0)) *
             capnp::sizeInWords<schema::FollowerUpdate::Stub>() +
         words(record.key.size()) + words(record.value.size()) + words(record.attributes.size());
}

void fill_fields(const FollowerUpdate& from, schema::FollowerUpdate::Builder to) {
  to.setNow(from.now.raw);
  to.setWallMs(static_cast<std::uint64_t>(std::max(from.wall.time_since_epoch(), Ms{0}).count()));
  to.setReleased(from.released.raw);
  to.setIsCutOff(from.is_cut_off);
  if (const auto packed = pack(from.watermarks); !packed.empty())
    to.setWatermarks(kj::arrayPtr(packed.data(), packed.size()).asBytes());
  auto notices = to.initNotices(static_cast<unsigned>(from.notices.size()));
  for (unsigned i = 0; i < notices.size(); ++i) fill_stub(from.notices[i], notices[i]);
  to.setEpoch(from.epoch);
  to.setDropsAll(from.drops_all);
  to.setWantsReads(from.wants_reads);
  to.setId(std::to_underlying(from.id));
  to.setOutcome(std::to_underlying(from.outcome));
  to.setIsConfirming(from.is_confirming);
  to.setWasAlone(from.was_alone);
  to.setIsTaken(from.is_taken);
  to.setHasRow(from.has_row);
  to.setWrite(from.write.hlc.raw);
  to.setWriter(std::to_underlying(from.write.origin));
  if (!from.record) return;
  fill_stub(from.record->meta, to.initRecord());
  to.setIsValued(from.record->has_value);
  to.setKey(data_of(from.record->key));
  to.setValue(data_of(from.record->value));
  to.setAttributes(data_of(from.record->attributes));
}

FollowerUpdate read_fields(schema::FollowerUpdate::Reader from, const DecodeRules& rules) {
  Stamps watermarks = decoding::stamps(from.getWatermarks());
  decoding::require(from.getWallMs() >> 48 == 0, "a time out of bounds");
  FollowerUpdate to{.now = Hlc{from.getNow()},
                    .released = Hlc{from.getReleased()},
                    .watermarks = std::move(watermarks),
                    .epoch = from.getEpoch(),
                    .drops_all = from.getDropsAll(),
                    .wants_reads = from.getWantsReads(),
                    .id = CallId{from.getId()},
                    .outcome = enumerator_up_to(Outcome::granted, from.getOutcome()),
                    .is_confirming = from.getIsConfirming(),
                    .was_alone = from.getWasAlone(),
                    .is_taken = from.getIsTaken(),
                    .has_row = from.getHasRow(),
                    .write = {Hlc{from.getWrite()}, Origin{from.getWriter()}},
                    .wall = WallMs{Ms{static_cast<Ms::rep>(from.getWallMs())}},
                    .is_cut_off = from.getIsCutOff()};
  decoding::require(crdt::ends_call(to.outcome), "an outcome that ends no call");
  const auto notices = from.getNotices();
  decoding::require(notices.size() <= 2 * limits::notices_max, "too many notices");
  for (const auto notice : notices) to.notices.push_back(read_stub(notice, rules));
  if (!from.hasRecord()) return to;
  const crdt::Incoming record{.meta = read_stub(from.getRecord(), rules),
                              .has_value = from.getIsValued(),
                              .key = bytes_up_to(limits::key_bytes_max, from.getKey()),
                              .value = bytes_up_to(limits::value_bytes_max, from.getValue()),
                              .attributes = decoding::chars(from.getAttributes())};
  decoding::require(crdt::are_valid_attributes(record.attributes, record.value.size()) &&
                        !(record.has_value && record.meta.deleted),
                    "an invalid record");
  to.record = record;
  return to;
}

}  // namespace geolru::gossip
