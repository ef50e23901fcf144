// demo/report/run_page.hpp – the page of a simulated run: one file that a browser opens by itself. Reentrant.
#pragma once

#include <ostream>
#include <span>
#include <string>

#include "demo/sim/scenarios/recorder.hpp"
#include "demo/sim/scenarios/report.hpp"

namespace geolru::sim {

/// How a run ended, in words.
struct Verdict {
  std::string run;  ///< Which run it is.
  bool good = false;
  std::string text;
};

/// `reports` is empty for a seed of the swarm. Otherwise its last one is that of `run`, and several make a sweep.
void write_page(std::ostream& out, const Recording& run, const Verdict& verdict,
                std::span<const Report> reports);

}  // namespace geolru::sim
