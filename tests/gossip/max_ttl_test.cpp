// tests/gossip/max_ttl_test.cpp – nodes with different values of max_ttl in one cluster, and nodes of release 0.9.
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

Setup capped(Ms max_ttl, Setup setup = {}) {
  setup.store.max_ttl = max_ttl;
  setup.engine.serves_followers = true;
  return setup;
}

Hello hello_of_old_node(Wires& wires, const Wires::Node& node, Ms max_ttl = 24h) {
  Hello hello = hello_of(wires, node);
  hello.version = 13;
  hello.max_ttl = max_ttl;
  hello.other_max_ttl = 0s;
  hello.began = wires.wall(node);
  hello.member_stamp = Hlc::at(wires.wall(node));
  hello.lifetime = timing::member_lifetime;
  return hello;
}

TEST_CASE("max_ttl: nodes with different caps link, and keep each other's TTLs", "[max_ttl]") {
  Wires wires;
  Wires::Node& uncapped = wires.add(capped(crdt::no_expiry));
  Wires::Node& other = wires.add(capped(20s, joining({&uncapped})));
  settle(wires, uncapped, other);
  wires.set(uncapped, "k", "v", crdt::no_expiry);
  wires.run(1min);
  CHECK(other.store->peek(other.store->hash("k")).value().meta.lifetime() == crdt::no_expiry);
  CHECK(wires.get(other, "k") == "v");
}

TEST_CASE("max_ttl: a node of release 0.9 needs the same value, or 24 hours", "[max_ttl]") {
  const auto [own, theirs, links] = GENERATE(table<Ms, Ms, bool>(
      {{crdt::no_expiry, 24h, true}, {hour, hour, true}, {crdt::no_expiry, hour, false}}));
  Wires wires;
  Wires::Node& node = wires.add(capped(own));
  auto& old = wires.stranger(node);
  wires.say(old, hello_of_old_node(wires, node, theirs));
  CHECK(node.engine->established(old.link) == links);
  CHECK(node.logged("keep max_ttl until all are upgraded") != links);
}

TEST_CASE("max_ttl: a node of release 0.9 gets TTLs that it accepts", "[max_ttl]") {
  const auto [ttl, sent] = GENERATE(table<Ms, Ms>({{crdt::no_expiry, 24h}, {48h, 24h - 1ms}, {hour, hour}}));
  Wires wires;
  Wires::Node& node = wires.add(capped(crdt::no_expiry));
  wires.set(node, "k", "v", ttl);
  auto& old = wires.stranger(node);
  wires.say(old, hello_of_old_node(wires, node));
  wires.say(old, Digest{.request = Request::catch_up});
  wires.run(1s);
  CHECK(heard(old, [&](const Received& message) {
    const auto* records = std::get_if<ReceivedRecords>(&message);
    return records != nullptr && !records->records.empty() && records->records[0].meta.lifetime() == sent;
  }));
}

TEST_CASE("max_ttl: a member of release 0.9 caps the cluster until it leaves, even while it is absent",
          "[max_ttl]") {
  Wires wires;
  Wires::Node& node = wires.add(capped(crdt::no_expiry));
  Wires::Node& remote = wires.add(capped(crdt::no_expiry, joining({&node}, in_region("us"))));
  settle(wires, node, remote);
  auto& old = wires.stranger(node);
  const Hello hello = hello_of_old_node(wires, node);
  wires.say(old, hello);
  CHECK(node.store->cap().longest() == 24h);
  wires.run(3s);
  CHECK(remote.store->cap().longest() == 24h);
  const bool leaves = GENERATE(true, false);
  const Member gone{.origin = hello.origin,
                    .stamp = Hlc::at(wires.wall(node)),
                    .lifetime = hello.lifetime,
                    .left = true,
                    .region = hello.region,
                    .version = 13};
  if (leaves) wires.say(old, Members{.members = {gone}, .are_news = true});
  wires.run(leaves ? Ms{5s} : timing::member_lifetime + 10s);
  for (const auto* each : {&node, &remote}) CHECK(each->store->cap().is_set() != leaves);
  Wires::Node& late = wires.add(capped(crdt::no_expiry, joining({&node}, in_region("asia"))));
  wires.run(5s);
  CHECK(late.store->cap().is_set() != leaves);
}

TEST_CASE("max_ttl: a follower of release 0.9 caps the other members too", "[max_ttl]") {
  Wires wires;
  Wires::Node& node = wires.add(capped(crdt::no_expiry));
  Wires::Node& remote = wires.add(capped(crdt::no_expiry, joining({&node}, in_region("us"))));
  settle(wires, node, remote);
  auto& old = wires.stranger(node);
  Hello hello = hello_of_old_node(wires, node);
  hello.follows = true;
  wires.say(old, hello);
  CHECK(node.store->cap().is_set());
  for (Ms waited{}; waited < 2s; waited += 500ms) {
    wires.say(old, FollowerCall{.forwarded = forwarded::Probe{}});
    wires.run(500ms);
  }
  CHECK(remote.store->cap().is_set());
  wires.run(60s);
  for (const auto* each : {&node, &remote}) CHECK_FALSE(each->store->cap().is_set());
}

}  // namespace
}  // namespace geolru::gossip
