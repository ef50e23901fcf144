// demo/sim/users/load_call.hpp – runs `get_or_load` and `get_or_load_many` on a simulated node, with a loader that
// takes virtual time. Not thread-safe.
#pragma once

#include "demo/sim/world/world.hpp"

namespace geolru::sim {

struct LoadCall {
  std::vector<std::string> keys;  ///< Several keys make a batch.
  SetOptions options;             ///< Must have a TTL.
  /// Reads a key from its source, at the moment at which the loader begins.
  std::function<std::optional<Loaded>(const std::string& key)> loader;
  Us takes{};
  bool throws = false;
  bool is_forced = false;  ///< Loads one key as RefreshMode::now does.
  /// Gets each key's result, unless the call ends with an error. `is_hit` means that the node held the value.
  std::function<void(const std::string& key, const std::optional<Value>& value, bool is_hit)> then = nullptr;
};

void get_or_load(World& world, NodeId node, LoadCall call);

}  // namespace geolru::sim
