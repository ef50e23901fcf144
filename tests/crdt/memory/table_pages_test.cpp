#include "crdt/memory/table_pages.hpp"

#include <algorithm>
#include <span>

#include "crdt/memory/address_range.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

TEST_CASE("table pages: tables lie side by side, and each outlives the others and their source", "[memory]") {
  constexpr std::size_t bytes = TablePages::table_bytes_min + 64;
  std::span<char> kept;
  {
    TablePages pages;
    char* const first = static_cast<char*>(pages.take(bytes));
    kept = {static_cast<char*>(pages.take(bytes)), bytes};
    CHECK(static_cast<std::size_t>(kept.data() - first) ==
          TablePages::table_bytes_min + AddressRange::system_page());
    CHECK(std::ranges::count(kept, 0) == std::ssize(kept));
    std::ranges::fill(kept, 'k');
    unmap_pages(first, bytes);

    constexpr std::size_t larger_than_a_run = 40 * 1024 * 1024;
    char* const large = static_cast<char*>(pages.take(larger_than_a_run));
    CHECK(large[larger_than_a_run - 1] == 0);
    unmap_pages(large, larger_than_a_run);
  }
  CHECK(std::ranges::count(kept, 'k') == std::ssize(kept));
  unmap_pages(kept.data(), bytes);
}

}  // namespace
}  // namespace geolru::crdt
