#include "gossip/fetch/reach_policy.hpp"

#include <algorithm>
#include <chrono>

namespace geolru::gossip {
namespace {

/// A fetch waits for another region while at least this share of the recent misses was found there.
constexpr double share_worth_waiting = 0.75;
/// The weight of the newest answer in the average.
constexpr double answer_weight = 1.0 / 16;
constexpr unsigned misses_per_probe = 50;

}  // namespace

Ms ReachPolicy::radius_of(const FetchRequest& request, const Question& question,
                          bool has_large_region) const {
  if (request.reach == Reach::region) return within_region;
  if (request.reach == Reach::everywhere) return Ms::max();
  const double share = (question.has_stub() ? with_stub_ : without_trace_).share;
  if (request.purpose == FetchRequest::Purpose::load) {
    if (!request.load_time) return Ms::max();
    return std::max(nearby_region, std::chrono::floor<Ms>(share * *request.load_time));
  }
  const bool must_wait =
      question.has_stub() ? request.purpose == FetchRequest::Purpose::rewrite : has_large_region;
  return must_wait || share >= share_worth_waiting ? Ms::max() : nearby_region;
}

bool ReachPolicy::take_probe(const Question& question) {
  History& history = history_of(question);
  if (!history.has_probe_found && history.misses_until_probe > 0) {
    --history.misses_until_probe;
    return false;
  }
  history.misses_until_probe = misses_per_probe - 1;
  return true;
}

void ReachPolicy::on_fetch_ended(const Question& question, bool found) {
  History& history = history_of(question);
  history.share += answer_weight * ((found ? 1.0 : 0.0) - history.share);
}

void ReachPolicy::on_probe_ended(const Question& question, bool found) {
  history_of(question).has_probe_found = found;
  on_fetch_ended(question, found);
}

}  // namespace geolru::gossip
