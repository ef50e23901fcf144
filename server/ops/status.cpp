#include "server/ops/status.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <clocale>
#include <cwchar>
#include <filesystem>
#include <format>
#include <iomanip>
#include <set>
#include <sstream>
#include <tuple>

#include <geolru/config.hpp>

#include "crdt/base/text.hpp"
#include "server/base/databases.hpp"
#include "server/base/log.hpp"

namespace geolru::server {
namespace {

using std::chrono::milliseconds;
using Row = std::vector<std::string>;

constexpr std::size_t screen_columns = 100;
constexpr std::size_t unmatched_named_max = 10;

/// Returns the columns that `text` fills in a terminal, or nullopt unless it is printable UTF-8.
std::optional<std::size_t> columns_of(std::string_view text) {
  static auto* const utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);  // Without it, only ASCII passes.
  auto* const previous = uselocale(utf8);
  std::size_t columns = 0;
  for (std::mbstate_t state{}; !text.empty();) {
    wchar_t c = 0;
    const std::size_t bytes = std::mbrtowc(&c, text.data(), text.size(), &state);
    const int width = c == 0 ? -1 : wcwidth(c);
    // Unlike accents, these characters without a width are invisible, or reverse the direction of the line.
    const bool is_hidden = width == 0 && (c == 0x61c || (c >= 0x2000 && c < 0x2070) || c >= 0xfeff);
    if (bytes > text.size() || width < 0 || is_hidden) break;
    columns += width;
    text.remove_prefix(bytes);
  }
  uselocale(previous);
  return text.empty() ? std::optional{columns} : std::nullopt;
}

/// Returns a name as a table cell. A name with spaces is quoted, and an unprintable one is escaped too, so that
/// it cannot shift the columns or send commands to a terminal.
std::string as_cell(std::string_view name) {
  if (name.empty()) return "-";
  if (!columns_of(name)) return text::quote(name);
  return !name.contains(' ') ? std::string{name} : (std::ostringstream{} << std::quoted(name)).str();
}

std::string counted(std::size_t count, const std::string& noun) {
  return std::to_string(count) + ' ' + noun + (count == 1 ? "" : "s");
}

std::string size_text(std::size_t bytes) {
  const int shift = bytes >> 30 != 0 ? 30 : bytes >> 20 != 0 ? 20 : 10;
  return std::format("{:.1f} {}iB", static_cast<double>(bytes) / (1 << shift), "KMG"[shift / 10 - 1]);
}

std::string table_text(const std::vector<Row>& rows) {
  std::vector<std::size_t> widths(rows.front().size());
  for (const Row& row : rows)
    for (std::size_t i = 0; i < row.size(); ++i)
      widths[i] = std::max(widths[i], columns_of(row[i]).value_or(0));
  std::string text = "\n";
  for (const Row& row : rows) {
    for (std::size_t i = 0; i + 1 < row.size(); ++i)
      text.append(row[i]).append(widths[i] + 2 - columns_of(row[i]).value_or(0), ' ');
    text += row.back() + '\n';
  }
  return text;
}

/// Returns the members by region and zone, without the earlier runs of one that has restarted.
std::vector<Member> present_members(const Cache& cache) {
  const std::vector<Member> all = cache.members();
  std::vector<Member> members = all;
  std::erase_if(members, [&](const Member& member) {
    return !member.self && !member.linked && member.state != MemberState::alive &&
           std::ranges::any_of(all, [&](const Member& other) {
             return other.name == member.name && other.region == member.region && other.since > member.since;
           });
  });
  std::ranges::sort(members, {},
                    [](const Member& each) { return std::tie(each.region, each.zone, each.name); });
  return members;
}

std::string members_text(const std::vector<Member>& members, const Options& options) {
  std::vector<Row> rows{{"REGION", "ZONE", "NAME", "ADDRESS", "ROUND TRIP", "LAG", "CAPACITY", "STATE"}};
  for (const Member& member : members) {
    std::string state{state_name(member.state)};
    if (member.self) state += ", this node";
    if (member.stands_aside) state += ", stands aside";
    if (member.alive && !member.self && !member.linked && member.region == options.region)
      state += ", no link";
    const auto is_namesake = [&](const Member& other) {
      return (other.self || other.linked) && other.name == member.name && other.region == member.region;
    };
    if (std::ranges::count_if(members, is_namesake) > 1) state += ", duplicate name";
    const bool has_lag = member.lag_known && !member.self && member.state != MemberState::left;
    const std::string round_trip = member.round_trip.count() != 0
                                       ? std::to_string(member.round_trip.count()) + " ms"
                                   : member.linked && has_lag ? "<1 ms"
                                                              : "-";
    rows.push_back({as_cell(member.region), as_cell(member.zone), as_cell(member.name),
                    as_cell(member.address), round_trip,
                    has_lag ? std::format("<={} ms", member.lag.count()) : "-",
                    member.capacity_bytes != 0 ? size_text(member.capacity_bytes) : "-", state});
  }
  return table_text(rows);
}

std::string prefix_cell(const std::string& prefix) {
  const unsigned database = database_of(prefix);
  const std::string cell = prefix.empty() ? "*" : as_cell(std::string{client_key(prefix)} + '*');
  return database == 0 ? cell : "db" + std::to_string(database) + '/' + cell;
}

std::string percent_encoded(std::string_view text, std::string_view also_plain = "") {
  std::string encoded;
  for (const char c : text) {
    const bool is_plain = (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
                          c == '-' || c == '.' || c == '_' || also_plain.contains(c);
    encoded += is_plain ? std::string(1, c) : std::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return encoded;
}

std::string duration_text(milliseconds time) {
  for (const auto& [unit, ms] : {std::pair{"d", 86'400'000}, {"h", 3'600'000}, {"m", 60'000}, {"s", 1'000}})
    if (time.count() % ms == 0) return std::to_string(time.count() / ms) + unit;
  return std::to_string(time.count()) + "ms";
}

/// Prefers the seeds of this region, because they outlast the members' addresses. Until they lead to two members,
/// it adds the seeds that are not known to lead anywhere, which may belong to members that have yet to start.
std::vector<std::string> hosts_for_workers(const Cache& cache, const Options& options) {
  std::vector<std::string> hosts;
  std::set<std::string> far_seeds;
  const auto add = [&](const std::string& host) {
    if (!host.empty() && std::ranges::count(hosts, host) == 0) hosts.push_back(host);
  };
  const std::vector<Member> members = present_members(cache);
  for (const Member& member : members)
    member.region == options.region ? add(member.seed) : void(far_seeds.insert(member.seed));
  if (hosts.empty()) {
    for (const Member& member : members)
      if (member.region == options.region && member.alive) add(member.address);
  }
  const auto is_found = [&](const Member& member) {
    return member.region == options.region && !member.seed.empty();
  };
  if (std::ranges::count_if(members, is_found) > 1) return hosts;
  for (const std::string& list : options.seeds) {
    for (const std::string& seed : parse_address_list(list)) {
      const bool has_port = seed.contains(':') && !seed.ends_with(']');
      if (const std::string address = has_port ? seed : seed + ":7400"; !far_seeds.contains(address))
        add(address);
    }
  }
  if (std::array<char, 256> own{}; hosts.empty() && gethostname(own.data(), own.size() - 1) == 0)
    add(own.data() + options.listen.substr(options.listen.rfind(':')));
  return hosts;
}

}  // namespace

std::string bullet(std::string_view words) {
  std::string text = "- ";
  for (std::size_t end = 0;
       words.size() > screen_columns - 2 && (end = words.rfind(' ', screen_columns - 2)) != words.npos;
       words.remove_prefix(end + 1))
    text.append(words.substr(0, end)).append("\n  ");
  return text.append(words) + '\n';
}

bool has_problem(const Health& health, std::string_view code) {
  return std::ranges::count(health.problems, code, &Problem::code) != 0;
}

std::string_view state_name(MemberState state) {
  constexpr std::array<std::string_view, 4> names{"alive", "suspect", "unreachable", "left"};
  return names.at(static_cast<std::size_t>(state));
}

std::string status_text(const Cache& cache, const Options& options, const Metrics& metrics) {
  const Health health = cache.health();
  const Stats stats = cache.stats();
  const std::vector<Member> members = present_members(cache);
  std::string remarks;
  for (const Problem& problem : health.problems) remarks += bullet(problem.code + ": " + problem.text);
  // health() reports a silent member only after 10 s, but a verdict must not call it alive until then.
  std::size_t problems = health.problems.size(), alive = 0;
  std::set<std::string_view> regions;
  for (const Member& member : members) {
    if (member.state == MemberState::alive) {
      ++alive;
      regions.insert(member.region);
    }
    if (member.state != MemberState::suspect) continue;
    ++problems;
    remarks +=
        bullet("member_suspect: " + as_cell(member.name) + " of " + as_cell(member.region) +
               " has been silent for 3 s or more; check whether it is frozen, has crashed or is cut off");
  }
  std::vector<Row> lists{{"LIST", "PREFIX", "MATCHES"}};
  std::set<std::string> unmatched;
  std::string named;
  for (const auto& [list, prefix, matches] : cache.usage().prefixes) {
    lists.push_back({list, prefix_cell(prefix), std::to_string(matches)});
    if (matches == 0 && stats.entries != 0 && unmatched.insert(prefix).second &&
        unmatched.size() <= unmatched_named_max)
      named += (named.empty() ? "" : ", ") + prefix_cell(prefix);
  }
  if (unmatched.size() > unmatched_named_max) named += " and others";
  if (!named.empty())
    remarks += bullet(named +
                      " matched no key since this node started; if such keys are in use, check their "
                      "whole names, including any prefix that a client adds");

  std::string text = problems != 0 ? "DEGRADED: " + counted(problems, "problem") + ", "
                     : health.warm ? "OK: "
                                   : std::format("JOINING: {} % copied, ", stats.copy_percent);
  text += counted(alive, "member") + " alive in " + counted(regions.size(), "region") + " of cluster " +
          as_cell(options.cluster);
  if (!unmatched.empty()) text += "; unmatched prefixes: " + std::to_string(unmatched.size());
  text += '\n' + remarks + members_text(members, options);
  text += std::format("\nThis node holds {} of {} ({} %) in {}, and has {}.\n", size_text(stats.bytes),
                      size_text(stats.capacity_bytes),
                      stats.bytes / std::max<std::size_t>(stats.capacity_bytes / 100, 1),
                      counted(stats.entries, "value"), counted(health.followers, "follower"));
  if (!options.kept_keys.empty())
    text += std::format("Kept keys fill {} % of their room.\n", stats.kept_percent);
  std::vector<Row> refused{{"REFUSED COMMAND", "CALLS"}};
  for (const auto& [name, count] : metrics.refused_commands.counts())
    refused.push_back({name, std::to_string(count)});
  for (const std::vector<Row>& table : {lists, refused}) {
    if (table.size() > 1) text += table_text(table);
  }
  return text;
}

std::optional<std::string> worker_url(const Cache& cache, const Options& options) {
  if (options.listen.empty() || !options.serve_followers) return std::nullopt;
  std::string url = "geolru://";
  for (std::string_view host : hosts_for_workers(cache, options)) {
    if (host.ends_with(":7400")) host.remove_suffix(5);
    url += (url.ends_with('/') ? "" : ",") + percent_encoded(host, "[]:");
  }
  url += '/' + percent_encoded(options.cluster) + "?region=" + percent_encoded(options.region);
  const auto add_time = [&](const char* name, milliseconds time, milliseconds usual = {}) {
    if (time != usual) url.append("&").append(name).append("=").append(duration_text(time));
  };
  add_time("max_ttl", options.max_ttl, no_expiry);
  add_time("max_drift", options.max_drift, Options{}.max_drift);
  add_time("source_lag", options.source_lag);
  if (constexpr std::chrono::minutes ttl{10}; options.max_ttl >= ttl) add_time("ttl", ttl);
  if (!options.secret_file.empty())
    url += "&secret_file=" + percent_encoded(std::filesystem::absolute(options.secret_file).string(), "/");
  return options.insecure ? url + "&insecure=true" : url;
}

}  // namespace geolru::server
