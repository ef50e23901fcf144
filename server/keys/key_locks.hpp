// server/keys/key_locks.hpp – locks on the keys of commands that are waiting for other nodes. Use it only on
// the event loop's thread.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/keys/client.hpp"

namespace geolru::server {

/// Maximum number of keys that one command holds at their deciders.
inline constexpr std::size_t held_keys_max = 256;

/// Orders the commands of one server that use several keys.
///
/// Such a command *owns* its keys while it holds them at their deciders, so others of its kind queue here and not there.
/// While its writes are under way, every command on its keys waits, and so sees all of them or none. To avoid deadlock,
/// a blocked client may own only keys that sort before the one that it awaits.
///
/// Waiting clients are resumed one at a time. Otherwise each release would have them all run again in vain.
class KeyLocks {
 public:
  enum class Access : std::uint8_t { plain, owning };

  /// `resume` must have a client served before the next call of `resume_due`.
  explicit KeyLocks(std::function<void(ClientId)> resume) : resume_{std::move(resume)} {}

  [[nodiscard]] bool has_writers() const { return !writers_.empty(); }
  /// Returns whether the key is owned or awaited, or has a proposal under way.
  [[nodiscard]] bool is_in_use(std::string_view key) const { return keys_.contains(key); }
  [[nodiscard]] bool is_owner(ClientId client) const { return owned_.contains(client); }

  [[nodiscard]] bool allows(ClientId client, std::string_view key, Access access) const {
    const auto found = keys_.find(key);
    return found == keys_.end() || found->second.owner == client || fits(found->second, access);
  }
  /// Queues a client that `allows` has refused. Plain commands are quick, and go first. So does a client that was just
  /// resumed.
  void enqueue(ClientId client, std::string_view key, Access access) {
    Key& lock = keys_.find(key)->second;
    const bool goes_first = access == Access::plain || lock.resumed == client;
    lock.queue.insert(goes_first ? lock.queue.begin() : lock.queue.end(), {client, access});
  }
  /// Returns true if owning `keys` further keys would exceed `owned_keys_max`. The client then waits in a queue for room.
  [[nodiscard]] bool awaits_room(ClientId client, std::size_t keys) {
    if (is_owner(client) || owned_keys_ + keys <= owned_keys_max) return false;
    awaiting_room_.push_back(client);
    return true;
  }

  [[nodiscard]] bool has_due() const { return !due_.empty() || is_room_due(); }
  /// For each lock that was released, resumes the first client in its queue if that client can go on.
  void resume_due() {
    if (is_room_due()) {
      resume_(awaiting_room_.front());
      awaiting_room_.pop_front();
    }
    std::erase_if(due_, [this](const std::string& key) {
      Key& lock = keys_.at(key);
      lock.resumed = 0;
      if (lock.queue.empty() || !fits(lock, lock.queue.front().second)) {
        if (lock.is_idle()) keys_.erase(key);
        return true;
      }
      lock.resumed = lock.queue.front().first;
      lock.queue.pop_front();
      resume_(lock.resumed);
      return false;
    });
  }

  /// Counts a proposal, which is a change of one key that is sent to the key's decider.
  void share(const std::string& key) { ++keys_[key].proposals; }
  void unshare(const std::string& key) {
    --keys_.at(key).proposals;
    open(key);
  }

  /// Does nothing if the key has an owner.
  void own(ClientId client, const std::string& key) {
    Key& lock = keys_[key];
    if (lock.owner != 0) return;
    owned_[client].push_back(key);
    lock.owner = client;
    ++owned_keys_;
  }
  /// Makes all commands on the client's keys wait, until `end_writing` or `release`.
  void begin_writing(ClientId client) { writers_.insert(client); }
  void end_writing(ClientId client) {
    if (writers_.erase(client) == 0 || !is_owner(client)) return;
    for (const std::string& key : owned_.at(client)) open(key);
  }
  void release(ClientId client) {
    writers_.erase(client);
    const auto owned = owned_.extract(client);
    if (owned.empty()) return;
    owned_keys_ -= owned.mapped().size();
    for (const std::string& key : owned.mapped()) {
      keys_.at(key).owner = 0;
      open(key);
    }
  }

 private:
  /// The servers of a region together stay below the deciders' limit of reservations.
  static constexpr std::size_t owned_keys_max = 4 * held_keys_max;

  struct Key {
    ClientId owner = 0;
    unsigned proposals = 0;
    std::list<std::pair<ClientId, Access>> queue;
    ClientId resumed = 0;

    [[nodiscard]] bool is_idle() const { return owner == 0 && proposals == 0 && queue.empty(); }
  };

  [[nodiscard]] bool fits(const Key& lock, Access access) const {
    return lock.owner == 0 || (access == Access::plain && !writers_.contains(lock.owner));
  }
  [[nodiscard]] bool is_room_due() const {
    return !awaiting_room_.empty() && owned_keys_ + held_keys_max <= owned_keys_max;
  }
  void open(const std::string& key) {
    const auto found = keys_.find(key);
    if (!found->second.queue.empty()) {
      due_.insert(key);
    } else if (found->second.is_idle() && !due_.contains(key)) {
      keys_.erase(found);
    }
  }

  std::function<void(ClientId)> resume_;
  std::map<std::string, Key, std::less<>> keys_;
  std::map<ClientId, std::vector<std::string>> owned_;
  std::size_t owned_keys_ = 0;
  std::set<ClientId> writers_;
  std::set<std::string> due_;  // The keys whose queues are being resumed.
  std::deque<ClientId> awaiting_room_;
};

}  // namespace geolru::server
