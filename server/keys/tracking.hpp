// server/keys/tracking.hpp – CLIENT TRACKING: tells clients which of the keys that they cache have changed.
// Use it only on the event loop's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <geolru/cache.hpp>

#include "server/base/mailbox.hpp"
#include "server/keys/client.hpp"

namespace geolru::server {

/// The writes of this server's clients invalidate at once, through `on_write`. All other changes arrive
/// through `Cache::watch`, which runs only while a client has tracking on. Reads are recorded by the key's
/// hash, because another node's erase may name its key by nothing else.
class Tracking {
 public:
  /// Sends an invalidation. Without a key, the client must drop all that it has cached.
  using Notify = std::function<void(ClientId, std::optional<std::string_view> key)>;

  /// When the recorded reads exceed `bytes_max`, some are invalidated although their keys have not changed.
  Tracking(Cache& cache, Mailbox& mailbox, std::size_t bytes_max, Notify notify)
      : cache_{cache}, mailbox_{mailbox}, bytes_max_{bytes_max}, notify_{std::move(notify)} {}

  [[nodiscard]] bool is_active() const { return !clients_.empty(); }
  [[nodiscard]] std::size_t client_count() const { return clients_.size(); }
  [[nodiscard]] std::size_t read_count() const { return reads_.size(); }

  /// Starts or continues tracking. A client with `prefixes` is told of every key that begins with one of
  /// them.
  void enable(ClientId client, std::vector<std::string> prefixes);
  void disable(ClientId client);
  [[nodiscard]] std::vector<std::string> prefixes_of(ClientId client) const {
    const auto found = clients_.find(client);
    return found == clients_.end() ? std::vector<std::string>{} : found->second;
  }

  /// Must be called before the key is read, so that no change between the read and this call is missed.
  void on_read(std::string_view stored_key, ClientId reader);
  void on_write(std::string_view stored_key, const Client& writer);
  void invalidate_all();

 private:
  struct Change {
    Event::Kind kind;
    std::uint64_t hash;
    std::optional<std::string> stored_key;
  };
  using Reads = std::map<std::pair<std::uint64_t, ClientId>, std::string>;

  void enqueue(const Event& event);
  void apply_queued();
  void invalidate_reads(std::uint64_t hash, ClientId skipped);
  void broadcast(std::optional<std::string_view> stored_key, ClientId skipped);
  Reads::iterator forget(Reads::iterator read, ClientId skipped);

  Cache& cache_;
  Mailbox& mailbox_;
  const std::size_t bytes_max_;
  const Notify notify_;

  std::map<ClientId, std::vector<std::string>> clients_;                   // With their prefixes.
  std::map<std::string, std::vector<ClientId>, std::less<>> subscribers_;  // By prefix.
  Reads reads_;  // The key's name, by its hash and its reader.
  std::size_t read_bytes_ = 0;

  std::mutex queue_mutex_;  // Guards the next two members, which the thread of the watch fills.
  std::vector<Change> queue_;
  std::size_t queue_bytes_ = 0;

  Subscription subscription_;  // Last, so that the watch ends before the other members are destroyed.
};

}  // namespace geolru::server
