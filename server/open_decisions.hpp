// server/open_decisions.hpp – the keys on which clients of this server wait for a decider. Loop-bound.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/client.hpp"

namespace geolru::server {

/// A command with several keys writes them on this node alone, so it would overwrite a decision that is under
/// way. It waits until there is none. This is a readers-writer lock that prefers the writer: new proposals
/// queue behind such a command, or a busy key would starve it.
class OpenDecisions {
 public:
  void open(const std::string& key) { ++keys_[key].count; }

  /// Returns the clients that may go on now, in the order in which they came.
  [[nodiscard]] std::vector<ClientId> close(const std::string& key) {
    if (--keys_.at(key).count != 0) return {};
    return std::move(keys_.extract(key).mapped().queue);
  }

  /// Returns true, and queues the client, if it may not change the key yet. `is_proposal` says whether the
  /// change goes through the key's decider.
  [[nodiscard]] bool holds_back(ClientId client, std::string_view key, bool is_proposal) {
    const auto found = keys_.find(key);
    if (found == keys_.end() || (is_proposal && found->second.queue.empty())) return false;
    found->second.queue.push_back(client);
    return true;
  }

 private:
  struct Key {
    unsigned count = 0;
    std::vector<ClientId> queue;
  };
  std::map<std::string, Key, std::less<>> keys_;
};

}  // namespace geolru::server
