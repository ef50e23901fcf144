// server/handler/local_rewrites.hpp – runs the read-modify-write commands of a server without a cluster,
// which waits for no decider. Use it only on the event loop's thread.
#pragma once

#include <bitset>

#include "server/commands/table.hpp"
#include "server/handler/fetches.hpp"

namespace geolru::server {

/// Commits consecutive commands on one key each, one by one. OverlappedCommands costs more for each key, but
/// writes it only once, so it takes over for large values and for pipelines that keep repeating their keys.
class LocalRewrites {
 public:
  LocalRewrites(Node& node, Caller& caller, Fetches& fetches, Buffer& out)
      : node_{node}, caller_{caller}, fetches_{fetches}, out_{out} {}

  /// Appends the command's reply. Returns false, and does nothing, if OverlappedCommands must take this
  /// command and all later ones.
  [[nodiscard]] bool run(const Command& command, Arguments arguments, std::string_view key);

 private:
  [[nodiscard]] bool is_repetitive(std::string_view key);
  [[nodiscard]] bool try_commit(const Command& command, Arguments arguments, std::string_view key,
                                std::optional<FetchedEntry>&& seen);

  Node& node_;
  Caller& caller_;
  Fetches& fetches_;
  Buffer& out_;
  bool is_over_ = !node_.settings.cache.listen.empty() || caller_.is_executing_transaction();
  std::bitset<1024> keys_;  // By their hashes.
  std::size_t last_place_ = 0;
  int new_keys_ = 0, repeated_keys_ = 0;
};

}  // namespace geolru::server
