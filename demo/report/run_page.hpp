// demo/report/run_page.hpp – the page of a simulated run: one file that a browser opens by itself. Reentrant.
#pragma once

#include <ostream>
#include <string>

#include "demo/sim/scenarios/recorder.hpp"

namespace geolru::sim {

/// How a run ended, in words.
struct Verdict {
  std::string run;  ///< Which run it is.
  bool good = false;
  std::string text;
};

void write_page(std::ostream& out, const Recording& run, const Verdict& verdict);

}  // namespace geolru::sim
