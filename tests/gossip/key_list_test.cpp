// tests/gossip/key_list_test.cpp – a node lists the keys of its peers, and says which peers it left out.
#include <set>
#include <string>

#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;
using namespace std::chrono_literals;

namespace {

/// A node, and a scripted peer that it asks for keys.
struct ListedPeer {
  ListedPeer() {
    const Hello hello = hello_of(wires, node);
    wires.say(peer, hello);
    wires.run(10ms);
    const PeerPosition from{hello.origin, "peer", 5};
    wires.act(node, [&](Engine& engine, Now now) {
      id = as_member(engine).begin_listing(now, {&from, 1}, 10, "page:");
    });
  }

  std::optional<PeerPages> poll_after(Ms time) {
    wires.run(time);
    std::optional<PeerPages> pages;
    wires.act(node, [&](Engine& engine, Now now) { pages = as_member(engine).poll_listing(now, id); });
    wires.run(10ms);
    return pages;
  }

  [[nodiscard]] int requests() const {
    int count = 0;
    heard(peer, [&](const Received& message) {
      count += std::holds_alternative<ListKeys>(message);
      return false;
    });
    return count;
  }

  Wires wires;
  Wires::Node& node = wires.add(roomy());
  Wires::Stranger& peer = wires.stranger(node);
  ListingId id{};
};

}  // namespace

TEST_CASE("key lists: the pages of a peer have each key with the prefix, however long", "[key lists]") {
  Wires wires;
  auto& holder = wires.add(roomy());
  auto& asker = wires.add(joining({&holder}, roomy()));
  std::multiset<std::string> keys;
  for (int i = 0; i < 100; ++i)
    wires.set(holder, *keys.insert("page:" + std::to_string(i) + std::string(20'000, '.')), "v");
  wires.set(holder, "other", "v");
  wires.run(1s);
  std::multiset<std::string> listed;
  for (std::vector<PeerPosition> next{{holder.store->self(), "holder"}}; !next.empty();) {
    ListingId id{};
    wires.act(asker, [&](Engine& engine, Now now) {
      id = as_member(engine).begin_listing(now, next, 1000, "page:");
    });
    wires.run(100ms);
    const std::optional<PeerPages> pages = asker.member().poll_listing(wires.now(asker), id);
    REQUIRE(pages);
    for (const auto& each : pages->entries) listed.insert(each.key);
    next = pages->next;
  }
  CHECK((listed == keys));
  CHECK(asker.stats().scans_unanswered == 0);
}

TEST_CASE("key lists: a silent peer is asked again, and then left out and counted", "[key lists]") {
  ListedPeer listing;
  CHECK_FALSE(listing.poll_after(600ms));
  CHECK(listing.requests() == 2);
  CHECK(listing.poll_after(1500ms).value_or(PeerPages{}).left_out == 1);
  CHECK(listing.node.stats().scans_unanswered == 1);
}

TEST_CASE("key lists: only a page that advances counts", "[key lists]") {
  ListedPeer listing;
  const auto id = static_cast<std::uint64_t>(listing.id);
  listing.wires.say(listing.peer, KeyList{.id = id, .next = 5});
  listing.wires.say(listing.peer, KeyList{.id = id + 1, .next = 6});
  CHECK_FALSE(listing.poll_after(10ms));
  listing.wires.say(listing.peer, KeyList{.id = id, .next = 6});
  CHECK(listing.poll_after(10ms).value_or(PeerPages{}).next.at(0).position == 6);
}
