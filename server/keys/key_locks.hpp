// server/keys/key_locks.hpp – locks on the keys of commands that are waiting for other nodes. Use it only on
// the event loop's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/keys/client.hpp"

namespace geolru::server {

/// Keeps a multi-key command atomic on its server, although the command waits between its reads and writes.
///
/// Each key has a readers-writer lock. A proposal is a change of one key that is sent to the key's decider.
/// Proposals share the lock, because the decider orders them. A multi-key command locks exclusively. New
/// proposals queue behind a waiting multi-key command, so that the command cannot starve. To avoid deadlock,
/// a blocked client must release its keys.
///
/// Waiting clients are resumed one at a time. Otherwise each release would have them all run again in vain.
class KeyLocks {
 public:
  enum class Access : std::uint8_t {
    plain,     ///< A read, or a write that does not depend on the current entry.
    proposal,  ///< A change of one key through its decider.
    exclusive,
  };

  /// `resume` must have a client served before the next call of `resume_due`.
  explicit KeyLocks(std::function<void(ClientId)> resume) : resume_{std::move(resume)} {}

  [[nodiscard]] bool has_owners() const { return !owned_.empty(); }
  [[nodiscard]] bool is_in_use(std::string_view key) const { return keys_.contains(key); }
  [[nodiscard]] bool is_owner(ClientId client) const { return owned_.contains(client); }

  [[nodiscard]] bool allows(ClientId client, std::string_view key, Access access) const {
    const auto found = keys_.find(key);
    if (found == keys_.end() || found->second.owner == client) return true;
    const Key& lock = found->second;
    return lock.fits(access) && (access != Access::proposal || lock.queue.empty() || lock.resumed == client);
  }
  /// Queues a client that `allows` has refused. One that was just resumed keeps its place.
  void enqueue(ClientId client, std::string_view key, Access access) {
    Key& lock = keys_.find(key)->second;
    lock.queue.insert(lock.resumed == client ? lock.queue.begin() : lock.queue.end(), {client, access});
  }

  [[nodiscard]] bool has_due() const { return !due_.empty(); }
  /// For each lock that was released, resumes the first client in its queue if that client can go on.
  void resume_due() {
    std::erase_if(due_, [this](const std::string& key) {
      Key& lock = keys_.at(key);
      lock.resumed = 0;
      if (lock.queue.empty() || !lock.fits(lock.queue.front().second)) {
        if (lock.fits(Access::exclusive)) keys_.erase(key);
        return true;
      }
      lock.resumed = lock.queue.front().first;
      lock.queue.pop_front();
      resume_(lock.resumed);
      return false;
    });
  }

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
    std::list<std::pair<ClientId, Access>> queue;
    ClientId resumed = 0;

    [[nodiscard]] bool fits(Access access) const {
      return owner == 0 && (access != Access::exclusive || proposals == 0);
    }
  };

  void open_if_free(const std::string& key) {
    const auto found = keys_.find(key);
    if (!found->second.fits(Access::exclusive) || due_.contains(key)) return;
    if (found->second.queue.empty()) {
      keys_.erase(found);
    } else {
      due_.insert(key);
    }
  }

  std::function<void(ClientId)> resume_;
  std::map<std::string, Key, std::less<>> keys_;
  std::map<ClientId, std::vector<std::string>> owned_;
  std::set<std::string> due_;  // The keys whose queues are being resumed.
};

}  // namespace geolru::server
