// tests/smoke.cpp – checks that a build of the library works, without Catch2: two regions on loopback exchange a write
// and an erase.
#include <chrono>
#include <cstdio>

#include <geolru/cache.hpp>

int main() {
  constexpr std::chrono::seconds patience{20};
  geolru::Cache eu{{.region = "eu", .listen = "127.0.0.1:0"}};
  geolru::Cache us{{.region = "us", .seeds = {eu.members().front().address}}};

  const bool has_write = us.wait_applied(eu.set("user:42", "Ada"), patience) && us.get("user:42") == "Ada";
  const bool has_erase = eu.wait_applied(us.erase("user:42"), patience) && !eu.get("user:42");
  if (!has_write) std::puts("A write did not reach the other region.");
  if (!has_erase) std::puts("An erase did not reach the other region.");
  const int passed = int{has_write} + int{has_erase};
  std::printf("%d passed, %d failed\n", passed, 2 - passed);
  return passed == 2 ? 0 : 1;
}
