// geolru/entry.hpp – the types of the calls that return a value together with its expiry and tags.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include <geolru/async.hpp>
#include <geolru/options.hpp>
#include <geolru/value.hpp>

namespace geolru {

/// A value and its metadata, as they were at one moment.
struct FetchedEntry {
  Value value = {};
  std::chrono::milliseconds ttl{};  ///< The remaining time to live.
  /// The time as of which the write competes with others. For a load, that is before the loader began.
  std::chrono::system_clock::time_point written = {};
  std::chrono::system_clock::time_point expires = {};  ///< When reads begin to miss the value.
  /// Nodes know tags only by their hashes. Compare these with `Cache::tag_hash`.
  std::vector<std::uint64_t> tags = {};
  /// For the library's use. It lets `Cache::is_current` and `Cache::update` recognise the write.
  std::shared_ptr<const crdt::Block> block = nullptr;
  bool is_hash = false;  ///< See `SetOptions::is_hash`.
};

/// One key of `Cache::fetch_entries_async`.
struct EntryRequest {
  std::string_view key = {};
  FetchOptions options = {};
};

/// Receives the results of `Cache::fetch_entries_async`, in the order of the requests.
using FetchEntriesCallback = Callback<std::vector<std::optional<FetchedEntry>>>;

/// What a node knows of a key without asking other nodes.
enum class KeyPresence : std::uint8_t {
  held,       ///< This node has the value.
  elsewhere,  ///< The key was written and has not expired, but this node has only its version.
  absent,     ///< A fetch would miss without asking another node.
  unknown,    ///< This node has no record of the key, but another node may hold it.
  withheld,   ///< The key is from an unconfirmed snapshot. Reads miss, and atomic calls are unreachable.
};

}  // namespace geolru
