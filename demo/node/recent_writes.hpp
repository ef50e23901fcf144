// demo/node/recent_writes.hpp – the keys that were written last, by whomever, as far as this node knows.
// Thread-safe. A store keeps no list by time, so this looks at all that it holds, for a fiftieth of the time
// at most. Writers wait meanwhile for the shard that is looked at: it is for people who watch a node, not for
// production.
#pragma once

#include <chrono>
#include <mutex>
#include <string>
#include <vector>

#include "crdt/store/store.hpp"

namespace geolru::demo {

class RecentWrites {
 public:
  static constexpr std::size_t keys_max = 12;

  /// The last written first. Erased, expired and evicted entries are not among them: their keys are gone.
  [[nodiscard]] std::vector<std::string> keys(crdt::Store& store);

 private:
  std::mutex mutex_;  // guards what follows
  std::vector<std::string> keys_;
  std::chrono::steady_clock::time_point look_again_{};
};

}  // namespace geolru::demo
