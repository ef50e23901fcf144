// geolru/why.hpp – explains the state of one key on a node. Plain values.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <version>
#ifdef __cpp_lib_format
#include <format>
#endif

#include <geolru/export.hpp>

namespace geolru {

/// The write of a key that won on this node, its writer and its way here; or the reason why the key is not
/// served.
struct Why {
  enum class State : std::uint8_t {
    served,      ///< `get` finds it.
    never_seen,  ///< No write of the key is known, or the last is forgotten.
    expired,     ///< Its time to live is over. It may still be held for `stale_if_error`.
    erased,      ///< `erase` won.
    cleared,     ///< It is older than a `clear`. All members below but `expires` describe that clear.
    /// Evicted for lack of memory. A read fetches it again. A local cache, and a member in a flood, remember
    /// only a short hash of the key: `origin` is then empty, and an unknown key rarely has that hash, too.
    /// A local cache of more than about a thousand entries may forget evictions at once.
    evicted,
    /// The value came from another node, and was not stored because it would have displaced entries that are
    /// read here. A read fetches it.
    turned_away,
    without,  ///< The node that sent the write did not hold its value, either. A read fetches it.
    /// The value may have been overwritten by a write that is no longer remembered, or it is from a snapshot
    /// that is not confirmed yet.
    doubtful,
    collision,  ///< Another key with the same hash was written later.
    /// Larger than this cache can hold, even without other entries. For the result of a loader this is
    /// remembered until its TTL ends, or until some other results were too large.
    too_large,
    /// It is older than an `erase_tag` of one of its tags, or of a tag that this node cannot tell from them.
    tag_erased,
    absent,  ///< A loader found no value, and that is remembered for `empty_ttl`.
  };
  enum class Came : std::uint8_t {
    written,    ///< By this cache's `set` or `erase`.
    loaded,     ///< By a loader of this cache.
    streamed,   ///< From the node that wrote it, as it was written.
    relayed,    ///< Through another node of this region.
    caught_up,  ///< In a catch-up, after this node had missed it.
    resynced,   ///< In a comparison of the whole store, after this node was away for too long.
    fetched,    ///< Its value was fetched after a miss.
    restored,   ///< From the snapshot of the previous run.
  };

  State state = State::never_seen;

  // -- Of the write that won here; empty where the write is not remembered -------------------------------

  Came came = Came::written;
  std::string writer = {};  ///< `Options::name` of the writer; empty: no longer known.
  std::string region = {};  ///< Region of the writer.
  std::string origin = {};  ///< Id of the writer's incarnation: 16 hexadecimal digits, as in logs.
  /// Time of the write by the writer's hybrid clock; for a load, when its loader returned.
  std::chrono::system_clock::time_point written = {};
  std::chrono::system_clock::time_point expires = {};  ///< When it expires, or would have.
  /// Time from the write until it, or its value, was here, to a sixteenth and up to 508 s. Measured between
  /// the clocks of two nodes, so it is off by their difference.
  std::chrono::milliseconds came_after = {};

  // ------------------------------------------------------------------------------------------------------

  /// The peer that sent a later write of the key, if this node refused that write for now: its stamp is too
  /// far ahead, or the table of writers is full. The peer will send the write again.
  std::string refused_from = {};
};

/// One line for people, such as "served: written by api-2 (eu-west) 210 ms ago, streamed after 12 ms".
[[nodiscard]] GEOLRU_API std::string to_string(const Why& why);

}  // namespace geolru

#ifdef __cpp_lib_format
/// Formats the text of `to_string` like a string.
template <>
struct std::formatter<geolru::Why> : std::formatter<std::string_view> {
  auto format(const geolru::Why& why, auto& context) const {
    return std::formatter<std::string_view>::format(geolru::to_string(why), context);
  }
};
#endif
