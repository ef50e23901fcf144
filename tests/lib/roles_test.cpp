// tests/lib/roles_test.cpp – every call on every state of a key gives the same result in every role.
//
// A cell is one call on a key in one state, in one role. Its text says what the call returned, how often the
// loader ran, and what became of the key. Each cell must have the text of the local cache, unless
// `all_differences` has a row for it. roles_calls.hpp lists the states and the calls.
#include <geolru/cache.hpp>

#include <algorithm>
#include <array>
#include <deque>
#include <future>
#include <map>
#include <set>
#include <stdexcept>
#include <thread>

#include "tests/lib/roles_awaited.hpp"
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

using roles::Call;
using roles::Cell;
using roles::State;
using roles::text;

enum class Role : std::uint8_t { local, member, holder, stranger, small };
constexpr std::array all_roles{Role::local, Role::member, Role::holder, Role::stranger, Role::small};

std::string name_of(Role role) {
  return roles::name_of(role, {"local cache", "member", "follower that holds the key",
                               "follower that has never read the key", "follower too small for the key"});
}

std::string heading(const State& state, const Call& call, Role role) {
  return "state: " + state.name + "\ncall: " + call.name + "\nrole: " + name_of(role);
}

/// A documented difference in what a call returns. No row excuses a difference in the loader's runs, or in
/// what becomes of the key.
struct Difference {
  std::vector<std::string> calls;  ///< The first words of `Call::name`.
  std::vector<Role> roles;
  /// The row applies if the local cache's result begins with this text. Empty: it applies to any result.
  std::string local;
  /// The roles return one of these texts in place of `local`, or else of the whole result.
  std::vector<std::string> instead;
  std::string page;
  std::set<std::pair<std::string, Role>> needed_by = {};
};

std::vector<Difference> all_differences() {
  using enum Role;
  const std::string page = "docs/operations/topology.md and geolru/cache.hpp";
  return {
      // These calls "are local, so a key without a copy is unknown."
      {{"peek"}, {stranger, small}, "", {"nothing"}, page},
      {{"presence"}, {stranger, small}, "", {"unknown"}, page},
      {{"presence"}, {holder}, "absent", {"unknown"}, page},
      {{"is_current", "predates_erase", "reuse"}, {small}, "true", {"false"}, page},
      {{"why"}, {stranger}, "", {"never_seen"}, page},
      // The same rule applies. This follower has room for few stubs, so it may have forgotten the key's.
      {{"why"}, {small}, "", {"too_large", "never_seen"}, page},
      // "Call `watch` and `scan` on a member, since a follower throws an exception."
      {{"watch", "scan", "scan_peers"}, {holder, stranger, small}, "", {"logic_error"}, page},
      // The member answers a miss, and a LoadReport calls a value from another node `loaded`.
      {{"get_or_load_async of", "get_or_load_async that throws,"},
       {stranger, small},
       "hit",
       {"loaded"},
       page},
  };
}

/// Returns whether `role` may return `found` where the local cache returns `local`. If a row applies, only
/// its results are allowed. Marks the row if the results differ.
bool is_allowed(std::vector<Difference>& differences, const Call& call, Role role, const std::string& local,
                const std::string& found) {
  const auto names_call = [&](const std::string& words) {
    return (call.name + " ").starts_with(words + " ");
  };
  for (Difference& row : differences) {
    const auto name = std::ranges::find_if(row.calls, names_call);
    if (name == row.calls.end() || std::ranges::count(row.roles, role) == 0 || !local.starts_with(row.local))
      continue;
    const std::string rest = row.local.empty() ? "" : local.substr(row.local.size());
    const bool matches = std::ranges::any_of(row.instead, [&](auto& start) { return start + rest == found; });
    if (matches && found != local) row.needed_by.emplace(*name, role);
    return matches;
  }
  return found == local;
}

void check_is_needed(const Difference& row) {
  for (const std::string& call : row.calls) {
    for (const Role role : row.roles) {
      INFO("No cell needs the difference from " << row.page << " for " << call << " on a " << name_of(role));
      CHECK(row.needed_by.contains({call, role}));
    }
  }
}

/// Returns what `cache` finds under the cell's key, without changing that. Only a load that fails can tell a
/// stale or empty key from an absent one.
std::string view_of(Cache& cache, const Cell& cell) {
  if (const std::optional<FetchedEntry> entry = cache.fetch_entry(cell.key)) {
    std::string view = text(*entry);
    if (std::ranges::count(entry->tags, cache.tag_hash(cell.tag)) != 0) view += " #state";
    if (std::ranges::count(entry->tags, cache.tag_hash(cell.call_tag)) != 0) view += " #call";
    return view;
  }
  try {
    const std::optional<Value> value = cache.get_or_load(cell.key, database_down);
    return value ? "stale " + text(*value) : "known empty";
  } catch (const std::runtime_error&) {
    return "nothing";
  }
}

struct Observed {
  std::string result;
  std::string effects;

  [[nodiscard]] std::string line() const { return "returns " + result + "; " + effects; }
};

/// The caches of one state and one role, with a cell for each call. The *authority* is the member or the
/// local cache. Sites share no caches, because `clear` and the rate limit of verifications affect a whole
/// cache.
class Site {
 public:
  Site(const State& state, Role role, std::size_t calls)
      : state_{state}, role_{role}, authority_{authority_options(role)} {
    if (role != Role::local && role != Role::member) {
      follower_.emplace(Options{.seeds = {"127.0.0.1:" + std::to_string(Inspector::loop(authority_).port())},
                                .fetch_timeout = 30s,
                                .load_wait = 30s,
                                .follow = true,
                                .follower_bytes = role == Role::small ? roles::key_bytes : 0});
    }
    for (std::size_t i = 0; i < calls; ++i) cells_.emplace_back(caller(), std::to_string(i));
  }

  /// Puts every key into the site's state, except for the time that must pass.
  void prepare() {
    if (!authority_.wait_ready(60s) || !caller().wait_ready(60s))
      throw std::runtime_error{"The " + name_of(role_) + " does not become ready"};
    for (const Cell& cell : cells_) state_.prepare(authority_, cell);
    if (state_.finish == nullptr) return;
    for (const Cell& cell : cells_) read_if_reader(cell);
    for (const Cell& cell : cells_) state_.finish(authority_, cell);
  }

  Observed run(const Call& call, std::size_t index) {
    Cell& cell = cells_[index];
    if (call.verifies) std::this_thread::sleep_until(may_verify_at_);
    take_role(call, cell);
    std::string result = result_of(call, cell);
    if (!eventually([&] { return cell.async_loaders == 0; })) result += ", and its load never ends";
    if (call.verifies) may_verify_at_ = std::chrono::steady_clock::now() + verification_pause;

    std::string effects = "loads " + std::to_string(cell.loads) + "; " + views(cell);
    const std::optional<FetchedEntry> entry = authority_.peek(cell.key);
    if (entry && !authority_.reuse(*entry)) effects += ", due";
    authority_.erase_tag(cell.tag);
    return {std::move(result), effects + "; after erase_tag " + views(cell)};
  }

 private:
  /// A cache verifies one key in 125 ms, by a clock that may be 50 ms behind.
  static constexpr std::chrono::milliseconds verification_pause{180};

  /// The timeouts are long, so that a busy machine triggers none. Only the authority confirms its writes: a
  /// follower must see its own writes without that.
  static Options authority_options(Role role) {
    if (role == Role::local) return {};
    return {.listen = "127.0.0.1:0",
            .fetch_timeout = 30s,
            .load_wait = 30s,
            .confirm_writes = true,
            .serve_followers = true};
  }

  static std::string result_of(const Call& call, Cell& cell) {
    try {
      return call.run(cell);
    } catch (const std::logic_error&) {
      return "logic_error";
    } catch (const std::runtime_error& error) {
      return std::string{"error: "} + error.what();
    }
  }

  Cache& caller() { return follower_ ? *follower_ : authority_; }

  void read_if_reader(const Cell& cell) {
    if (role_ == Role::holder || role_ == Role::small) static_cast<void>(view_of(caller(), cell));
  }

  /// Lets the caller read the key if its role says so. Throws unless the key has its state, and the caller
  /// holds exactly the copy that the role needs. After a stall of 100 ms, a follower does not use its copies
  /// until its member has answered, so this waits for that answer.
  void take_role(const Call& call, const Cell& cell) {
    const std::string view = view_of(authority_, cell);
    const bool should_hold = (!follower_ || role_ == Role::holder) && authority_.peek(cell.key);
    const auto has_role = [&] {
      read_if_reader(cell);
      return caller().peek(cell.key).has_value() == should_hold && !caller().has_stalled();
    };
    if (view == state_.view && eventually(has_role)) return;
    throw std::logic_error{heading(state_, call, role_) + "\nbefore the call, the authority sees " + view +
                           ", and the caller holds " + text(caller().peek(cell.key))};
  }

  std::string views(const Cell& cell) {
    const std::string own = view_of(caller(), cell);
    // A follower does not wait until its member has stored a load, but its next miss is answered after that.
    if (follower_) static_cast<void>(follower_->get("other"));
    return "the caller sees " + own + ", the authority " + (follower_ ? view_of(authority_, cell) : own);
  }

  const State& state_;
  const Role role_;
  std::deque<Cell> cells_;  // Outlives the caches, whose loaders refer to it.
  Cache authority_;
  std::optional<Cache> follower_;
  std::chrono::steady_clock::time_point may_verify_at_;
};

/// The cells of one state: for each call, those of `all_roles`.
using Table = std::vector<std::array<Observed, all_roles.size()>>;

/// Runs all cells of one state. Makes no assertion, since Catch2 allows those only on the test's thread.
Table run_state(const State& state, const std::vector<Call>& calls) {
  std::deque<Site> sites;
  for (const Role role : all_roles) sites.emplace_back(state, role, calls.size());
  for (Site& site : sites) site.prepare();
  // Within `max_drift` of a write, a member does not refresh the key, and a load gets a short TTL.
  std::this_thread::sleep_for(Options{}.max_drift + 100ms);
  Table table(calls.size());
  for (std::size_t call = 0; call < calls.size(); ++call)
    for (std::size_t site = 0; site < sites.size(); ++site)
      table[call][site] = sites[site].run(calls[call], call);
  return table;
}

TEST_CASE("roles: every call on every state of a key has the local result, or a documented one",
          "[lib][net]") {
  const std::vector<State> states = roles::all_states();
  std::vector<Call> calls = roles::all_calls();
  const std::vector<Call> awaited = roles::awaited_calls();
  calls.insert(calls.end() - 1, awaited.begin(), awaited.end());  // `clear` stays the last call.
  std::vector<Difference> differences = all_differences();

  // Two states run at once, so that their waits overlap. With more nodes, a member can wait for a CPU under
  // the sanitizers until its follower gives it up.
  std::vector<std::future<Table>> runs;
  for (std::size_t state = 0; state < states.size(); ++state) {
    while (runs.size() < std::min(state + 2, states.size()))
      runs.push_back(std::async(std::launch::async, run_state, states[runs.size()], calls));
    const Table table = runs[state].get();
    for (std::size_t call = 0; call < calls.size(); ++call) {
      const Observed& local = table[call].front();
      if (!calls[call].twin.empty()) {
        INFO(heading(states[state], calls[call], Role::local));
        const auto twin = std::ranges::find(calls, calls[call].twin, &Call::name) - calls.begin();
        CHECK(local.line() == table.at(twin).front().line());
      }
      for (const Role role : std::span{all_roles}.subspan(1)) {
        const Observed& found = table[call][static_cast<std::size_t>(role)];
        if (is_allowed(differences, calls[call], role, local.result, found.result) &&
            found.effects == local.effects)
          continue;
        FAIL_CHECK(heading(states[state], calls[call], role)
                   << "\nlocal: " << local.line() << "\nfound: " << found.line());
      }
    }
  }
  for (const Difference& row : differences) check_is_needed(row);
}

TEST_CASE("roles: a follower's reads have the local result when the members are full", "[lib][net]") {
  Cache local;
  Options options{.capacity_entries = 400,
                  .listen = "127.0.0.1:0",
                  .fetch_timeout = 30s,
                  .confirm_writes = true,
                  .serve_followers = true};
  std::deque<Cache> members;
  for (int i = 0; i < 3; ++i, options.serve_followers = false) {
    REQUIRE(members.emplace_back(options).wait_ready(60s));
    options.seeds.push_back("127.0.0.1:" + std::to_string(Inspector::loop(members.back()).port()));
  }
  Cache follower{{.seeds = {options.seeds[0]}, .fetch_timeout = 30s, .follow = true}};
  REQUIRE(follower.wait_ready(60s));

  // Writes new keys until the follower's member lacks one that a neighbour holds.
  int written = 0;
  const auto key_held_elsewhere = [&] {
    std::string key;
    REQUIRE(eventually([&] {
      key = std::to_string(written++);
      for (Cache* each : {&local, &members[1]}) each->set(key, "row " + key, 1h);
      return !members[0].peek(key) && members[1].peek(key);
    }));
    return key;
  };
  using Read = std::function<bool(Cache&, const std::string&)>;
  const std::map<std::string, Read> reads{
      {"get", [](Cache& cache, auto& key) { return cache.get(key) == "row " + key; }},
      {"get_many", [](Cache& cache, auto& key) { return cache.get_many({key, "none"})[0] == "row " + key; }},
      {"read", [](Cache& cache, auto& key) { return cache.read(key, [](std::string_view) {}); }},
      {"contains", [](Cache& cache, auto& key) { return cache.contains(key); }},
      {"ttl", [](Cache& cache, auto& key) { return cache.ttl(key).value_or(0s) > 50min; }}};
  for (const auto& read : reads) {
    for (const std::string& key : {key_held_elsewhere(), std::string{"absent"}}) {
      INFO(read.first << " of " << key);
      CHECK(read.second(follower, key) == read.second(local, key));
    }
  }
}

}  // namespace
}  // namespace geolru::test
