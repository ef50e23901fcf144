// gossip/snapshot/snapshot.hpp – encodes a store and the engine's state as a stream of bytes, and restores
// them. docs/internals/snapshots.md describes the format. The functions do no I/O of their own, and hold one
// block of the stream in memory: 128 KiB, plus one value.
#pragma once

#include <functional>
#include <stdexcept>
#include <string_view>

#include "crdt/store/engine_store.hpp"
#include "gossip/core/types.hpp"

namespace geolru::gossip::snapshot {

/// Every later release must read the files of every earlier version. tests/gossip/wire/recorded has one of each.
inline constexpr std::uint32_t format_version = 3;
/// The first bytes of every snapshot.
inline constexpr std::string_view magic{"GEOLRUSN"};

/// One of the kinds of file that consist of checksummed blocks.
struct Format {
  std::string_view magic;
  std::uint32_t version = 0;
  std::string_view name;  ///< For error messages.
};
inline constexpr Format snapshot_format{.magic = magic, .version = format_version, .name = "a snapshot"};

/// Takes the next bytes of a snapshot. May throw, which abandons the snapshot.
using Sink = std::function<void(std::string_view bytes)>;
/// Copies the next `size` bytes of a snapshot, and returns their number, which is lower only at the end.
using Source = std::function<std::size_t(char* to, std::size_t size)>;

/// Returns a source that reads `file`, which must outlive it.
[[nodiscard]] Source source_of(std::string_view file);

/// Says why a file cannot be used, in a clause that is safe to log: "it is truncated: ...".
class UnusableFileError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// Writes a snapshot, and returns the number of values in it. `state` comes from MemberEngine::save. If the store
/// is written after that call, the snapshot is inconsistent and the caller must discard it. `on_progress`
/// gets the share of the values that are written.
std::uint64_t write(crdt::EngineStore& store, std::string_view cluster, const SavedState& state, WallMs now,
                    const Sink& sink, const std::function<void(double)>& on_progress = nullptr);

struct Restored {
  SavedState state;                ///< For RestartOptions::restored.
  Ms age{};                        ///< Time since the snapshot was written.
  std::uint64_t values_saved = 0;  ///< Number of values in the snapshot, including those that were skipped.
  bool is_late = false;  ///< It is older than RestartOptions::max_age, and has yielded only kept values.
};

/// Fills a new store from a snapshot, and lifts its clock. Skips expired values, and the least recently used
/// ones that do not fit. Throws UnusableFileError, std::bad_alloc or what `source` throws, and then leaves the store
/// empty.
[[nodiscard]] Restored read(crdt::EngineStore& store, std::string_view cluster, const RestartOptions& restart,
                            WallMs now, const Source& source);

}  // namespace geolru::gossip::snapshot
