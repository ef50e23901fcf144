#include "gossip/core/log_book.hpp"

#include <algorithm>
#include <format>
#include <utility>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "crdt/base/hexadecimal.hpp"
#include "crdt/base/text.hpp"

namespace geolru::gossip {
namespace {

unsigned lines_per_subject(Topic topic) {
  using enum Topic;
  constexpr std::array logged_once{name_unresolved, seed_unreachable, stamp_refused,      stamp_refused_by,
                                   turned_away,     not_accepting,    led_to_self,        led_astray,
                                   members_full,    similar_region,   clock_not_followed, duplicate_name};
  return std::ranges::find(logged_once, topic) != logged_once.end() ? 1 : LogRateLimiter::times_max;
}

/// Returns true if the topic describes a condition that lasts until an operator fixes it.
bool is_persistent(Topic topic) {
  return topic == Topic::name_unresolved || topic == Topic::seed_unreachable;
}

}  // namespace

void EscapedLogText::add(std::string_view foreign) { text_ += text::escape(foreign); }

void EscapedLogText::add(crdt::Origin origin) { crdt::append_hexadecimal(text_, std::to_underlying(origin)); }

void LogRateLimiter::add(SteadyMs now, Severity severity, Topic topic, std::string_view subject,
                         const EscapedLogText& words, std::vector<Log>& output) {
  Budget& budget = budgets_[static_cast<std::size_t>(topic)];
  if (now >= budget.ends) begin_window(now, topic, budget, output);
  const std::uint64_t hash = XXH3_64bits(subject.data(), subject.size());
  const auto known = std::ranges::find(budget.subjects, hash, &Subject::hash);
  const bool is_known = known != budget.subjects.end();
  const bool is_over_budget =
      budget.lines >= lines_per_topic || (!is_known && budget.subjects.size() >= lines_per_topic);
  if (is_over_budget || (is_known && known->times >= lines_per_subject(topic))) {
    ++budget.folded;
    due_ = std::min(due_, budget.ends);
    budget.last = {std::max(budget.last.severity, severity), words.text()};
    return;
  }
  Subject& counted = is_known ? *known : budget.subjects.emplace_back(Subject{hash, 0});
  ++counted.times;
  ++budget.lines;
  output.push_back({severity, words.text()});
}

/// Appends one line that sums up the topic's suppressed lines to `output`, and starts a new window.
void LogRateLimiter::begin_window(SteadyMs now, Topic topic, Budget& budget, std::vector<Log>& output) {
  const bool grows = budget.folded > 0 && is_persistent(topic);
  if (budget.folded > 0) {
    budget.last.text += std::format(" (… {} more)", budget.folded);
    output.push_back(std::exchange(budget.last, {}));
  }
  budget.length = grows ? std::min(budget.length * 2, window_max) : window;
  budget.ends = now + budget.length;
  budget.folded = 0;
  budget.lines = 0;
  // While a problem persists, each subject keeps its count from the previous window. A subject at its limit
  // then stays suppressed, and appears only in the summaries.
  if (!grows) budget.subjects.clear();
  due_ = SteadyMs::max();
  for (const Budget& each : budgets_) {
    if (each.folded > 0) due_ = std::min(due_, each.ends);
  }
}

void LogRateLimiter::on_tick(SteadyMs now, bool flush, std::vector<Log>& output) {
  if (!flush && now < due_) return;
  for (std::size_t i = 0; i < budgets_.size(); ++i) {
    Budget& budget = budgets_[i];
    if (budget.folded > 0 && (flush || now >= budget.ends))
      begin_window(now, static_cast<Topic>(i), budget, output);
  }
}

}  // namespace geolru::gossip
