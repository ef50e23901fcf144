// tests/compat/0.6/additions.cpp – uses the members and calls that version 0.6 added.
// The structs are initialised by position, so a new member compiles and passes only if it comes last.
#include <geolru/cache.hpp>
#include <geolru/config.hpp>

#include <algorithm>
#include <array>
#include <atomic>
#include <filesystem>
#include <stdexcept>

#include "../expect.hpp"

using namespace geolru;
using namespace std::chrono_literals;

namespace {

using Kind = EntryChange::Kind;
using Outcome = Decided::Outcome;
using Texts = std::vector<std::string>;

bool is(const std::optional<Value>& value, std::string_view text) { return value && value->view() == text; }

void structs() {
  const Options o{1,      2,     3ms,           4ms,  nullptr, "",       "",   "",    "",      "",
                  {},     5ms,   6ms,           7ms,  {},      8ms,      {},   {},    {},      {},
                  9,      10ms,  "file",        11ms, 12ms,    13ms,     0.5,  true,  nullptr, "snapshots",
                  14ms,   false, Reach::region, true, false,   15ms,     0.25, false, false,   16,
                  "zone", 17,    18ms,          {},   {},      {"lock:"}};
  EXPECT(o.kept_keys == Texts{"lock:"} && Options{}.kept_keys.empty());

  const EntryChange c{Kind::increment, "", false, 1, std::nullopt, false, true, false, 2, true};
  EXPECT(c.is_add && !c.is_save && c.amount == 2 && c.is_unconditional);
  const Member m{"",  "", "", true, true, true, true, 1ms,  2ms, "",
                 3ms, 4,  "", {},   {},   true, "",   true, 5,   "seed"};
  EXPECT(m.stands_aside && m.capacity_bytes == 5 && m.seed == "seed");
  const Stats s{{}, "origin", 1, 2, 3, 4, 5, 6, 7ms, 8, 9, 10ms, true, 11, 12, 13, 14ms, 15, 16};
  EXPECT(s.kept_percent == 15 && s.copy_percent == 16);
  const Usage usage{{}, {}, {Usage::Prefix{"list", "prefix", 1}}};
  const Usage::Prefix& item = usage.prefixes.at(0);
  EXPECT(item.list == "list" && item.prefix == "prefix" && item.matches == 1);
}

void urls() {
  const Options o = options_from_url("geolru://127.0.0.1,[::1]:7401/shop?region=eu%2Dwest&max_ttl=14d#name",
                                     {.region = "us", .zone = "a"});
  EXPECT(o.seeds == Texts{"127.0.0.1:7400", "[::1]:7401"} && o.cluster == "shop");
  EXPECT(o.region == "eu-west" && o.zone == "a" && o.max_ttl == 14 * 24h);
  EXPECT(o.follow && o.confirm_writes && o.log);
  const Options member = options_from_url("geolru://127.0.0.1/shop?follow=false&confirm_writes=false");
  EXPECT(!member.follow && !member.confirm_writes);
  for (const char* query : {"unknown=1", "ttl=1m&ttl=2m", "ttl=soon", "secrets=0123456789abcdef"}) {
    const std::string url = std::string{"geolru://127.0.0.1/shop?"} + query;
    EXPECT(throws<std::invalid_argument>([&] { return options_from_url(url); }));
  }
}

void variables() {
  setenv("GEOLRU_URL", "geolru://127.0.0.1/shop?region=eu&zone=a", 1);
  setenv("GEOLRU_ZONE", "b", 1);
  const Options options = options_from_env({.region = "us"});
  EXPECT(options.follow && options.cluster == "shop" && options.region == "eu" && options.zone == "b");

  const std::size_t before = misspelt_variables().size();
  setenv("GEOLRU_REGIONS", "eu,us", 1);
  const std::array<std::string_view, 1> own_names{"regions"};
  EXPECT(misspelt_variables().size() == before + 1 && misspelt_variables(own_names).size() == before);
}

void kept_keys() {
  Options options{.capacity_entries = 100};
  set_option(options, "kept_keys", "lock:*");
  Cache cache{options};
  const auto fill = [&](const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) cache.set(prefix + std::to_string(i), "value");
  };
  fill("lock:", 10);
  fill("page:", 1000);
  EXPECT(cache.contains("lock:0") && !cache.contains("page:0") && cache.stats().kept_percent == 20);
  const Usage::Prefix item = cache.usage().prefixes.at(0);
  EXPECT(item.list == "kept_keys" && item.prefix == "lock:" && item.matches == 10);
  fill("lock:", 80);
  EXPECT(eventually(
      [&] { return std::ranges::count(cache.health().problems, "kept_full", &Problem::code) == 1; }));
}

void swapped_counters() {
  Cache cache;
  const EntryChange add_two{.kind = Kind::increment, .amount = 2, .is_unconditional = true};
  cache.set("sum", "40");
  EXPECT(cache.swap("sum", std::nullopt, add_two).outcome == Outcome::written &&
         is(cache.fetch("sum"), "42"));
  const EntryChange expire{.kind = Kind::expire, .is_unconditional = true};
  EXPECT(cache.swap("sum", std::nullopt, expire, {.set = {.ttl = 1min}}).outcome == Outcome::written);
  EXPECT(cache.ttl("sum").value() <= 61s);
  cache.set("text", "value");
  EXPECT(cache.swap("text", std::nullopt, add_two).outcome == Outcome::declined);
}

void swapped_sessions() {
  Cache cache{{.session_keys = {"session:"}}};
  cache.erase("session:1");
  cache.swap("session:1", std::nullopt, {.kind = Kind::set, .value = "added", .is_add = true});
  EXPECT(is(cache.get("session:1"), "added"));

  cache.set("session:2", "old");
  cache.swap("session:2", cache.fetch_entry("session:2"), {.kind = Kind::erase, .is_save = true});
  EXPECT(!cache.contains("session:2"));
  cache.set("session:2", "saved");
  EXPECT(is(cache.get("session:2"), "saved"));
}

/// A member withholds the keys of its snapshot while the peer that outlived it is absent.
void withheld_key(const std::filesystem::path& folder) {
  const Options options{.listen = "127.0.0.1:0", .snapshot_dir = folder};
  Cache first{options};
  Cache peer{{.listen = "127.0.0.1:0", .seeds = {first.members().front().address}}};
  peer.set("key", "value");
  EXPECT(eventually([&] { return is(first.fetch("key"), "value"); }));
  first.close();
  peer.close();
  EXPECT(Cache{options}.presence("key") == KeyPresence::withheld);
}

void hosted_callbacks(const std::string& url) {
  std::atomic<bool> has_rung = false, is_done = false;
  Cache cache{options_from_url(url)};
  cache.host_callbacks([&] { has_rung = true; });
  EXPECT(cache.wait_ready(30s));
  cache.fetch_checked_async("key", 30s, [&, host = std::this_thread::get_id()](const Checked& found) {
    EXPECT(is(found.value, "value") && std::this_thread::get_id() == host);
    is_done = true;
  });
  EXPECT(eventually([&] { return has_rung || is_done; }));
  EXPECT(eventually([&] {
    cache.run_callbacks();
    return is_done.load();
  }));
}

void cluster() {
  Cache member{
      {.capacity_bytes = 8 << 20, .cluster = "shop", .listen = "127.0.0.1:0", .serve_followers = true}};
  const std::string address = member.members().front().address, url = "geolru://" + address + "/shop";
  member.set("key", "value");
  hosted_callbacks(url);

  Cache neighbour{options_from_url(url + "?follow=false")};
  EXPECT(neighbour.wait_ready(30s) && neighbour.stats().copy_percent == 100);
  const auto is_seed = [&](const Member& each) {
    return each.seed == address && each.capacity_bytes == 8 << 20 && !each.stands_aside;
  };
  EXPECT(eventually([&] { return std::ranges::any_of(neighbour.members(), is_seed); }));
}

}  // namespace

int main(int, char** arguments) {
  structs();
  urls();
  variables();
  kept_keys();
  swapped_counters();
  swapped_sessions();
  withheld_key(std::filesystem::path{arguments[0]}.replace_filename("snapshots"));
  cluster();
}
