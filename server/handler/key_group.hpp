// server/handler/key_group.hpp – finds the commands of a transaction that must run as one step on several keys. Use it
// only on the event loop's thread.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "server/commands/table.hpp"
#include "server/handler/holds.hpp"

namespace geolru::server {

/// Consecutive commands with keys. They need holds if any of them needs a decider, or if a key is both read and written.
class KeyGroup {
 public:
  struct Key {
    KeyUse use = KeyUse::erased;
    bool is_read = false, is_written = false;
  };
  using Keys = std::map<std::string, Key, std::less<>>;  ///< As the client names them.

  explicit KeyGroup(std::size_t keys_max) : keys_max_{keys_max} {}

  /// Returns false, and changes nothing, if the command cannot join the group.
  [[nodiscard]] bool add(const Command& command, Arguments arguments, const Cache& cache, unsigned database);

  /// Called when the group's first commands have been committed as a step of their own. A later command may read a key
  /// that those commands have overwritten, so the hold of such a key must return its value.
  void mark_as_continued() {
    for (auto& [name, key] : keys_) {
      if (key.use == KeyUse::overwritten) key.use = KeyUse::read;
    }
  }

  [[nodiscard]] const Keys& keys() const { return keys_; }
  [[nodiscard]] bool needs_holds() const { return needs_holds_; }
  /// Returns the keys of the last command if that is a DEL.
  [[nodiscard]] const std::vector<std::string>& erased_last() const { return erased_last_; }

 private:
  std::size_t keys_max_;
  Keys keys_;
  std::size_t value_bytes_ = 0;
  std::vector<std::string> erased_last_;
  bool needs_holds_ = false;
};

}  // namespace geolru::server
