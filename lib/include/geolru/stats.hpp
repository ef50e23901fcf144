// geolru/stats.hpp – statistics of a cache, and its view of the cluster. Plain values.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include <geolru/counters.hpp>

namespace geolru {

/// Liveness of a member, as this node sees it.
enum class MemberState {
  alive,        ///< It was heard of within the last 3 s, over a link or through relayed heartbeats.
  suspect,      ///< It was last heard of 3 to 10 s ago.
  unreachable,  ///< It was last heard of longer ago, or never. Forgotten within some minutes.
  left,         ///< It has left the cluster. Forgotten within some minutes.
};

/// One node of the cluster, as this one sees it.
struct Member {
  std::string name = {};                   ///< `Options::name` of that node.
  std::string region = {};                 ///< Its region.
  std::string address = {};                ///< "host:port" where it can be dialled; empty: it cannot.
  bool self = false;                       ///< This node.
  bool alive = true;                       ///< `state` is alive or suspect.
  bool suspect = false;                    ///< `state` is suspect.
  bool linked = false;                     ///< There is a connection to it.
  std::chrono::milliseconds round_trip{};  ///< Of a message and its answer; 0 while unknown.
  /// Replication lag: every write that it made longer ago is known here. 0 for this node, and unless
  /// `lag_known`.
  std::chrono::milliseconds lag{};
  /// TCP congestion control of the connection, as "bbr" or "cubic": BBR if the round trip is 5 ms or more and
  /// the system allows it (docs/operations/deployment.md), else the system's default. Empty: there is no
  /// connection.
  std::string congestion = {};
  /// How far its wall time is ahead of this node's; negative: behind; 0 while unknown. Beyond
  /// `Options::max_drift` other nodes accept the writes of the node that is ahead only later.
  std::chrono::milliseconds clock_offset{};
  /// Writes that wait here, because the member's clock is too far behind to accept them.
  std::size_t held_back = 0;
  std::string origin = {};  ///< Id of the member's current incarnation: 16 hexadecimal digits, as in logs.
  std::chrono::system_clock::time_point since{};  ///< When that incarnation began, by the member's clock.
  MemberState state = MemberState::alive;
  /// `lag` is a measurement. False until this node has caught up with the member once.
  bool lag_known = false;
  std::string zone = {};  ///< `Options::zone` of that node.
  /// The member is this node or a linked neighbour, and callers should use another. See `Problem::code`.
  bool stands_aside = false;
  /// Its `Options::capacity_bytes`, or an estimate if `capacity_entries` is the lower limit. 0 if unknown.
  std::size_t capacity_bytes = 0;
  std::string seed = {};  ///< One of this node's seeds that is known to lead to the member, or else empty.
};

/// How far behind another region this node may be.
struct Staleness {
  std::string region = {};
  /// Every write older than this is known here, if its writer was heard of within the last 10 s. A member
  /// that is cut off or has crashed stops counting then. If that holds for the whole region, this is the age
  /// of its latest news.
  std::chrono::milliseconds age{};
  /// Like `age`, but it also covers members that are unreachable, so every write of the region that is older
  /// is known here. A member stops counting when it leaves, when a newer process holds its address, or after
  /// 24 hours or `max_ttl`. So after a crash this keeps growing, unless the member's address is used again.
  std::chrono::milliseconds age_of_all{};
};

/// Estimates from a sample of the calls of about the last minute, the most frequent first. A name or key that
/// a member knows only by its hash is "#" and 16 hexadecimal digits.
struct Usage {
  /// Keys with the same leading words, such as "session" for `session:Ab3xQ`.
  struct Kind {
    std::string name = {};  ///< Empty for the keys without such words.
    double reads_per_second = 0, writes_per_second = 0;
    double hit_ratio = 0;  ///< The share of reads that found the value on this node. 0 without reads.
  };
  struct Key {
    std::string key = {};  ///< Its first 1,024 bytes.
    double reads_per_second = 0, writes_per_second = 0;
  };
  /// An item of `Options::database_keys`, `session_keys` or `kept_keys`.
  struct Prefix {
    std::string list = {}, prefix = {};  ///< The option's name, and the item without a final `*`.
    std::uint64_t matches =
        0;  ///< The exact number of such values that this node has stored since its start.
  };
  std::vector<Kind> kinds = {};    ///< At most 100.
  std::vector<Key> hot_keys = {};  ///< At most 20.
  std::vector<Prefix> prefixes = {};
};

/// The counters of a cache, and gauges: how things are now.
struct Stats : Counters {
  std::string origin = {};  ///< Id of this node's current incarnation: 16 hexadecimal digits, as in logs.

  std::size_t entries = 0;  ///< Keys whose value is held.
  std::size_t stubs = 0;    ///< Keys of which only the version is held, so that older values cannot return.
  std::size_t bytes = 0;    ///< In use, bookkeeping included.
  std::size_t capacity_bytes = 0;  ///< `Options::capacity_bytes`.
  /// Bytes of memory that the cache holds from the system: `bytes`, free memory in between, values that were
  /// replaced or evicted but are still read, and entries that are yet to be evicted for a large value. Beside
  /// `pinned_bytes` and `reserve_bytes`, at most 1.15 × `capacity_bytes` + 4 MiB, whatever sizes the values
  /// have.
  std::size_t resident_bytes = 0;
  /// Part of `resident_bytes` that cannot be given back, since callers hold values there.
  std::size_t pinned_bytes = 0;
  /// Age of the oldest write that is remembered without its value; 0: there is none.
  std::chrono::milliseconds stub_horizon{};
  std::size_t members = 0;         ///< Nodes known and alive, this one included.
  std::size_t members_linked = 0;  ///< Members with a connection to this node.
  /// Median of how far the wall times of linked nodes are ahead of this node's; negative: behind; 0 while
  /// unknown.
  std::chrono::milliseconds clock_offset{};
  /// This node is quarantined: its clock is off by more than `Options::max_drift` / 2 from the median of all.
  /// Until the clock is correct, the node serves and receives, but sends no write. Then it sends the writes
  /// that it held back. If they are stamped more than 10 s ahead, the node restarts empty instead, and they
  /// are lost.
  bool clock_is_wrong = false;
  /// Linked nodes whose wall times certainly differ from this node's by more than `Options::max_drift`.
  std::size_t clocks_apart = 0;
  /// Memory beyond `capacity_bytes`, up to `Options::reserve_bytes`, for writes that peers lack: stubs that
  /// a member or region has not acknowledged, and evicted values that are still to be sent. It is 0 in a
  /// healthy cluster, except for a moment after a burst of writes. When it is full, the oldest writes go. It
  /// is part of `resident_bytes`, on top of the bound given there, and not part of `bytes`.
  std::size_t reserve_bytes = 0;
  std::size_t followers = 0;  ///< The number of followers that are linked to this member.
  /// Estimates how long a partition may last, at this node's recent rate of new keys, before the other side has to
  /// drop values at the heal. It is 49 days if there is no such limit. See `Options::reserve_bytes`.
  std::chrono::milliseconds cut_tolerance{};
  /// How much of their half of the capacity the values of `Options::kept_keys` take. Above 100, they are
  /// evicted.
  std::size_t kept_percent = 0;
  /// How much of the cluster's data a starting member has copied. It is 100 once the node is ready.
  std::size_t copy_percent = 0;
};

}  // namespace geolru
