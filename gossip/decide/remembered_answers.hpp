// gossip/decide/remembered_answers.hpp – a decider's latest answers to its neighbours' writes. Not thread-safe: the
// engine serialises all calls.
//
// A neighbour that has lost its link may repeat a request whose answer was on its way. The decider then repeats the
// answer instead of the write.
#pragma once

#include <algorithm>
#include <deque>
#include <map>

#include "crdt/store/operation.hpp"
#include "gossip/core/types.hpp"

namespace geolru::gossip {

class RememberedAnswers {
 public:
  /// An answer is kept for longer than a caller waits for a lost decider.
  static constexpr Ms age_max{10'000};
  /// Maximum bytes of the values in one neighbour's answers, apart from the latest.
  static constexpr std::size_t bytes_max = 4 << 20;

  void add(SteadyMs now, Origin caller, const crdt::Decision& answer) {
    Log& log = logs_[caller];
    while (log.answers.size() >= limits::atomic_calls_max || log.bytes > bytes_max) log.drop_oldest();
    log.answers.emplace_back(now, answer);
    log.bytes += bytes_of(answer);
  }

  /// Returns null if the answer is not known. Takes linear time, but only repeated requests need it.
  [[nodiscard]] const crdt::Decision* find(Origin caller, crdt::CallId id) const {
    const auto log = logs_.find(caller);
    if (log == logs_.end()) return nullptr;
    const auto found =
        std::ranges::find_last(log->second.answers, id, [](const auto& each) { return each.second.id; });
    return found.empty() ? nullptr : &found.front().second;
  }

  void expire(SteadyMs now) {
    for (auto& [caller, log] : logs_) {
      while (!log.answers.empty() && now - log.answers.front().first >= age_max) log.drop_oldest();
    }
    std::erase_if(logs_, [](const auto& each) { return each.second.answers.empty(); });
  }
  [[nodiscard]] bool empty() const { return logs_.empty(); }

 private:
  struct Log {
    std::deque<std::pair<SteadyMs, crdt::Decision>> answers;  // Oldest first.
    std::size_t bytes = 0;

    void drop_oldest() {
      bytes -= bytes_of(answers.front().second);
      answers.pop_front();
    }
  };

  [[nodiscard]] static std::size_t bytes_of(const crdt::Decision& answer) {
    const crdt::BlockRef& block = answer.taken ? answer.taken : answer.entry;
    return block ? block->key().size() + block->value().size() : 0;
  }

  std::map<Origin, Log> logs_;
};

}  // namespace geolru::gossip
