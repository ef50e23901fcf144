// tests/lib/early_answer_test.cpp – the calls of a follower whose member answers before the caller has begun to wait.
#include "lib/atomic/running.hpp"
#include "lib/config/setup.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

/// A follower whose requests are answered while they are sent, with the stamps 1, 2 and so on.
class Overtaken final : gossip::CombinedCacheToEnginePort, public Core {
 public:
  explicit Overtaken(const Options& options)
      : Core{options, geolru::prepare(options).store, crdt::Origin{1}, *this, 1} {}

  [[nodiscard]] static crdt::Stamp stamp(std::uint64_t number) {
    return {crdt::Hlc{number}, crdt::Origin{2}};
  }

 private:
  std::optional<gossip::Decision> delegate(const gossip::CallRequest& request,
                                           const gossip::ForwardedCall&) override {
    answer(gossip::Decision{.id = request.id, .outcome = crdt::Outcome::written, .stamp = stamp(++writes_)});
    return std::nullopt;
  }
  std::optional<gossip::Decision> decide(const gossip::CallRequest& request) override {
    return delegate(request, gossip::forwarded::Decide{});
  }
  std::optional<bool> wait(gossip::CallId id, const gossip::Wait&) override {
    answer(gossip::Confirmed{id, true});
    return std::nullopt;
  }

  std::chrono::microseconds uptime() const override { return {}; }
  crdt::WallMs wall() const override { return {}; }
  crdt::WallMs coarse_wall() const override { return {}; }
  bool is_trusted() const override { return true; }
  bool doubts_copies() const override { return false; }
  bool is_joining() const override { return false; }
  bool is_guest() const override { return false; }
  bool is_alone() const override { return false; }
  void with_engine(const std::function<void(gossip::Engine&, gossip::Now)>&) override {}
  void with_member(const std::function<void(gossip::MemberEngine&, gossip::Now)>&) override {}
  void log(gossip::Log) override {}
  std::size_t fetch(std::span<const gossip::FetchRequest>) override { return 0; }
  void claim(crdt::KeyHash, gossip::ClaimId, gossip::LoaderTime,
             std::optional<gossip::FetchRequest>) override {}
  void end_claim(crdt::KeyHash, gossip::ClaimId, const gossip::LoadResult&) noexcept override {}
  void on_write(const crdt::Written&) override {}
  std::string explain(std::string_view) override { return {}; }

  std::uint64_t writes_ = 0;
};

TEST_CASE("early answer: each call of a follower still returns its member's result", "[lib]") {
  Overtaken follower{Options{.listen = "127.0.0.1:7400", .follow = true}};
  Role& role = follower.role();
  const std::pair<std::string_view, std::string_view> entries[]{{"a", "1"}, {"b", "2"}};
  const std::string_view keys[]{"a"};
  CHECK(role.set({entries, 1}, {}) == Overtaken::stamp(1));
  CHECK(role.set(entries, {}) == Overtaken::stamp(3));
  CHECK(role.erase(keys) == Overtaken::stamp(4));
  CHECK(role.erase_group(crdt::clear_hash) == Overtaken::stamp(5));
  CHECK(run_blocking<DecisionRequest>(follower, follower.prepare({.key = "a"}, {})).stamp ==
        Overtaken::stamp(6));
  CHECK(
      run_blocking<WriteWait>(follower, gossip::Wait{Overtaken::stamp(6), gossip::Wait::Goal::acknowledged}));
}

}  // namespace
}  // namespace geolru::test
