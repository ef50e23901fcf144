// bindings/python/core/reports.cpp – the methods of `_core.Node` that describe the cache and its cluster.
// Enumerations go to Python as numbers, and `geolru._records` has their names.
#include "bindings/python/core/node.hpp"

#include <cstdint>
#include <string>

#include <geolru/metrics.hpp>

#include "bindings/python/core/convert.hpp"

namespace geolru::python {
namespace {

Ref member_fields(const Member& member) {
  return Fields{}
      .add("name", member.name)
      .add("region", member.region)
      .add("zone", member.zone)
      .add("address", member.address)
      .add("self", member.self)
      .add("alive", member.alive)
      .add("suspect", member.suspect)
      .add("linked", member.linked)
      .add("round_trip", member.round_trip)
      .add("lag", member.lag)
      .add("lag_known", member.lag_known)
      .add("congestion", member.congestion)
      .add("clock_offset", member.clock_offset)
      .add("held_back", member.held_back)
      .add("origin", member.origin)
      .add("since", member.since)
      .add("state", static_cast<int>(member.state))
      .add("stands_aside", member.stands_aside)
      .add("capacity_bytes", member.capacity_bytes)
      .add("seed", member.seed)
      .take();
}

Ref staleness_fields(const Staleness& of) {
  return Fields{}.add("region", of.region).add("age", of.age).add("age_of_all", of.age_of_all).take();
}

Ref problem_fields(const Problem& problem) {
  return Fields{}.add("code", problem.code).add("text", problem.text).take();
}

Ref node_scan(Node& node, Arguments arguments) {
  Cursor cursor{count_of(arguments[0])};
  const std::size_t count = count_of(arguments[1]);
  const std::string_view prefix = key_of(arguments[2]);
  const std::vector<Found> found = without_gil([&] { return node.cache().scan(cursor, count, prefix); });
  const auto fields = [](const Found& each) {
    return Fields{}.add("key", to_key(each.key)).add("ttl", each.ttl).add("size", each.size).take();
  };
  return tuple_of(list_of(found, fields), cursor.done() ? Ref::none() : to_python(cursor.position()));
}

Ref node_stats(Node& node, Arguments) {
  const Stats stats = without_gil([&] { return node.cache().stats(); });
  Fields fields;
  for (const auto& [name, counter] : counter_names) fields.add(name, stats.*counter);
  for (const GaugeInfo& gauge : gauge_table()) {
    const std::int64_t value = gauge.read(stats);
    if (gauge.type == GaugeInfo::Type::milliseconds) {
      const std::string name = gauge.name;
      fields.add(name.substr(0, name.rfind("_ms")).c_str(), Ms{value});
    } else {
      fields.add(gauge.name,
                 gauge.type == GaugeInfo::Type::boolean ? to_python(value != 0) : to_python(value));
    }
  }
  return fields.add("origin", stats.origin).take();
}

Ref node_members(Node& node, Arguments) {
  return list_of(without_gil([&] { return node.cache().members(); }), member_fields);
}

Ref node_staleness(Node& node, Arguments) {
  return list_of(without_gil([&] { return node.cache().staleness(); }), staleness_fields);
}

Ref node_usage(Node& node, Arguments) {
  const Usage usage = without_gil([&] { return node.cache().usage(); });
  const auto rates = [](const auto& of) {
    Fields fields;
    fields.add("reads_per_second", of.reads_per_second).add("writes_per_second", of.writes_per_second);
    return fields;
  };
  const auto kind = [&](const Usage::Kind& of) {
    return rates(of).add("name", to_key(of.name)).add("hit_ratio", of.hit_ratio).take();
  };
  const auto key = [&](const Usage::Key& of) { return rates(of).add("key", to_key(of.key)).take(); };
  const auto prefix = [](const Usage::Prefix& of) {
    return Fields{}
        .add("list", to_key(of.list))
        .add("prefix", to_key(of.prefix))
        .add("matches", of.matches)
        .take();
  };
  return tuple_of(list_of(usage.kinds, kind), list_of(usage.hot_keys, key), list_of(usage.prefixes, prefix));
}

Ref node_health(Node& node, Arguments) {
  const Health health = without_gil([&] { return node.cache().health(); });
  return Fields{}
      .add("ready", health.ready)
      .add("caught_up", health.caught_up)
      .add("warm", health.warm)
      .add("joining", health.joining)
      .add("followers", health.followers)
      .add("member", health.member)
      .add("problems", list_of(health.problems, problem_fields))
      .take();
}

Ref node_why(Node& node, Arguments arguments) {
  const std::string_view key = key_of(arguments[0]);
  const Why why = without_gil([&] { return node.cache().why(key); });
  return Fields{}
      .add("state", static_cast<int>(why.state))
      .add("came", static_cast<int>(why.came))
      .add("writer", why.writer)
      .add("region", why.region)
      .add("origin", why.origin)
      .add("written", why.written)
      .add("expires", why.expires)
      .add("came_after", why.came_after)
      .add("refused_from", why.refused_from)
      .add("text", to_string(why))
      .take();
}

Ref node_prometheus_text(Node& node, Arguments) {
  return to_python(without_gil([&] { return prometheus_text(node.cache()); }));
}

}  // namespace

Methods report_methods() {
  return {entry<node_scan>("scan"),       entry<node_stats>("stats"),
          entry<node_members>("members"), entry<node_staleness>("staleness"),
          entry<node_usage>("usage"),     entry<node_health>("health"),
          entry<node_why>("why"),         entry<node_prometheus_text>("prometheus_text")};
}

}  // namespace geolru::python
