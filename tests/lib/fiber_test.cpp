// tests/lib/fiber_test.cpp – functions of the caller that yield their fiber. The sanitizers do not follow a switch of
// stacks, so these cases are tagged [slow].
#include <geolru/cache.hpp>
#include <geolru/test_cluster.hpp>

#include <sys/mman.h>
#include <ucontext.h>

#include <functional>
#include <latch>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

/// Runs a function on a stack of its own until the function yields. Any use of an ended fiber's stack faults.
class Fiber {
 public:
  explicit Fiber(std::function<void(Fiber&)> body) : body_{std::move(body)} {
    getcontext(&inside_);
    inside_.uc_stack.ss_sp = stack_;
    inside_.uc_stack.ss_size = stack_bytes;
    inside_.uc_link = &outside_;
    starting = this;
    makecontext(&inside_, enter, 0);
    resume();
  }
  Fiber(Fiber&&) = delete;

  void yield() { swapcontext(&inside_, &outside_); }
  void resume() {
    swapcontext(&outside_, &inside_);
    if (has_ended_) mprotect(stack_, stack_bytes, PROT_NONE);
  }
  /// Returns a loader that yields once.
  auto query(const std::string& row) {
    return [this, row] {
      yield();
      return row;
    };
  }
  /// The fiber must not have ended.
  [[nodiscard]] std::size_t stack_used() const {
    return stack_bytes -
           std::string_view{static_cast<const char*>(stack_), stack_bytes}.find_first_not_of('\0');
  }

 private:
  static constexpr std::size_t stack_bytes = 1 << 19;
  static inline Fiber* starting = nullptr;

  static void enter() {
    Fiber& self = *starting;
    self.body_(self);
    self.has_ended_ = true;
  }

  std::function<void(Fiber&)> body_;
  void* stack_ = mmap(nullptr, stack_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  ucontext_t inside_{}, outside_{};
  bool has_ended_ = false;
};

std::string text(const std::optional<Value>& value) { return std::string{value ? value->view() : "(none)"}; }

void expect_to_share_another_threads_load(Cache& cache) {
  std::latch loading{1};
  const std::uint64_t shared = cache.stats().loads_shared;
  const std::jthread other{[&] {
    cache.get_or_load("shared", [&] {
      loading.count_down();
      eventually([&] { return cache.stats().loads_shared > shared; });
      return "theirs";
    });
  }};
  loading.wait();
  CHECK(text(cache.get_or_load("shared", [] { return "ours"; })) == "theirs");
}

TEST_CASE("fibers: a caller that encrypts its own requests needs little stack", "[lib][net][slow]") {
  const std::vector<std::string> secrets{"a secret of the fibers' test"};
  Options of_member{.listen = "127.0.0.1:0", .secrets = secrets};
  of_member.serve_followers = true;
  Cache member{of_member};
  Options options{.listen = "127.0.0.1:" + std::to_string(Inspector::loop(member).port()),
                  .secrets = secrets};
  options.follow = true;
  Cache follower{options};
  REQUIRE(follower.wait_ready(60s));
  Fiber fiber{[&](Fiber& self) {
    for (int i = 0; i < 50; ++i) follower.get_or_load(std::to_string(i), [] { return "v"; });
    self.yield();
  }};
  CHECK(fiber.stack_used() < 24 << 10);
  fiber.resume();
}

TEST_CASE("fibers: loaders end in any order, also on another thread", "[lib][slow]") {
  Cache cache;
  Fiber first{[&](Fiber& self) { cache.get_or_load("a", self.query("1")); }};
  Fiber second{[&](Fiber& self) {
    cache.get_or_load_async(
        "b", [&](std::string_view, LoadPromise promise) { promise.set_value(self.query("2")()); },
        [](const auto&, const auto&) {});
  }};
  Fiber third{[&](Fiber& self) {
    cache.get_or_load_async(
        "c", [](std::string_view, LoadPromise promise) { promise.set_value("3"); },
        [&](const auto&, const auto&) { self.yield(); });
  }};
  const bool migrates = GENERATE(false, true);
  for (Fiber* each : {&first, &second, &third})
    migrates ? std::thread{&Fiber::resume, each}.join() : each->resume();
  CHECK(text(cache.get("a")) + text(cache.get("b")) + text(cache.get("c")) == "123");
  expect_to_share_another_threads_load(cache);
}

TEST_CASE("fibers: a call runs its own loader if another fiber of its thread loads the key",
          "[lib][net][slow]") {
  Cache local;
  TestCluster cluster{{"eu"}, {.load_wait = 60s, .serve_followers = true}};
  const int role = GENERATE(0, 1, 2);
  CAPTURE(role);
  Cache& cache = role == 0 ? local : role == 1 ? cluster["eu"] : cluster.worker("eu");
  std::string got_first, got_second;
  Fiber first{[&](Fiber& self) { got_first = text(cache.get_or_load("k", self.query("row"))); }};
  Fiber second{[&](Fiber& self) {
    got_second = text(cache.get_or_load("k", self.query("row"), {.wait_at_most = 30s}));
  }};
  const auto many = [](auto) { return std::map<std::string, std::string>{{"k", "row"}}; };
  CHECK(text(cache.get_or_load_many({"k"}, many).at(0)) == "row");
  first.resume();
  second.resume();
  CHECK(got_first == "row");
  CHECK(got_second == "row");
}

TEST_CASE("fibers: a thread with a suspended loader does not wait for a loader that needs it",
          "[lib][slow]") {
  Cache cache;
  Fiber user{[&](Fiber& self) { cache.get_or_load("user", self.query("Ada")); }};
  std::string theirs;
  std::jthread other{[&] {
    theirs =
        text(cache.get_or_load("page", [&] { return text(cache.get_or_load("user", [] { return "-"; })); }));
  }};
  REQUIRE(eventually([&] { return cache.stats().loads_shared == 1; }));
  CHECK(text(cache.get_or_load("page", [] { return "ours"; })) == "ours");
  user.resume();
  other.join();
  CHECK(theirs == "Ada");
}

TEST_CASE("fibers: a loader that loads its own key is still refused", "[lib][slow]") {
  Cache cache;
  Fiber other{[&](Fiber& self) { cache.get_or_load("other", self.query("v")); }};
  const auto itself = [&] { return text(cache.get_or_load("k", [] { return "v"; })); };
  const Fiber loading{[&](Fiber&) { CHECK_THROWS_AS(cache.get_or_load("k", itself), std::logic_error); }};
  other.resume();
}

TEST_CASE("fibers: a reader keeps its value after an earlier fiber's reader has ended", "[lib][slow]") {
  Cache cache;
  const std::string row(200, 'a');
  cache.set("k", row);
  Fiber first{[&](Fiber& self) { cache.read("k", [&](std::string_view) { self.yield(); }); }};
  Fiber second{[&](Fiber& self) {
    cache.read("k", [&](std::string_view value) {
      self.yield();
      CHECK(value == row);
    });
  }};
  first.resume();
  for (int i = 0; i < 10'000; ++i) cache.set("k", std::string(200, 'b'));
  second.resume();
}

}  // namespace
}  // namespace geolru::test
