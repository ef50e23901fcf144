// server/base/refused_commands.hpp – counts the commands that the server lacks or has disabled. Client libraries often
// swallow those errors, and then serve stale data unnoticed. Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

namespace geolru::server {

class RefusedCommands {
 public:
  /// The row of all names that Redis does not have. A client could send any number of those, and a secret by mistake.
  static constexpr std::string_view other = "other";
  using Counts = std::map<std::string, std::uint64_t, std::less<>>;

  /// Counts a command, and logs its first refusal. `name` must come from a fixed set, such as "sadd" or "config|set".
  void add(std::string_view name);
  /// The same for a name that a client has sent, in lower case.
  void add_unknown(std::string_view name);

  [[nodiscard]] Counts counts() const {
    const std::lock_guard lock{mutex_};
    return counts_;
  }

 private:
  mutable std::mutex mutex_;
  Counts counts_;
};

}  // namespace geolru::server
