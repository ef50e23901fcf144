// gossip/logging.cpp – the lines of more than one place. Serialised.
#include "gossip/engine_state.hpp"

namespace geolru::gossip {

void Engine::State::log_start(Now now) {
  Words how{" as a local cache"};
  if (!options.advertise.empty() || !options.seeds.empty()) {
    std::string seeds;
    for (const std::string& seed : options.seeds) seeds += (seeds.empty() ? "" : ", ") + seed;
    how = Words{" in cluster ",
                Quoted{options.cluster},
                ", reached at ",
                options.advertise.empty()            ? Words{"no address"}
                : options.advertise.starts_with(':') ? Words{options.advertise, " of its host"}
                                                     : Words{options.advertise},
                ", seeds: ",
                seeds.empty() ? Words{"none"} : Words{seeds}};
  }
  outbox.log(now, Severity::info, Topic::started, std::string_view{}, "started ", Quoted{options.name},
             " of region ", Quoted{options.region}, how, ", origin ", self());
}

void Engine::State::log_step(Now now, const ClockStep& step) {
  const Words clock{"the system's clock was moved by ", step.by};
  switch (step.fate) {
    case ClockStep::Fate::followed:
      return outbox.log(now, Severity::info, Topic::clock_followed, std::string_view{}, clock,
                        ", and is followed");
    case ClockStep::Fate::unsettled:
      return outbox.log(now, Severity::warning, Topic::clock_not_followed, "unsettled", clock,
                        ", and is not followed before it has stayed there for ", WallTime::step_settles);
    case ClockStep::Fate::peers_contradict:
      return outbox.log(now, Severity::warning, Topic::clock_not_followed, "peers", clock,
                        ", and is not followed: the median of the peers' clocks agrees with this node");
  }
}

void Engine::State::log_no_connection(Now now, const Link& link, const std::string& reason) {
  const std::string seed = dialer.seed_of(link.id);
  if (departure.is_closing() || seed.empty()) {
    outbox.log(now, Severity::debug, Topic::dial_failed, link, "no connection with ", name_of(link), ": ",
               reason);
    return;
  }
  health.on_seed_failed(Words{"seed ", seed, " cannot be reached: ", reason});
  outbox.log(now, Severity::warning, Topic::seed_unreachable, seed + '\0' + link.remote, "seed ", seed,
             seed == link.remote ? Words{} : Words{" (", link.remote, ")"},
             " cannot be reached, will retry: ", reason);
}

}  // namespace geolru::gossip
