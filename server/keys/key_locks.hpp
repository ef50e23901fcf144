// server/keys/key_locks.hpp – locks on the keys of commands that are waiting for other nodes. Use it only on
// the event loop's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/session/client.hpp"

namespace geolru::server {

/// Keeps a multi-key command atomic on its server, although the command waits between its reads and writes.
///
/// Each key has a readers-writer lock. A proposal is a change of one key that is sent to the key's decider.
/// Proposals share the lock, because the decider orders them. A multi-key command locks exclusively. New
/// proposals queue behind a waiting multi-key command, so that the command cannot starve. To avoid deadlock,
/// a blocked client must release its keys.
class KeyLocks {
 public:
  enum class Access : std::uint8_t {
    plain,     ///< A read, or a write that does not depend on the current entry.
    proposal,  ///< A change of one key through its decider.
    exclusive,
  };

  /// When a lock becomes free, `resume` is called for each client in its queue, in order of arrival.
  explicit KeyLocks(std::function<void(ClientId)> resume) : resume_{std::move(resume)} {}

  [[nodiscard]] bool has_owners() const { return !owned_.empty(); }
  [[nodiscard]] bool is_in_use(std::string_view key) const { return keys_.contains(key); }
  [[nodiscard]] bool is_owner(ClientId client) const { return owned_.contains(client); }

  [[nodiscard]] bool allows(ClientId client, std::string_view key, Access access) const {
    const auto found = keys_.find(key);
    if (found == keys_.end() || found->second.owner == client) return true;
    const Key& lock = found->second;
    return lock.owner == 0 && (access == Access::plain || (access == Access::proposal && lock.queue.empty()));
  }
  /// Queues a client until the key's lock is released.
  void enqueue(ClientId client, std::string_view key) { keys_.find(key)->second.queue.push_back(client); }

  void share(const std::string& key) { ++keys_[key].proposals; }
  void unshare(const std::string& key) {
    --keys_.at(key).proposals;
    open_if_free(key);
  }

  /// Locks the key exclusively for `client`. Requires that no other client owns the key.
  void own(ClientId client, const std::string& key) {
    if (keys_[key].owner == client) return;
    owned_[client].push_back(key);
    keys_[key].owner = client;
  }
  void release(ClientId client) {
    const auto owned = owned_.extract(client);
    if (owned.empty()) return;
    for (const std::string& key : owned.mapped()) {
      keys_.at(key).owner = 0;
      open_if_free(key);
    }
  }

 private:
  struct Key {
    ClientId owner = 0;
    unsigned proposals = 0;
    std::vector<ClientId> queue;
  };

  void open_if_free(const std::string& key) {
    const auto found = keys_.find(key);
    if (found->second.owner != 0 || found->second.proposals != 0) return;
    for (const ClientId client : found->second.queue) resume_(client);
    keys_.erase(found);
  }

  std::function<void(ClientId)> resume_;
  std::map<std::string, Key, std::less<>> keys_;
  std::map<ClientId, std::vector<std::string>> owned_;
};

}  // namespace geolru::server
