// tests/gossip/compression_test.cpp – which links agree on compression in their handshake.
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {

TEST_CASE("compression: a link is compressed only between regions, and if both ends have the option",
          "[handshake]") {
  const bool is_far = GENERATE(true, false);
  const bool has_a = GENERATE(true, false);
  const bool has_b = GENERATE(true, false);
  CAPTURE(is_far, has_a, has_b);
  Wires wires;
  auto& a = wires.add(in_region("eu", {.engine = {.compresses = has_a}}));
  auto& b = wires.add(joining({&a}, in_region(is_far ? "us" : "eu", {.engine = {.compresses = has_b}})));
  settle(wires, a, b);
  const bool is_expected = is_far && has_a && has_b;
  CHECK(a.engine->is_compressed(link_between(a, b)->id) == is_expected);
  CHECK(b.engine->is_compressed(link_between(b, a)->id) == is_expected);
  CHECK(a.logged(", compressed") == is_expected);
  CHECK(a.logged("does not have the option compress") == (is_far && has_a && !has_b));
}

}  // namespace geolru::gossip
