// bench-wide SUBJECT VALUE_BYTES [ENTRIES | PORT]: times turns of calls for tests/bench/wide/run.
#include <exception>
#include <iostream>
#include <string>
#include <vector>

#include "tests/bench/wide/calls.hpp"

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  const std::string& subject = words.at(0);
  const std::string value(std::stoul(words.at(1)), 'v');
  std::ios::sync_with_stdio(false);
  if (subject == "C++") {
    wide::serve_cpp(value);
  } else if (subject == "C") {
    wide::serve_c(value);
  } else if (subject == "leveldb") {
    wide::serve_leveldb(value, std::stoul(words.at(2)));
  } else if (subject == "hiredis") {
    wide::serve_hiredis(value, std::stoi(words.at(2)));
  } else {
    std::cerr << "bench-wide: the subject must be C++, C, leveldb or hiredis\n";
    return 2;
  }
} catch (const std::exception& error) {
  std::cerr << "bench-wide: " << error.what() << '\n';
  return 1;
}
