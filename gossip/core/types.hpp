// gossip/core/types.hpp – the value types of the engine's interface: time, options, outputs and views.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "gossip/core/calls.hpp"
#include "gossip/core/key_kind.hpp"
#include "gossip/core/log_book.hpp"
#include "gossip/core/saved_state.hpp"
#include "gossip/wire/codec.hpp"
#include "lib/include/geolru/counters.hpp"
#include "lib/include/geolru/health.hpp"

namespace geolru::gossip {

/// The current time. Timers use the monotonic `steady`. The hybrid clock uses `wall`, which may jump.
struct Now {
  SteadyMs steady;
  WallMs wall;
};

enum class LinkId : std::uint64_t {};

/// A numeric "a.b.c.d:port" or "[v6]:port".
using Address = std::string;

struct EngineOptions {
  std::string cluster = "default";
  std::string region = "default";
  std::string name;
  /// The address that peers dial: "host:port", ":port" (the host is derived from links), or empty for none.
  std::string advertise;
  std::vector<std::string> seeds;  ///< Each seed is a "host:port", whose host may be a name.
  Ms connect_timeout{5'000};
  Ms gossip_interval{1'000};
  Ms fetch_timeout{250};
  Ms load_wait{2'000};     ///< Longest wait for another node's load of a key. 0 disables shared loads.
  std::size_t copies = 0;  ///< Nodes per region that must hold each key. 0 means all nodes.
  std::uint64_t seed = 0;  ///< Seeds all randomness in the engine, including new origins.
  /// Determines this node's share of the region's keys, so that a restart with the same identity gets the
  /// same share. 0 means that the origin, which is new in every run, determines the share.
  std::uint64_t identity = 0;
  /// True if the store is saved to a snapshot after leave(). The peers then keep the stubs that this node
  /// will need on its return. Also, when this node hands its keys over before leaving, its idle values do not
  /// displace entries that a neighbour owns, because the snapshot preserves those values. Otherwise, stopping
  /// a region node by node would evict the keys of the nodes that stop last.
  bool saves_store = false;
  RestartOptions restart = {};
  bool compresses = false;  ///< The driver can compress links, so the hello offers that to other regions.
  bool serves_followers = false;
  /// Makes this node a follower, which keeps only what it reads. `advertise` must then be empty.
  bool follows = false;
  /// The "host:port" of the member that a follower tries first, or empty.
  std::string preferred_member = {};
  std::string zone = {};  ///< Empty if this node has none.
  /// If set, is called with each stub that this node makes of a follower's repeated set. It lets a simulator
  /// record writes that no message names, and that a small store may forget at once.
  std::function<void(const crdt::Meta&)> on_repeated_stub = {};
  std::vector<std::string> fallback_regions = {};
  /// If set, is called just before this node executes a follower's message that has waited for the end of a doubt. It
  /// lets a simulator tell the results of such messages apart, so it may poll the engine.
  std::function<void(LinkId, std::span<const std::byte> payload)> on_held_message = {};

  /// With more watermarks, the oldest are merged; see EndedWriterRetirer. Only tests lower it.
  std::size_t watermarks_max = limits::digest_rows_max / 2;

  /// Returns true if this node has a zone, and it is the given one.
  [[nodiscard]] bool is_own_zone(const std::string& other) const { return !zone.empty() && zone == other; }
};

/// Asks the driver to look up a name, and then to call resolved().
struct Resolve {
  std::string name;  ///< The "host:port" of a seed or a member.
};
/// Asks the driver to connect, and then to call connected() or disconnected().
struct Dial {
  LinkId link;
  Address address;
};
/// Asks the driver to send a frame, and to call sent() as the network accepts the bytes.
struct Send {
  LinkId link;
  Frame frame;
  bool is_compressed = false;  ///< If true, it is true for all later frames of the link.
  bool may_wait = false;       ///< The frame may wait a millisecond for another frame of its link.
};
/// Asks the driver to deliver the queued frames and close the connection. The engine expects no answer.
struct Disconnect {
  LinkId link;
  /// The link is not needed. Its frames need not arrive, and an unfinished handshake is no failure.
  bool is_abandoned = false;
};
/// How far a fetch may go. See geolru::Reach.
enum class Reach : std::uint8_t { automatic, region, everywhere };
/// Identifies one caller's wait for a key. The caller chooses it.
enum class FetchId : std::uint64_t {};
enum class FetchPurpose : std::uint8_t {
  fetch,       ///< The caller returns a miss if no peer has the value.
  load,        ///< The caller runs a loader if no peer has the value.
  rewrite,     ///< The caller writes a value that depends on the result.
  background,  ///< No caller waits, so no FetchEnded is output.
};
/// One missed key, for Engine::fetch().
struct FetchRequest {
  crdt::KeyHash hash{};
  FetchId id{};
  Reach reach = Reach::everywhere;
  using Purpose = FetchPurpose;
  Purpose purpose = Purpose::fetch;
  LoaderTime load_time = std::nullopt;
  bool is_for_call = false;  ///< An atomic call waits, so the FetchEnded stays within the engine.
  KeyKind kind = KeyKind::none;
  bool is_look = false;  ///< A follower's plain `get`: only the own region is awaited, whatever the reach.
  Ms patience{};         ///< The caller accepts answers for this long, if that exceeds `fetch_timeout`.
  /// True for a plain fetch of a caller with `confirm_writes`. It need not find a write that is on its way.
  bool expects_confirmed = false;
  /// The key may be one of `session_keys` or `kept_keys`, so a plain read waits for every owner, even a late one.
  bool is_precious = true;
  std::string key = {};  ///< Only a follower sets it, so that its member can apply the lists of keys.
};
struct FetchEnded {
  crdt::KeyHash hash;
  bool found;  ///< True if the value was stored; false if it is unavailable or no longer needed.
  crdt::Outgoing record = {};  ///< What the store holds. A value may be evicted before its reader runs.
  FetchId id{};
  bool is_unavailable = false;  ///< True if no value arrived, although a responsive peer may hold one.
  /// True if `record` was not stored, because a newer write arrived while its value was being transferred.
  bool is_overtaken = false;
  /// True if the miss proves nothing, because a node that could know of a value has not answered.
  bool is_unreachable = false;
  bool is_final = false;  ///< True if even a checked fetch should not ask again.
  /// With `is_unreachable`: the caller need not wait for that node, which is a late neighbour.
  bool has_passed_late = false;
};
/// Identifies one call of claim(). The caller chooses it, and does not reuse it.
enum class ClaimId : std::uint64_t {};
/// The answer to MemberEngine::claim(). It tells a caller that missed a key whether to run the loader itself.
struct Claimed {
  crdt::KeyHash hash{};
  enum class Answer : std::uint8_t {
    granted,  ///< The caller is the one node that loads the key for its region. It must call end_claim().
    found,    ///< A value is in the store, or can be fetched.
    alone,    ///< The caller loads the key, although other nodes may be loading it too.
    shared,   ///< The caller returns `value`, from a load that began after claim(), and does not store it.
    taken,    ///< Another node holds the lease. Output only on request, and the final answer follows.
  } answer = Answer::alone;
  ClaimId id{};
  crdt::BlockRef value = {};  ///< The loader's result, for Answer::shared. Null if it found nothing.
  bool was_fetched = false;   ///< The previous loader already asked the peers in vain, so skip the fetch.
  bool is_fetching = false;   ///< The engine has begun the claim's fetch, so a FetchEnded follows.
};
using Output = std::variant<Resolve, Dial, Send, Disconnect, Log, FetchEnded, Claimed, Decision, Confirmed>;

enum class Liveness : std::uint8_t { alive, suspect, unreachable, left };

struct MemberView {
  Origin origin{};
  std::string name, region, address;
  bool self = false;
  bool linked = false;
  Liveness liveness = Liveness::alive;  ///< Judged by the arrival of the member's bytes and watermarks.
  WallMs since{};                       ///< When this run of the member started, by the member's clock.
  Ms round_trip{};                      ///< The round trip to the member, or 0 while unknown.
  std::optional<Ms> lag;                ///< This node has all the member's writes older than this, if known.
  Ms clock_offset{};                    ///< How far the member's wall time is ahead, or 0 while unknown.
  std::size_t held_back = 0;            ///< Records that wait because the member's clock is too far behind.
  std::string congestion;               ///< The link's TCP congestion control, or empty if unknown.
  std::string zone;
  bool stands_aside = false;  ///< See geolru::Member::stands_aside.
  std::uint64_t capacity = 0;
  std::string seed;
};

/// A member's link to a peer, as tools and tests see it.
struct LinkView {
  LinkId id{};
  std::string peer, region;
  Origin origin{};
  std::uint64_t bytes_in = 0, bytes_out = 0;
  std::size_t unsent = 0;
  bool live_in = false, live_out = false;
};

/// How far this node is behind another region. See geolru::Staleness.
struct RegionStaleness {
  Ms age{};
  Ms age_of_all{};
};

/// The engine's counters, which never decrease.
struct EngineStats : ReplicationCounters {
  std::uint64_t encodings = 0;          ///< Messages encoded. One encoding may be sent as many frames.
  std::uint64_t catch_ups_resumed = 0;  ///< Catch-ups that continued from a resume token.
  std::uint64_t fetch_asks_out = 0;     ///< Requests for values that were sent to peers.
  std::uint64_t chunks_in = 0;
  /// Counted on a follower, and added to the public counters `loads_not_stored` and `loads_behind`.
  std::uint64_t follower_loads_not_stored = 0, follower_loads_behind = 0;
  std::uint64_t large_values_in = 0;      ///< Large values whose chunks have all arrived.
  std::uint64_t audit_parts_unequal = 0;  ///< Key sets whose checksum differed from a peer's twice in a row.
  std::size_t copy_percent = 0;           ///< How far the bootstrap has come, until it ends.
};

struct Refusal {
  crdt::KeyHash hash{};
  crdt::Version version;
  std::string from;  ///< Name of the peer that sent the write.
};

template <typename... Parts>
void add_problem(std::vector<Problem>& problems, const char* code, const Parts&... parts) {
  problems.push_back({.code = code, .text = EscapedLogText{parts...}.text()});
}

}  // namespace geolru::gossip
