// tests/lib/roles_calls.hpp – the states of a key and the calls of a Cache that roles_test.cpp combines.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include <geolru/cache.hpp>

#include "tests/lib/async_support.hpp"

namespace geolru::test::roles {

/// Every key has this length, so that a follower of this capacity holds nothing, not even a number.
constexpr std::size_t key_bytes = 2'048;

/// Each source of a TTL has its own number of hours, so a rounded TTL tells where it came from.
constexpr std::chrono::hours state_ttl{2}, call_ttl{4}, touch_ttl{8};

/// One call on one key. No other cell uses the key or its tags.
struct Cell {
  Cell(Cache& caller, const std::string& name)
      : cache{caller},
        key{name + std::string(key_bytes - name.size(), '.')},
        tag{"state of " + name},
        call_tag{"call of " + name} {}

  Cache& cache;
  const std::string key;
  const std::string tag;       ///< The tag that a state may give to the key.
  const std::string call_tag;  ///< The tag that a call may give to the key.
  std::atomic<int> loads{0};
  std::atomic<int> async_loaders{0};  ///< Number of asynchronous loaders that the cache still owns.
};

// -- States ------------------------------------------------------------------------------------------

struct State {
  std::string name;
  std::string view;  ///< The text of `view_of` for a key in this state.
  void (*prepare)(Cache& authority, const Cell& cell);
  /// A second step, before which a follower may read the key.
  void (*finish)(Cache& authority, const Cell& cell) = nullptr;
};

inline std::vector<State> all_states() {
  return {
      {"absent", "nothing", [](Cache&, const Cell&) {}},
      {"set", "old 2h", [](Cache& at, const Cell& c) { at.set(c.key, "old", state_ttl); }},
      {"number", "41 2h", [](Cache& at, const Cell& c) { at.set(c.key, "41", state_ttl); }},
      {"tagged", "old 2h #state",
       [](Cache& at, const Cell& c) { at.set(c.key, "old", {.ttl = state_ttl, .tags = {c.tag}}); }},
      {"erased", "nothing", [](Cache& at, const Cell& c) { at.set(c.key, "old", state_ttl); },
       [](Cache& at, const Cell& c) { at.erase(c.key); }},
      {"erased by tag", "nothing",
       [](Cache& at, const Cell& c) { at.set(c.key, "old", {.ttl = state_ttl, .tags = {c.tag}}); },
       [](Cache& at, const Cell& c) { at.erase_tag(c.tag); }},
      {"loaded", "old 2h #state",
       [](Cache& at, const Cell& c) {
         at.get_or_load(c.key, returning("old"), {.ttl = state_ttl, .tags = {c.tag}});
       }},
      {"due", "old 2h #state",
       [](Cache& at, const Cell& c) {
         at.get_or_load(c.key, returning("old"), {.ttl = state_ttl, .refresh_after = 1ms, .tags = {c.tag}});
       }},
      {"stale", "stale old",
       [](Cache& at, const Cell& c) {
         at.set(c.key, "old", {.ttl = 1ms, .stale_if_error = state_ttl, .tags = {c.tag}});
       }},
      {"known empty", "known empty",
       [](Cache& at, const Cell& c) {
         at.get_or_load(c.key, no_row, {.empty_ttl = state_ttl, .tags = {c.tag}});
       }},
      {"hash", "hash fields 2h #state",
       [](Cache& at, const Cell& c) {
         at.set(c.key, "fields", {.ttl = state_ttl, .tags = {c.tag}, .is_hash = true});
       }},
  };
}

// -- Results as text ---------------------------------------------------------------------------------

/// Returns the name of an enumerator. `names` are in the order of the declaration.
template <typename Enum>
std::string name_of(Enum value, const std::vector<const char*>& names) {
  return names.at(static_cast<std::size_t>(value));
}

inline std::string text(bool is) { return is ? "true" : "false"; }
inline std::string text(const WriteToken& token) { return token == WriteToken{} ? "no token" : "token"; }
inline std::string text(std::int64_t number) { return std::to_string(number); }
inline std::string text(const Value& value) { return std::string{value.view()}; }
inline std::string text(std::chrono::milliseconds ttl) {
  return std::to_string(std::chrono::round<std::chrono::hours>(ttl).count()) + "h";
}
inline std::string text(const FetchedEntry& entry) {
  return (entry.is_hash ? "hash " : "") + text(entry.value) + " " + text(entry.ttl);
}
inline std::string text(const Found& found) { return (found.is_hash ? "hash " : "") + text(found.ttl); }
template <typename T>
std::string text(const std::optional<T>& result) {
  return result ? text(*result) : "nothing";
}
template <typename T>
std::string text(const std::vector<T>& results) {
  std::string list;
  for (const T& each : results) list += (list.empty() ? "" : ", ") + text(each);
  return "[" + list + "]";
}
inline std::string text(const Checked& found) {
  return found.is_unreachable ? "unreachable" : text(found.value);
}
inline std::string text(Decided::Outcome outcome) {
  return name_of(outcome, {"written", "declined", "unreachable", "unknown"});
}
inline std::string text(const Decided& decided) {
  return text(decided.outcome) + " " + text(decided.value) + (decided.error ? " error" : "");
}
inline std::string text(const Swapped& swapped) { return text(swapped.outcome) + " " + text(swapped.entry); }
inline std::string text(const LoadReport& report) {
  return name_of(report.outcome,
                 {"hit", "refresh_due", "loaded", "stale", "absent", "timed_out", "failed", "abandoned"}) +
         " " + text(report.value) + (report.is_verification ? " verifying" : "");
}
inline std::string text(const std::optional<Value>& value, const std::exception_ptr& error) {
  return error ? "error" : text(value);
}
inline std::string text(const std::optional<std::int64_t>& sum, const Decided& decided) {
  return text(sum) + " " + text(decided);
}
inline std::string text(KeyPresence presence) {
  return name_of(presence, {"held", "elsewhere", "absent", "unknown"});
}
inline std::string text(const Why& why) {
  return name_of(why.state, {"served", "never_seen", "expired", "erased", "cleared", "evicted", "turned_away",
                             "without", "doubtful", "collision", "too_large", "tag_erased", "absent"});
}

/// The callback of an asynchronous call. Its copies share the result.
class Done {
 public:
  template <typename... Results>
  void operator()(const Results&... results) const {
    set(text(results...));
  }
  void set(const std::string& result) const { result_->set_value(result); }
  [[nodiscard]] std::string await() const {
    std::future<std::string> result = result_->get_future();
    return result.wait_for(60s) == std::future_status::ready ? result.get() : "no callback";
  }

 private:
  std::shared_ptr<std::promise<std::string>> result_ = std::make_shared<std::promise<std::string>>();
};

// -- Calls -------------------------------------------------------------------------------------------

struct Call {
  std::string name;  ///< The name of the member function, and after a space that of the variant.
  std::function<std::string(Cell&)> run;
  bool verifies = false;  ///< Whether the call has a `verify_share`.
  std::string twin = {};  ///< The name of a call that must have the same results and effects, if any.
};
using Calls = std::vector<Call>;

/// Makes a call that returns what `run(cell)` returns.
template <typename Run>
Call blocking(std::string name, Run run) {
  return {std::move(name), [run](Cell& c) { return text(run(c)); }};
}

/// Makes a call that returns what `start(cell, done)` passes to `done`.
inline Call async(std::string name, std::function<void(Cell&, const Done&)> start) {
  return {std::move(name), [start = std::move(start)](Cell& c) {
            const Done done;
            start(c, done);
            return done.await();
          }};
}

inline void add_reads(Calls& calls) {
  const auto with_entry = [](Cell& c, const auto& ask) {
    const std::optional<FetchedEntry> entry = c.cache.fetch_entry(c.key);
    return entry ? std::optional<bool>{ask(*entry)} : std::nullopt;
  };
  calls.insert(
      calls.end(),
      {blocking("get", [](Cell& c) { return c.cache.get(c.key); }),
       blocking("get_many", [](Cell& c) { return c.cache.get_many({c.key, "other", c.key}); }),
       {"read",
        [](Cell& c) {
          std::string seen;
          const bool is_found = c.cache.read(c.key, [&](std::string_view value) { seen += value; });
          return text(is_found) + " " + seen;
        }},
       blocking("fetch", [](Cell& c) { return c.cache.fetch(c.key); }),
       blocking("fetch_many", [](Cell& c) { return c.cache.fetch_many({c.key, "other", c.key}); }),
       blocking("fetch_entry", [](Cell& c) { return c.cache.fetch_entry(c.key); }),
       blocking("fetch_checked", [](Cell& c) { return c.cache.fetch_checked(c.key, 30s); }),
       async("fetch_checked_async",
             [](Cell& c, const Done& done) { c.cache.fetch_checked_async(c.key, 30s, done); }),
       async("fetch_async", [](Cell& c, const Done& done) { c.cache.fetch_async(c.key, done); }),
       async("fetch_many_async",
             [](Cell& c, const Done& done) { c.cache.fetch_many_async({c.key, "other"}, done); }),
       async("fetch_entries_async",
             [](Cell& c, const Done& done) {
               c.cache.fetch_entries_async(std::vector<EntryRequest>{{.key = c.key}}, done);
             }),
       blocking("contains", [](Cell& c) { return c.cache.contains(c.key); }),
       blocking("ttl", [](Cell& c) { return c.cache.ttl(c.key); }),
       blocking("peek", [](Cell& c) { return c.cache.peek(c.key); }),
       blocking("presence", [](Cell& c) { return c.cache.presence(c.key); }),
       blocking("why", [](Cell& c) { return c.cache.why(c.key); }),
       blocking(
           "is_current",
           [=](Cell& c) { return with_entry(c, [&](auto& entry) { return c.cache.is_current(entry); }); }),
       blocking("reuse",
                [=](Cell& c) { return with_entry(c, [&](auto& entry) { return c.cache.reuse(entry); }); }),
       blocking("predates_erase", [](Cell& c) {
         c.cache.erase_tag(c.call_tag);
         static_cast<void>(c.cache.fetch_entry(c.key));
         return c.cache.predates_erase(c.key, c.call_tag);
       })});
}

inline void add_listings(Calls& calls) {
  const auto scan = [](Cell& c) {
    std::vector<Found> all;
    for (Cursor cursor; !cursor.done();)
      for (Found& found : c.cache.scan(cursor, 1'000, c.key)) all.push_back(std::move(found));
    return all;
  };
  const auto scan_peers = [](Cell& c) {
    PeerCursor cursor;
    return c.cache.scan_peers(cursor, 1'000, c.key);
  };
  const auto watch = [](Cell& c) {
    const Done done;
    Subscription subscription;
    try {
      subscription = c.cache.watch({.prefix = c.key}, [done](const Event& event) {
        if (event.kind == Event::Kind::set) done(event.value);
      });
    } catch (const std::logic_error&) {
      done.set("logic_error");
    }
    c.cache.set(c.key, "new");
    return done.await();
  };
  calls.insert(calls.end(), {blocking("scan", scan), blocking("scan_peers", scan_peers), {"watch", watch}});
}

using Source = std::function<std::optional<std::string>(std::string_view)>;

/// Returns a loader that counts in `Cell::async_loaders` until the cache destroys it. The cache does that
/// once it will not call the loader, or has finished the load.
inline AsyncLoader async_loader(Cell& cell, const Source& source) {
  ++cell.async_loaders;
  const std::shared_ptr<Cell> owned{&cell, [](Cell* c) { --c->async_loaders; }};
  return [owned, source](std::string_view key, LoadPromise promise) {
    ++owned->loads;
    promise.set_value(source(key));
  };
}

/// Adds every form of `get_or_load` with one source.
inline void add_loads(Calls& calls, const std::string& variant, const Source& source,
                      const SetOptions& given) {
  const std::size_t first = calls.size();
  const auto options = [given](const Cell& c) {
    SetOptions own = given;
    own.ttl = call_ttl;
    if (!own.tags.empty()) own.tags = {c.call_tag};
    return own;
  };
  calls.push_back(blocking("get_or_load " + variant, [=](Cell& c) {
    const auto loader = [&](std::string_view key) {
      ++c.loads;
      return source(key);
    };
    return c.cache.get_or_load(c.key, loader, options(c));
  }));
  calls.push_back(blocking("get_or_load_many " + variant, [=](Cell& c) {
    const auto loader = [&](std::span<const std::string_view> keys) {
      ++c.loads;
      std::map<std::string, std::string> rows;
      for (const std::string_view key : keys)
        if (const auto row = source(key)) rows.emplace(key, *row);
      return rows;
    };
    return c.cache.get_or_load_many({c.key}, loader, options(c));
  }));
  calls.push_back(async("get_or_load_async " + variant, [=](Cell& c, const Done& done) {
    c.cache.get_or_load_async(c.key, async_loader(c, source), done, options(c));
  }));
  for (const RefreshMode mode : {RefreshMode::background, RefreshMode::in_call, RefreshMode::now}) {
    const std::string name = variant + ", " + name_of(mode, {"background", "in_call", "now"});
    calls.push_back(async("get_or_load_async " + name, [=](Cell& c, const Done& done) {
      c.cache.get_or_load_async(c.key, async_loader(c, source), done, options(c), mode);
    }));
  }
  for (Call& call : std::span{calls}.subspan(first)) call.verifies = given.verify_share.has_value();
}

inline void add_writes(Calls& calls) {
  const auto touch = [](std::chrono::milliseconds ttl) {
    return [ttl](Cell& c) { return c.cache.touch(c.key, ttl); };
  };
  calls.insert(
      calls.end(),
      {blocking("set", [](Cell& c) { return c.cache.set(c.key, "new"); }),
       blocking("set with a tag",
                [](Cell& c) { return c.cache.set(c.key, "new", {.ttl = call_ttl, .tags = {c.call_tag}}); }),
       blocking("set of a hash", [](Cell& c) { return c.cache.set(c.key, "new", {.is_hash = true}); }),
       blocking("set_many", [](Cell& c) { return c.cache.set_many({{c.key, "first"}, {c.key, "new"}}); }),
       async("set_async", [](Cell& c, const Done& done) { c.cache.set_async(c.key, "new", done); }),
       blocking("erase", [](Cell& c) { return c.cache.erase(c.key); }),
       blocking("erase_many", [](Cell& c) { return c.cache.erase_many({"other", c.key}); }),
       async("erase_async", [](Cell& c, const Done& done) { c.cache.erase_async(c.key, done); }),
       blocking("erase_tag", [](Cell& c) { return c.cache.erase_tag(c.tag); }),
       blocking("touch to lengthen", touch(touch_ttl)), blocking("touch to shorten", touch(1h)),
       blocking("touch within the slack", touch(state_ttl))});
}

/// Adds `update` and `modify` with one change.
inline void add_changes(Calls& calls, const std::string& variant, const ValueChange& change,
                        const SetOptions& options) {
  calls.insert(
      calls.end(),
      {blocking("update " + variant, [=](Cell& c) { return c.cache.update(c.key, change, options); }),
       blocking("update after a fetch, " + variant,
                [=](Cell& c) {
                  const FetchedEntry fetched = c.cache.fetch_entry(c.key).value_or(FetchedEntry{});
                  return c.cache.update(c.key, fetched, change, options);
                }),
       blocking("modify " + variant,
                [=](Cell& c) { return c.cache.modify(c.key, change, {.set = options}); }),
       async("modify_async " + variant, [=](Cell& c, const Done& done) {
         c.cache.modify_async(c.key, change, done, {.set = options});
       })});
}

inline void add_atomic_calls(Calls& calls) {
  const AtomicOptions options{.set = {.ttl = call_ttl}};
  const AtomicOptions decoding{.can_read = [](std::string_view value) { return value != "41"; }};
  calls.insert(
      calls.end(),
      {blocking("add", [=](Cell& c) { return c.cache.add(c.key, "new", options); }),
       async("add_async", [=](Cell& c, const Done& done) { c.cache.add_async(c.key, "new", done, options); }),
       blocking("take", [](Cell& c) { return c.cache.take(c.key); }),
       blocking("take with can_read", [=](Cell& c) { return c.cache.take(c.key, decoding); }),
       async("take_async", [](Cell& c, const Done& done) { c.cache.take_async(c.key, done); }),
       blocking("increment", [=](Cell& c) { return c.cache.increment(c.key, 1, options); }),
       async("increment_async",
             [=](Cell& c, const Done& done) { c.cache.increment_async(c.key, 1, done, options); }),
       blocking("expire", [](Cell& c) { return c.cache.expire(c.key, touch_ttl); }),
       async("expire_async", [](Cell& c, const Done& done) { c.cache.expire_async(c.key, touch_ttl, done); }),
       blocking("count", [](Cell& c) { return c.cache.count(c.key, 2, 1h); }),
       async("count_async", [](Cell& c, const Done& done) { c.cache.count_async(c.key, 2, 1h, done); }),
       async("count_checked_async",
             [](Cell& c, const Done& done) { c.cache.count_checked_async(c.key, 2, 1h, done); })});
}

inline void add_swaps(Calls& calls) {
  using enum EntryChange::Kind;
  const AtomicOptions options{.set = {.ttl = call_ttl}};
  for (const EntryChange::Kind kind : {keep, expire, amend, set, erase}) {
    const EntryChange change{.kind = kind, .value = "new", .keeps_ttl = kind == amend};
    const std::string name = name_of(kind, {"keep", "expire", "amend", "set", "erase"});
    calls.push_back(blocking("swap of the fetched entry, " + name, [=](Cell& c) {
      return c.cache.swap(c.key, c.cache.fetch_entry(c.key), change, options);
    }));
    calls.push_back(async("swap_async of no entry, " + name, [=](Cell& c, const Done& done) {
      c.cache.swap_async(c.key, std::nullopt, change, done, options);
    }));
  }
}

/// Returns the calls in the order in which they must run: `clear` is last, since it affects every cell.
inline Calls all_calls() {
  using Held = std::optional<std::string_view>;
  using Changed = std::optional<std::string>;
  const auto append = [](Held held) -> Changed { return std::string{held.value_or("none")} + "+"; };
  Calls calls;
  add_reads(calls);
  add_listings(calls);
  add_loads(calls, "of a value", returning("new"), {});
  add_loads(calls, "of a tagged value", returning("new"), {.tags = {"replaced by the cell's tag"}});
  add_loads(calls, "of nothing", no_row, {});
  add_loads(calls, "of nothing with empty_ttl", no_row, {.empty_ttl = call_ttl});
  add_loads(calls, "that throws", database_down, {});
  add_loads(calls, "that verifies", returning("new"), {.verify_share = 1});
  add_writes(calls);
  add_changes(calls, "that appends", append, {.ttl = call_ttl});
  add_changes(calls, "with keep_ttl", append, {.ttl = call_ttl, .keep_ttl = true});
  add_changes(calls, "only of a value", [=](Held held) { return held ? append(held) : Changed{}; }, {});
  add_changes(calls, "only of no value", [=](Held held) { return held ? Changed{} : append(held); }, {});
  add_atomic_calls(calls);
  add_swaps(calls);
  calls.push_back(blocking("clear", [](Cell& c) { return c.cache.clear(); }));
  return calls;
}

}  // namespace geolru::test::roles
