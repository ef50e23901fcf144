// demo/sim/world/transcript.cpp – see transcript.hpp.
#include "demo/sim/world/transcript.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <format>
#include <utility>

#include "demo/sim/world/messages.hpp"

namespace geolru::sim {

std::string short_stamp(Hlc hlc) {
  if (hlc.is_zero()) return "0";
  const auto ms = hlc.ms().time_since_epoch().count() - 1'704'067'200'000;
  const std::string text = std::format("{}.{:03}", ms / 1000, std::abs(ms % 1000));
  const unsigned counter = static_cast<unsigned>(hlc.raw & 0xffff);
  return counter == 0 ? text : std::format("{}+{}", text, counter);
}

Transcript::Transcript(World& world, std::ostream* out) : world_{world}, out_{out} { world_.watch(*this); }

void Transcript::mix(std::uint64_t word) {
  std::uint64_t state = hash_ ^ word;
  hash_ = splitmix(state) + hash_ * 0x100000001b3;
}

std::uint64_t Transcript::hash() const {
  const auto hash_of = [](const auto& counters) {
    static_assert(std::has_unique_object_representations_v<std::decay_t<decltype(counters)>>);
    return crdt::hash_content({reinterpret_cast<const char*>(&counters), sizeof counters});
  };
  return hash_ ^ hash_of(world_.total_stats()) ^ hash_of(world_.total_store_stats());
}

void Transcript::decided(NodeId node, const gossip::Output& output) {
  const auto mix_all = [this](auto... numbers) { (mix(static_cast<std::uint64_t>(numbers)), ...); };
  mix_all(world_.now().count(), node, output.index());
  if (const auto* resolve = std::get_if<gossip::Resolve>(&output)) {
    mix_text(resolve->name);
  } else if (const auto* dial = std::get_if<gossip::Dial>(&output)) {
    mix_all(dial->link);
    mix_text(dial->address);
  } else if (const auto* send = std::get_if<gossip::Send>(&output)) {
    std::uint64_t header = 0;  // the length and the checksum
    std::memcpy(&header, send->frame->data(), sizeof header);
    mix_all(send->link, header);
  } else if (const auto* hangup = std::get_if<gossip::Disconnect>(&output)) {
    mix_all(hangup->link);
  } else if (const auto* log = std::get_if<gossip::Log>(&output)) {
    mix_all(log->severity);
    mix_text(log->text);
    constexpr std::array severities{"debug", "info", "warning", "error"};
    if (out_)
      line() << world_.name(node) << ": [" << severities[static_cast<std::size_t>(log->severity)] << "] "
             << log->text << "\n";
  } else if (const auto* ended = std::get_if<gossip::FetchEnded>(&output)) {
    mix_all(ended->hash, ended->found);
  } else if (const auto* decision = std::get_if<gossip::Decision>(&output)) {
    mix_all(decision->id, decision->outcome, decision->stamp.hlc.raw);
  } else if (const auto* confirmed = std::get_if<gossip::Confirmed>(&output)) {
    mix_all(confirmed->id, confirmed->is_everywhere);
  } else {
    const auto& claimed = std::get<gossip::Claimed>(output);
    mix_all(claimed.hash, claimed.answer, claimed.id, claimed.was_fetched);
    if (claimed.value) mix_text(claimed.value->value());
    constexpr std::array answers{" is granted the right to load ", " is told of a value of ",
                                 " loads for itself ", " takes the result of another load of "};
    if (out_ && claimed.answer != gossip::Claimed::Answer::taken)
      line() << world_.name(node) << answers[static_cast<std::size_t>(claimed.answer)] << key(claimed.hash)
             << "\n";
  }
}

std::ostream& Transcript::line() {
  return *out_ << std::format("{:10.6f} ", std::chrono::duration<double>{world_.now()}.count());
}

std::string Transcript::key(KeyHash hash) const {
  if (hash == crdt::clear_hash) return "(clear)";
  const auto it = keys_.find(std::to_underlying(hash));
  return it == keys_.end() ? "?" : it->second;
}

std::string Transcript::origin(Origin origin) const {
  const auto it = origins_.find(std::to_underlying(origin));
  return it == origins_.end() ? "?" : it->second;
}

void Transcript::wrote(NodeId node, const Write& w) {
  mix(static_cast<std::uint64_t>(world_.now().count()));
  mix(w.stamp.hlc.raw);
  mix(w.as_of.raw ^ w.id);
  // A node that has started a new incarnation by itself writes under another origin.
  auto& named = origins_[std::to_underlying(w.stamp.origin)];
  if (named.empty()) named = world_.name(node) + "'";
  if (!out_) return;
  keys_[std::to_underlying(w.hash)] = w.key;
  line() << world_.name(node) << ": " << (w.is_clear() ? "clear" : (w.deleted ? "erase " : "set ") + w.key)
         << " #" << w.id << " @" << short_stamp(w.stamp.hlc);
  if (w.as_of != w.stamp.hlc) *out_ << " as of " << short_stamp(w.as_of);
  *out_ << " ttl " << w.ttl.count() << "\n";
}

void Transcript::read(NodeId node, const std::string& key, const std::optional<std::string>& value) {
  mix(value ? World::write_id(*value) : ~std::uint64_t{node});
  if (out_) line() << world_.name(node) << ": get " << key << " = " << (value ? *value : "nothing") << "\n";
}

void Transcript::claims(NodeId node, KeyHash hash, gossip::ClaimId) {
  if (out_) line() << world_.name(node) << ": wants to load " << key(hash) << "\n";
}

void Transcript::ends_claim(NodeId node, KeyHash hash, gossip::ClaimId, const gossip::LoadResult&) {
  if (out_) line() << world_.name(node) << ": needs the right to load " << key(hash) << " no more\n";
}

void Transcript::delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame& frame) {
  std::uint64_t header = 0;  // the length and the checksum
  std::memcpy(&header, frame->data(), sizeof header);
  mix(static_cast<std::uint64_t>(world_.now().count()) ^ to << 48 ^ from << 56);
  mix(header);
  if (!out_) return;
  // World reports no write of a decider, so these keys are known only from messages.
  if (const auto* request = std::get_if<gossip::ReceivedDecideRequest>(received)) {
    const std::string key{request->operation.key};
    keys_[static_cast<std::uint64_t>(world_.hash(key))] = key;
  }
  for (const crdt::Incoming& record : received ? records_of(*received) : std::span<const crdt::Incoming>{}) {
    if (record.has_value) keys_[std::to_underlying(record.meta.hash)] = record.key;
  }
  line() << world_.name(from) << " -> " << world_.name(to) << ": "
         << (received ? describe(*received) : std::string{"garbage"}) << "\n";
}

void Transcript::crashing(NodeId node) {
  mix(node + 1);
  if (out_) line() << world_.name(node) << ": stopped\n";
}

void Transcript::started(NodeId node) {
  const auto self = static_cast<std::uint64_t>(world_.store(node).self());
  mix(self);
  origins_[self] =
      world_.name(node) + (world_.incarnations(node) > 1 ? std::to_string(world_.incarnations(node)) : "");
  if (out_) line() << world_.name(node) << ": started as " << origins_[self] << "\n";
}

void Transcript::happened(const std::string& what) {
  if (out_) line() << "** " << what << "\n";
}

std::string Transcript::describe(const std::vector<crdt::Incoming>& records) const {
  std::string text;
  for (const auto& record : records) {
    text += ' ' + key(record.meta.hash) + '@' + short_stamp(record.meta.stamp.hlc) + '/' +
            origin(record.meta.stamp.origin);
    if (record.meta.as_of != record.meta.stamp.hlc) text += " as of " + short_stamp(record.meta.as_of);
    text += record.meta.deleted       ? " erased,"
            : record.has_value        ? " value,"
            : record.large_bytes != 0 ? " large value,"
                                      : " stub,";
  }
  return text;
}

std::string Transcript::describe(const gossip::Digest& d) const {
  static constexpr const char* asks[] = {"nothing",          "offer",   "catch up", "resync",
                                         "nothing, stopped", "a report"};
  std::string text = std::string{"digest, asks "} + asks[static_cast<std::size_t>(d.request)];
  if (!d.resync_up_to.is_zero()) text += " up to " + short_stamp(d.resync_up_to);
  if (d.replays) text += ", replay";
  if (d.continues) text += ", continues";
  if (d.cancels) text += ", cancels";
  if (d.wanted != Origin::none) text += " for " + origin(d.wanted);
  if (d.quarantined) text += ", silent";
  if (d.role == gossip::Role::none) text += ", streams nothing";
  if (d.role == gossip::Role::ingress) text += ", wants it passed on";
  if (!d.resume_token.empty()) text += " from a mark on";
  if (d.begins != 0) text += std::format(", begins stream {}{}", d.begins, d.resumes ? " where one was" : "");
  if (!d.known.empty()) text += std::format(", of {} origins known", d.known.size());
  for (const auto& [o, hlc] : d.watermarks) text += ", " + origin(o) + ' ' + short_stamp(hlc);
  for (const auto& [o, hlc] : d.gc_horizons) text += ", floor " + origin(o) + ' ' + short_stamp(hlc);
  return text;
}

std::string Transcript::describe(const gossip::Heartbeat& c) const {
  std::string text = "heartbeat, stream " + std::to_string(c.stream);
  if (c.complete) text += ", complete";
  if (c.resync) text += ", resync";
  for (const auto& [o, hlc] : c.watermarks) text += ", " + origin(o) + ' ' + short_stamp(hlc);
  for (const auto& [o, hlc] : c.gc_horizons) text += ", floor " + origin(o) + ' ' + short_stamp(hlc);
  for (const auto& [o, hlc] : c.acknowledged) text += ", acks " + origin(o) + ' ' + short_stamp(hlc);
  return text;
}

std::string Transcript::describe(const gossip::ReceivedHandover& handover) const {
  constexpr std::array kinds{"asks for its share", "drains",       "offers", "has offered all", "wants ",
                             "hands over",         "asks to keep", "lacks "};
  std::string text = kinds[static_cast<std::size_t>(handover.kind)] + describe(handover.records);
  if (handover.kind != gossip::HandoverKind::want && handover.kind != gossip::HandoverKind::lacks)
    return text;
  return std::format("{}{} of the offered values", text, std::ranges::count(handover.marks, true));
}

std::string Transcript::describe(const gossip::Received& received) const {
  if (const auto* m = std::get_if<gossip::ReceivedRecords>(&received)) {
    if (m->early) return "early changes:" + describe(m->records);
    return std::format("records, stream {}{}{}", m->stream, m->resync ? ", resync:" : ":",
                       describe(m->records));
  }
  if (const auto* m = std::get_if<gossip::Fetch>(&received)) {
    std::string text = m->whole ? "fetch whole" : "fetch";
    for (const auto& wanted : m->wanted) text += ' ' + key(wanted.hash);
    return text;
  }
  if (const auto* m = std::get_if<gossip::ReceivedFetched>(&received))
    return std::format("fetched:{} {} missing", describe(m->records), m->missing.size());
  if (const auto* m = std::get_if<gossip::ReceivedClaim>(&received)) {
    constexpr std::array kinds{
        "asks for the right to load ", "holds the right to load ", "gives up the right to load ",
        "grants the right to load ",   "another loads ",           "there is a value of ",
        "the result of a load of "};
    return kinds[static_cast<std::size_t>(m->kind)] + key(m->hash) + (m->records.empty() ? "" : ":") +
           describe(m->records);
  }
  if (const auto* m = std::get_if<gossip::ChunkRequest>(&received))
    return std::format("asks for {} from {} on", key(m->wanted.hash), m->offset);
  if (const auto* m = std::get_if<gossip::ReceivedChunk>(&received)) {
    return std::format("piece of {}, {} bytes from {} on", key(m->wanted.hash), m->bytes.size(), m->offset);
  }
  if (const auto* m = std::get_if<gossip::Audit>(&received)) {
    return std::format("{}{} parts from {} to {}", m->again ? "audit again, " : "audit, ", m->parts.size(),
                       short_stamp(m->range.above), short_stamp(m->range.up_to));
  }
  if (const auto* m = std::get_if<gossip::ReceivedVersions>(&received))
    return "versions:" + describe(m->records);
  if (const auto* m = std::get_if<gossip::ReceivedHandover>(&received)) return describe(*m);
  if (const auto* m = std::get_if<gossip::CatchUpNotice>(&received))
    return m->is_complete ? "has caught up for the region" : "catches up for the region";
  if (const auto* m = std::get_if<gossip::Candidacy>(&received)) {
    return std::format("candidacy, rank {}, term {}, yields to {}", static_cast<int>(m->rank), m->term,
                       m->yields_to);
  }
  if (const auto* m = std::get_if<gossip::ReceivedDecideRequest>(&received))
    return "asks to decide " + std::string{m->operation.key} + ':' + describe(m->records);
  if (const auto* m = std::get_if<gossip::ReceivedDecideAnswer>(&received)) {
    constexpr std::array rulings{"written",   "kept",  "declined", "conflict", "lacks",
                                 "too large", "moved", "queued",   "more"};
    return std::string{"rules "} + rulings[static_cast<std::size_t>(m->outcome)] + ':' + describe(m->records);
  }
  if (const auto* m = std::get_if<gossip::Confirmation>(&received))
    return m->kind == gossip::Confirmation::Kind::ask ? "asks to confirm " + short_stamp(m->write)
                                                      : "confirms";
  if (const auto* m = std::get_if<gossip::ListKeys>(&received)) return std::format("list {} keys", m->count);
  if (const auto* m = std::get_if<gossip::KeyList>(&received))
    return std::to_string(m->entries.size()) + " keys";
  if (const auto* m = std::get_if<gossip::Digest>(&received)) return describe(*m);
  if (const auto* m = std::get_if<gossip::Heartbeat>(&received)) return describe(*m);
  if (const auto* m = std::get_if<gossip::Hello>(&received)) return "hello from " + origin(m->origin);
  if (const auto* m = std::get_if<gossip::Goodbye>(&received)) return "goodbye: " + m->reason;
  if (const auto* m = std::get_if<gossip::Refused>(&received)) return "refused " + short_stamp(m->stamp.hlc);
  if (const auto* m = std::get_if<gossip::Receipt>(&received))
    return std::format("receipt for {} bytes", m->bytes);
  if (const auto* m = std::get_if<gossip::WatermarkRequest>(&received))
    return "asks for a watermark of " + origin(m->write.origin) + " at " + short_stamp(m->write.hlc);
  if (const auto* m = std::get_if<gossip::Acknowledgements>(&received)) {
    return m->awaited.is_zero() ? std::format("reports {} acknowledgements", m->by_peer.size())
                                : "asks who has acknowledged " + short_stamp(m->awaited);
  }
  if (const auto* m = std::get_if<gossip::FollowerCall>(&received)) {
    constexpr std::array kinds{"decide", "set",    "erase",   "read", "load",  "loaded",
                               "wait",   "attach", "noticed", "hits", "leave", "probe"};
    return std::format("call {}: {} {} {}", static_cast<std::uint32_t>(m->id), kinds.at(m->forwarded.index()),
                       m->operation.key, std::string{m->operation.value.substr(0, 20)});
  }
  if (const auto* m = std::get_if<gossip::ReceivedRepetition>(&received))
    return "repeats" + describe(m->records);
  if (const auto* m = std::get_if<gossip::FollowerUpdate>(&received)) {
    return std::format(
        "update with {} notices, answers {}{}", m->notices.size(), static_cast<std::uint32_t>(m->id),
        m->record ? ' ' + std::string{m->record->key} + ' ' + std::string{m->record->value.substr(0, 20)}
                  : "");
  }
  if (const auto* m = std::get_if<gossip::ReadReport>(&received))
    return std::format("has read {} copies", m->hashes.size());
  if (const auto* m = std::get_if<gossip::Members>(&received)) {
    std::string text = "members";
    for (const auto& member : m->members)
      text += ' ' + origin(member.origin) + (member.left ? " (left)" : "");
    return text;
  }
  return "something new";
}

}  // namespace geolru::sim
