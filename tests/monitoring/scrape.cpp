// tests/monitoring/scrape.cpp – prints the metrics of a node that knows another region. With an argument, it
// prints those of both nodes. The names of the regions need escaping.
#include <array>
#include <iostream>
#include <thread>

#include <geolru/metrics.hpp>

int main(int argc, char**) {
  using namespace std::chrono_literals;
  const geolru::Cache east{{.region = "Z\xfcrich \"a\\b\"", .listen = "127.0.0.1:0"}};
  const geolru::Cache west{{.region = "東京", .seeds = {east.members()[0].address}}};
  for (int attempt = 0; attempt < 3'000 && west.staleness().empty(); ++attempt)
    std::this_thread::sleep_for(10ms);
  const std::array both{geolru::NamedCache{"east", east}, geolru::NamedCache{"west", west}};
  std::cout << (argc > 1 ? geolru::prometheus_text(both) : geolru::prometheus_text(west));
}
