// The comparison of two clocks by a thread that may be paused at any moment.
#include "gossip/transport/node_clock.hpp"

#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

TEST_CASE("node clock: a pause between two readings is no difference of the clocks", "[transport]") {
  using namespace std::chrono_literals;
  const int paused_before = GENERATE(0, 1, 2, 3);
  std::chrono::nanoseconds time = 1h;
  int readings = 0;
  const auto read_steady = [&] { return time += readings++ == paused_before ? 1'300'000'000ns : 30ns; };
  CHECK(measure_lead([&] { return read_steady() + 5s; }, read_steady) == 5s);
}

TEST_CASE("node clock: a measurement ends although every reading is slow", "[transport]") {
  using namespace std::chrono_literals;
  std::chrono::nanoseconds time = 1h;
  const auto read_steady = [&] { return time += 300us; };
  CHECK(measure_lead([&] { return read_steady() + 5s; }, read_steady) == 5s);
}

}  // namespace
}  // namespace geolru::gossip
