// Reads the driver's requests, and times the turns that they name.
#include <algorithm>
#include <ctime>
#include <iostream>
#include <ranges>
#include <stdexcept>

#include "tests/bench/wide/calls.hpp"

namespace wide {
namespace {

std::chrono::nanoseconds cpu_time() {
  timespec now{};
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
  return std::chrono::seconds{now.tv_sec} + std::chrono::nanoseconds{now.tv_nsec};
}

std::vector<std::string_view> split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  for (auto part : std::views::split(text, separator)) parts.emplace_back(part);
  return parts;
}

const Call& find(const Calls& calls, std::string_view name) {
  const auto found = std::ranges::find(calls, name, &Call::name);
  if (found == calls.end()) throw std::invalid_argument{"there is no call " + std::string{name}};
  return *found;
}

std::size_t run_all(const Call& call, Keys keys, std::size_t width) {
  std::size_t sum = 0;
  if (call.run) {
    for (const Key key : keys) sum += call.run(key);
  } else {
    for (const Keys batch : std::views::chunk(keys, width)) sum += call.run_batch(batch);
  }
  return sum;
}

}  // namespace

void serve(const Calls& calls) {
  for (const Call& call : calls) std::cout << call.name << '\t' << call.work << '\n';
  std::cout << std::endl;

  for (std::string request; std::getline(std::cin, request);) {
    const auto fields = split(request, '\t');
    const Call& call = find(calls, fields.at(0));
    const std::size_t width = std::stoul(std::string{fields.at(1)});
    const Call* wait = fields.at(2).empty() ? nullptr : &find(calls, fields.at(2));
    const auto keys = split(fields.at(3), ' ');

    const auto start = cpu_time();
    const std::size_t sum = run_all(call, keys, width);
    if (wait && !wait->run("settled")) throw std::runtime_error{"the writes were not replicated"};
    const auto spent = cpu_time() - start;
    std::cout << spent.count() << ' ' << sum << std::endl;
  }
}

}  // namespace wide
