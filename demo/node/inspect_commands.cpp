// The commands that show what a node and its protocol know, and those that cut it off.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <format>
#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <stdexcept>
#include <utility>

#include <geolru/metrics.hpp>

#include "demo/node/node.hpp"
#include "gossip/member_engine.hpp"
#include "lib/inspect.hpp"

namespace geolru::demo {
namespace {

using crdt::Outgoing;
using gossip::Engine;
using gossip::MemberEngine;
using gossip::Now;

gossip::Loop& loop_of(Node& node) {
  if (!node.networked) throw std::invalid_argument{"this node is alone: start it with --listen or --seed"};
  return Inspector::loop(node.cache);
}

/// Runs `call` with the engine locked, unless the node is a follower.
void if_member(Node& node, const std::function<void(MemberEngine&, Now)>& call) {
  loop_of(node).with_engine([&](Engine& engine, Now now) {
    if (auto* const member = dynamic_cast<MemberEngine*>(&engine)) call(*member, now);
  });
}

std::string hex(std::uint64_t number) { return std::format("{:016x}", number); }

std::string hex(crdt::Origin origin) { return hex(std::to_underlying(origin)); }

const char* to_text(MemberState state) {
  switch (state) {
    case MemberState::alive:
      return "alive";
    case MemberState::suspect:
      return "suspect";
    case MemberState::unreachable:
      return "unreachable";
    case MemberState::left:
      break;
  }
  return "left";
}

std::int64_t to_ms(std::chrono::system_clock::time_point time) {
  return std::chrono::floor<std::chrono::milliseconds>(time).time_since_epoch().count();
}

Json members(Node& node, const Arguments&) {
  Json rows = Json::array();
  for (const Member& member : node.cache.members()) {
    rows.push_back({{"name", member.name},
                    {"region", member.region},
                    {"zone", member.zone},
                    {"address", member.address},
                    {"self", member.self},
                    {"alive", member.alive},
                    {"suspect", member.suspect},
                    {"linked", member.linked},
                    {"round_trip_ms", member.round_trip.count()},
                    {"congestion", member.congestion},
                    {"lag_ms", member.lag.count()},
                    {"lag_known", member.lag_known},
                    {"clock_offset_ms", member.clock_offset.count()},
                    {"held_back", member.held_back},
                    {"origin", member.origin},
                    {"since_ms", to_ms(member.since)},
                    {"state", to_text(member.state)}});
  }
  return {{"members", rows}};
}

Json staleness(Node& node, const Arguments&) {
  Json ages = Json::object(), ages_of_all = Json::object();
  for (const Staleness& region : node.cache.staleness()) {
    ages[region.region] = region.age.count();
    ages_of_all[region.region] = region.age_of_all.count();
  }
  return {{"staleness_ms", ages}, {"staleness_of_all_ms", ages_of_all}};
}

Json usage(Node& node, const Arguments&) {
  const Usage used = node.cache.usage();
  Json kinds = Json::array(), keys = Json::array(), prefixes = Json::array();
  for (const auto& [name, reads, writes, hit_ratio] : used.kinds)
    kinds.push_back({{"name", name},
                     {"reads_per_second", reads},
                     {"writes_per_second", writes},
                     {"hit_ratio", hit_ratio}});
  for (const auto& [key, reads, writes] : used.hot_keys)
    keys.push_back({{"key", key}, {"reads_per_second", reads}, {"writes_per_second", writes}});
  for (const auto& [list, prefix, matches] : used.prefixes)
    prefixes.push_back({{"list", list}, {"prefix", prefix}, {"matches", matches}});
  return {{"kinds", kinds}, {"hot_keys", keys}, {"prefixes", prefixes}};
}

Json health(Node& node, const Arguments&) {
  const Health state = node.cache.health();
  Json problems = Json::array();
  for (const Problem& problem : state.problems)
    problems.push_back({{"code", problem.code}, {"text", problem.text}});
  return {
      {"ready", state.ready}, {"caught_up", state.caught_up}, {"warm", state.warm}, {"problems", problems}};
}

const char* to_text(Why::Came came) {
  switch (came) {
    case Why::Came::written:
      return "written";
    case Why::Came::loaded:
      return "loaded";
    case Why::Came::streamed:
      return "streamed";
    case Why::Came::relayed:
      return "relayed";
    case Why::Came::caught_up:
      return "caught up";
    case Why::Came::resynced:
      return "resynced";
    case Why::Came::restored:
      return "restored";
    case Why::Came::fetched:
      break;
  }
  return "fetched";
}

Json why(Node& node, const Arguments& arguments) {
  const Why why = node.cache.why(arguments[0]);
  return {{"served", why.state == Why::State::served},
          {"why", to_string(why)},
          {"writer", why.writer},
          {"region", why.region},
          {"origin", why.origin},
          {"written_ms", to_ms(why.written)},
          {"came", to_text(why.came)},
          {"came_after_ms", why.came_after.count()}};
}

Json stats(Node& node, const Arguments&) {
  const Stats s = node.cache.stats();
  Json all{{"origin", s.origin}};
  for (const GaugeInfo& gauge : gauge_table()) {
    const std::int64_t value = gauge.read(s);
    all[gauge.name] = gauge.type == GaugeInfo::Type::boolean ? Json(value != 0) : Json(value);
  }
  for (const auto& [name, counter] : counter_names) all[name] = s.*counter;
  return all;
}

Json links(Node& node, const Arguments&) {
  Json rows = Json::array();
  if_member(node, [&](const MemberEngine& engine, Now) {
    for (const gossip::LinkView& link : engine.links()) {
      rows.push_back({{"link", std::to_underlying(link.id)},
                      {"peer", link.peer},
                      {"region", link.region},
                      {"origin", hex(link.origin)},
                      {"bytes_in", link.bytes_in},
                      {"bytes_out", link.bytes_out},
                      {"unsent", link.unsent},
                      {"live_in", link.live_in},
                      {"live_out", link.live_out}});
    }
  });
  return {{"links", rows}};
}

/// A key may have 32 KiB.
std::string shorten(const std::string& key) {
  constexpr std::size_t shown_max = 120;
  return key.size() <= shown_max ? key : key.substr(0, shown_max) + "…";
}

Json view(Node& node, const Arguments&) {
  Json answer{{"name", node.name},
              {"region", node.region},
              {"at_ms", to_ms(std::chrono::system_clock::now())},
              {"stats", stats(node, {})}};
  answer.update(members(node, {}));
  answer.update(staleness(node, {}));
  answer["links"] = node.networked ? links(node, {})["links"] : Json::array();
  Json& writes = answer["writes"] = Json::array();
  for (const std::string& key : node.recent_writes.keys(Inspector::store(node.cache))) {
    writes.push_back({{"key", shorten(key)}});
    writes.back().update(why(node, {key}));
  }
  return answer;
}

Json closed(Node& node, const Arguments&) {
  Json rows = Json::array();
  loop_of(node).with_engine([&](Engine& engine, Now now) {
    std::map<crdt::Origin, const gossip::MemberView*> known;
    const auto views = engine.members(now);
    for (const gossip::MemberView& view : views) known.emplace(view.origin, &view);
    for (const auto& [origin, hlc] : engine.watermarks()) {
      const auto member = known.find(origin);
      rows.push_back({{"origin", hex(origin)},
                      {"name", member == known.end() ? "" : member->second->name},
                      {"self", member != known.end() && member->second->self},
                      {"ms", hlc.ms().time_since_epoch().count()},
                      {"hlc", hlc.raw}});
    }
  });
  return {{"closed", rows}};
}

/// Over everything of the origins that are known here, up to whatever they wrote.
Json fingerprint(Node& node, const Arguments&) {
  crdt::Stamps everything;
  loop_of(node).with_engine([&](Engine& engine, Now) { everything = engine.watermarks(); });
  crdt::Store& store = Inspector::store(node.cache);
  crdt::raise_stamp(everything, store.self(), crdt::Hlc{1});
  for (auto& [origin, hlc] : everything) hlc = crdt::Hlc{~std::uint64_t{0}};
  const crdt::Fingerprint sum = store.fingerprint({}, everything, 0);
  return {{"fingerprint", hex(sum.high) + hex(sum.low)}, {"slots", sum.slots}, {"live", store.stats().live}};
}

/// Dumps one line for each known key, tab-separated: key hash, version (as_of and origin), state, expiry in
/// ms since 1970, hash of the value, key. A stub has neither value nor key.
Json dump(Node& node, const Arguments& arguments) {
  crdt::Store& store = Inspector::store(node.cache);
  std::vector<Outgoing> slots;
  store.for_each([&](const Outgoing& slot) { slots.push_back(slot); });

  std::ofstream out{arguments[0]};
  std::uint64_t live = 0;
  const crdt::WallMs now = Inspector::clock(node.cache).now();
  for (const Outgoing& slot : slots) {
    if (slot.meta.hash == crdt::clear_hash) continue;
    const bool served = store.serves(slot, now);
    const char* state = served ? "live" : slot.meta.deleted ? "erased" : "stub";
    out << hex(std::to_underlying(slot.meta.hash)) << '\t' << slot.meta.as_of.raw << '\t'
        << hex(slot.meta.stamp.origin) << '\t' << state << '\t'
        << slot.meta.expires().time_since_epoch().count();
    if (served) {
      ++live;
      out << '\t' << hex(static_cast<std::uint64_t>(crdt::hash_key(slot.block->value(), 0))) << '\t'
          << Json(slot.block->key()).dump(-1, ' ', true, Json::error_handler_t::replace);
    }
    out << '\n';
  }
  if (!out.flush()) throw std::runtime_error{"cannot write " + arguments[0]};
  return {{"known", slots.size()}, {"live", live}};
}

void cut_off(Node& node, const std::set<std::string>& regions) {
  if_member(node, [&](MemberEngine& engine, Now now) { engine.cut(now, regions); });
}

Json cut(Node& node, const Arguments& arguments) {
  std::set<std::string> regions;
  std::istringstream names{arguments[0]};
  for (std::string name; std::getline(names, name, ',');) regions.insert(name);
  cut_off(node, regions);
  return {{"cut", regions}};
}

Json heal(Node& node, const Arguments&) {
  cut_off(node, {});
  return {{"ok", true}};
}

Json lose(Node& node, const Arguments& arguments) {
  crdt::Store& store = Inspector::store(node.cache);
  return {{"lost", store.lose(store.hash(arguments[0]))}};
}

Json memory(Node&, const Arguments&) {
  std::uint64_t total = 0;
  std::uint64_t resident = 0;
  std::ifstream{"/proc/self/statm"} >> total >> resident;
  return {{"rss_bytes", resident * static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE))}};
}

constexpr std::array inspect_table{
    Command{"members", "members", 0, 0, members},
    Command{"staleness", "staleness", 0, 0, staleness},
    Command{"health", "health: whether the node is ready, caught up and warm, and its problems", 0, 0,
            health},
    Command{"stats", "stats", 0, 0, stats},
    Command{"usage", "usage: the busiest kinds of keys and the hottest keys of this node's calls", 0, 0,
            usage},
    Command{"why", "why KEY: which write won here and how it came, or why there is nothing", 1, 1, why},
    Command{"view",
            "view: members, staleness, stats, links and the last writes at once, as a page shows them", 0, 0,
            view},
    Command{"links", "links: bytes per connection", 0, 0, links},
    Command{"closed", "closed: up to where the writes of each origin are known here", 0, 0, closed},
    Command{"fingerprint", "fingerprint", 0, 0, fingerprint},
    Command{"dump", "dump FILE: what is known of every key", 1, 1, dump},
    Command{"cut", "cut REGION[,REGION]: acts as if these could not be reached", 1, 1, cut},
    Command{"heal", "heal", 0, 0, heal},
    Command{"lose", "lose KEY: forgets it without a trace, as only a bug would; audits bring it back", 1, 1,
            lose},
    Command{"memory", "memory", 0, 0, memory},
};

}  // namespace

std::span<const Command> inspect_commands() { return inspect_table; }

}  // namespace geolru::demo
