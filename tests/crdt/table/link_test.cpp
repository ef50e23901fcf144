#include "crdt/table/link.hpp"

#include "tests/support/catch.hpp"

namespace geolru::crdt {

TEST_CASE("index: a link returns its address with any tag, and matches its place", "[index]") {
  using Link = BasicLink<true>;
  constexpr std::uint64_t untagged = 0x0000'ffff'8765'4328;
  for (std::uint64_t tag = 0; tag < 256; ++tag) {
    for (const std::uint64_t place :
         {std::uint64_t{0}, ~std::uint64_t{0}, std::uint64_t{0x5ac3'0000'0000'0001}}) {
      CAPTURE(tag, place);
      const std::uint64_t address = tag << 56 | untagged;
      const std::uint64_t link = Link::to(address, Place{place});
      CHECK(Link::address(link) == address);
      CHECK(Link::address(link | Link::skips_mask) == address);
      CHECK(Link::may_be_at(link, Place{place}));
      CHECK_FALSE(Link::may_be_at(link, Place{place ^ std::uint64_t{1} << 48}));
      CHECK(Link::has_place_bits(link) == (tag == 0));
      if (tag == 0) CHECK(link == BasicLink<false>::to(address, Place{place}));
    }
  }
}

}  // namespace geolru::crdt
