// bench-local: measures caches. `bench-local SUBJECT[,SUBJECT...] speed [ENTRIES] [VALUE_BYTES] [SECONDS]`, then flags
// of Google Benchmark, which can let several caches take turns; `bench-local SUBJECT memory [ENTRIES] [VALUE_BYTES]`;
// `bench-local list` names the subjects. The other commands measure geolru alone; see tasks.hpp.
#include <benchmark/benchmark.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <sstream>
#include <string>
#include <vector>

#include "tests/bench/local/subject.hpp"
#include "tests/bench/local/tasks.hpp"

namespace {

using namespace geolru::bench;

int usage() {
  std::fputs(
      "usage: bench-local list | SUBJECT[,SUBJECT...] speed [ENTRIES] [VALUE_BYTES] [SECONDS] |\n"
      "       SUBJECT memory [ENTRIES] [VALUE_BYTES] | stubs ENTRIES [SECONDS] | expiry|burst|large ENTRIES "
      "|\n"
      "       resident BYTES [WRITERS] | paced PER_SECOND | hot CALLS | traces FILE...\n",
      stderr);
  return 2;
}

/// The subjects that a list with commas names. Empty: one of the names is unknown.
std::vector<Subject> named(const std::string& list) {
  std::vector<Subject> chosen;
  std::istringstream names{list};
  for (std::string name; std::getline(names, name, ',');) {
    const auto subject = std::ranges::find(subjects(), name, &Subject::name);
    if (subject == subjects().end()) return {};
    chosen.push_back(*subject);
  }
  return chosen;
}

std::size_t count(const std::string& word) { return std::strtoull(word.c_str(), nullptr, 10); }

int measure(const std::vector<Subject>& chosen, const std::vector<std::string>& words,
            std::vector<char*> flags) {
  Plan plan;
  if (words.size() > 2) plan.entries = count(words[2]);
  if (words.size() > 3) plan.value_bytes = count(words[3]);
  if (words.size() > 4) plan.seconds = std::strtod(words[4].c_str(), nullptr);
  if (words[1] == "memory" && chosen.size() == 1) {
    chosen.front().memory(plan);
    return 0;
  }
  int left = static_cast<int>(flags.size());
  benchmark::Initialize(&left, flags.data());
  if (words[1] != "speed" || benchmark::ReportUnrecognizedArguments(left, flags.data())) return usage();
  for (const Subject& subject : chosen) subject.register_speed(plan, subject.name);
  benchmark::RunSpecifiedBenchmarks();
  return 0;
}

int run(std::vector<std::string> words, const std::vector<char*>& flags) {
  if (words.empty()) return usage();
  if (words[0] == "list") {
    std::ranges::sort(subjects(), {}, &Subject::name);
    for (const Subject& subject : subjects()) std::puts(subject.name.c_str());
    return 0;
  }
  if (words.size() < 2) return usage();
  if (const std::vector<Subject> chosen = named(words[0]); !chosen.empty())
    return measure(chosen, words, flags);
  if (words[0] == "stubs") {
    measure_stubs(count(words[1]), words.size() > 2 ? count(words[2]) : 0);
  } else if (words[0] == "resident") {
    measure_resident(count(words[1]), words.size() > 2 ? std::max<std::size_t>(count(words[2]), 1) : 1);
  } else if (words[0] == "large") {
    measure_large(count(words[1]));
  } else if (words[0] == "paced") {
    measure_paced(count(words[1]));
  } else if (words[0] == "hot") {
    measure_hot_key(count(words[1]));
  } else if (words[0] == "expiry") {
    measure_expiry(count(words[1]));
  } else if (words[0] == "burst") {
    measure_burst(count(words[1]));
  } else if (words[0] == "traces") {
    measure_traces({words.begin() + 1, words.end()});
  } else {
    return usage();
  }
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string> words;
  std::vector<char*> flags{argv[0]};
  for (int i = 1; i < argc; ++i) {
    if (argv[i][0] == '-') {
      flags.push_back(argv[i]);
    } else {
      words.emplace_back(argv[i]);
    }
  }
  try {
    return run(words, flags);
  } catch (const std::exception& problem) {
    std::fprintf(stderr, "bench-local: %s\n", problem.what());
    return 1;
  }
}
