// fuzz/check.hpp – CHECK(claim): what a fuzzer claims of every input. Says what does not hold, and aborts.
#pragma once

#include <cstdio>
#include <cstdlib>

[[noreturn]] inline void fail_claim(const char* claim) {
  std::fprintf(stderr, "does not hold: %s\n", claim);
  std::abort();
}

#define CHECK(claim)                  \
  do {                                \
    if (!(claim)) fail_claim(#claim); \
  } while (false)
