// The commands that read and write.
#include <algorithm>
#include <array>
#include <chrono>
#include <stdexcept>
#include <thread>

#include "crdt/base/text.hpp"
#include "crdt/base/units.hpp"
#include "demo/node/node.hpp"
#include "geolru/config.hpp"

namespace geolru::demo {
namespace {

using std::chrono::steady_clock;

const Json ok{{"ok", true}};

SetOptions set_options(const Arguments& arguments, std::size_t ttl_at) {
  SetOptions options;
  if (arguments.size() > ttl_at) options.ttl = parse_duration(arguments[ttl_at]);
  return options;
}

Json found(const std::optional<Value>& value) {
  if (!value) return {{"found", false}};
  return {{"found", true}, {"value", std::string{value->view()}}};
}

Json set(Node& node, const Arguments& arguments) {
  node.last_write = node.cache.set(arguments[0], arguments[1], set_options(arguments, 2));
  return ok;
}

Json set_tagged(Node& node, const Arguments& arguments) {
  SetOptions options = set_options(arguments, 3);
  options.tags = text::split_list(arguments[2], ",");
  node.last_write = node.cache.set(arguments[0], arguments[1], options);
  return ok;
}

Json get(Node& node, const Arguments& arguments) { return found(node.cache.get(arguments[0])); }

Json load(Node& node, const Arguments& arguments) {
  bool called = false;
  const auto takes = arguments.size() > 3 ? parse_duration(arguments[3]) : std::chrono::milliseconds{0};
  const auto loader = [&](std::string_view) {
    called = true;
    std::this_thread::sleep_for(takes);
    return std::optional{arguments[1]};
  };
  Json answer = found(node.cache.get_or_load(arguments[0], loader, set_options(arguments, 2)));
  answer["loaded"] = called;
  return answer;
}

Json increment(Node& node, const Arguments& arguments) {
  const Decided decided = node.cache.increment(arguments[0], 1, {.timeout = std::chrono::seconds{5}});
  if (decided.outcome == Decided::Outcome::declined) throw std::invalid_argument{"the value is no integer"};
  if (!decided) throw std::runtime_error{"the key's decider has not answered"};
  node.last_write = decided.token;
  return found(decided.value);
}

Json erase(Node& node, const Arguments& arguments) {
  node.last_write = node.cache.erase(arguments[0]);
  return ok;
}

Json erase_tag(Node& node, const Arguments& arguments) {
  node.last_write = node.cache.erase_tag(arguments[0]);
  return ok;
}

Json clear(Node& node, const Arguments&) {
  node.last_write = node.cache.clear();
  return ok;
}

Json ttl(Node& node, const Arguments& arguments) {
  const auto left = node.cache.ttl(arguments[0]);
  if (!left) return {{"found", false}};
  return {{"found", true}, {"ttl_ms", left->count()}};
}

Json fill(Node& node, const Arguments& arguments) {
  const std::uint64_t entries = text::parse_count(arguments[0], "number of entries");
  const std::string value(parse_size(arguments[1]), 'x');
  const std::string prefix = arguments.size() > 2 ? arguments[2] : "key";
  SetOptions options;
  if (arguments.size() > 3) options.tags = text::split_list(arguments[3], ",");
  const auto start = steady_clock::now();
  std::uint64_t written = 0;
  for (; written < entries && !node.interrupted(); ++written) {
    node.last_write = node.cache.set(prefix + std::to_string(written), value, options);
  }
  const std::chrono::duration<double> took = steady_clock::now() - start;
  return {{"written", written}, {"seconds", took.count()}};
}

/// How many of the entries that `fill` wrote are here.
Json count(Node& node, const Arguments& arguments) {
  const std::uint64_t entries = text::parse_count(arguments[0], "number of entries");
  const std::string prefix = arguments.size() > 1 ? arguments[1] : "key";
  std::uint64_t here = 0;
  for (std::uint64_t i = 0; i < entries; ++i) here += node.cache.contains(prefix + std::to_string(i)) ? 1 : 0;
  return {{"here", here}, {"of", entries}};
}

/// In slices, so that a signal ends it soon.
Json wait(Node& node, const Arguments& arguments) {
  if (!node.last_write)
    throw std::invalid_argument{"nothing was written here yet: wait is for the last write"};
  WaitFor wanted{.regions = text::parse_count(arguments[0], "number of regions")};
  if (arguments.size() > 2) wanted.neighbours = text::parse_count(arguments[2], "number of neighbours");
  const auto deadline = steady_clock::now() + parse_duration(arguments[1]);
  for (;;) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - steady_clock::now());
    const auto slice = std::clamp(left, std::chrono::milliseconds{0}, std::chrono::milliseconds{200});
    if (node.cache.wait(*node.last_write, wanted, slice)) return {{"acknowledged", true}};
    if (left <= slice || node.interrupted()) return {{"acknowledged", false}};
  }
}

Json drain(Node& node, const Arguments& arguments) {
  const auto deadline = steady_clock::now() + parse_duration(arguments.empty() ? "30s" : arguments[0]);
  for (;;) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - steady_clock::now());
    const auto slice = std::clamp(left, std::chrono::milliseconds{0}, std::chrono::milliseconds{200});
    const bool is_drained = node.cache.drain(slice);
    if (is_drained || left <= slice || node.interrupted())
      return {{"drained", is_drained}, {"entries_handed_over", node.cache.stats().entries_handed_over}};
  }
}

constexpr std::array data_table{
    Command{"set", "set KEY VALUE [TTL]", 2, 3, set},
    Command{"set-tagged", "set-tagged KEY VALUE TAG[,TAG] [TTL]", 3, 4, set_tagged},
    Command{"get", "get KEY", 1, 1, get},
    Command{"load", "load KEY VALUE [TTL] [TAKES]: get_or_load with a loader that returns VALUE, after TAKES",
            2, 4, load},
    Command{"increment", "increment KEY: adds 1, and returns the sum", 1, 1, increment},
    Command{"erase", "erase KEY", 1, 1, erase},
    Command{"erase-tag", "erase-tag TAG: erases all entries with the tag, on all nodes", 1, 1, erase_tag},
    Command{"clear", "clear", 0, 0, clear},
    Command{"ttl", "ttl KEY", 1, 1, ttl},
    Command{"fill", "fill ENTRIES BYTES [PREFIX] [TAG[,TAG]]: writes PREFIX0, PREFIX1, ...", 2, 4, fill},
    Command{"count", "count ENTRIES [PREFIX]: how many of those are here", 1, 2, count},
    Command{"wait",
            "wait REGIONS TIMEOUT [NEIGHBOURS]: until so many other regions, and members of this node's, "
            "hold its last write",
            2, 3, wait},
    Command{"drain", "drain [TIMEOUT]: hands this node's share of the keys to its neighbours, for good", 0, 1,
            drain},
};

}  // namespace

std::span<const Command> data_commands() { return data_table; }

}  // namespace geolru::demo
