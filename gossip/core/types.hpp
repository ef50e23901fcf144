// gossip/core/types.hpp – the value types of the engine's interface: time, options, outputs and views. Values.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "gossip/core/log_book.hpp"
#include "gossip/wire/codec.hpp"
#include "lib/include/geolru/counters.hpp"
#include "lib/include/geolru/health.hpp"

namespace geolru::gossip {

/// Timers read `steady`, which never goes back; only the hybrid clock reads `wall`, which may jump.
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
  /// The address that others are told to dial: "host:port", ":port" (at the host they see), or empty: nowhere.
  std::string advertise;
  std::vector<std::string> seeds;  ///< "host:port"; hosts may be names.
  Ms connect_timeout{5'000};
  Ms gossip_interval{1'000};
  Ms fetch_timeout{250};   ///< Then a fetch is given up.
  Ms load_wait{2'000};     ///< For another node's load of the same key; 0: loads are not shared.
  std::size_t copies = 0;  ///< Members of a region that keep a key for the others; 0: all keep every key.
  std::uint64_t seed = 0;  ///< Of everything random in here, new origins included.
};

/// Effects, in the order decided.
struct Resolve {
  std::string name;  ///< "host:port" of a seed or a member.
};                   ///< Look this up; answer with resolved().
struct Dial {
  LinkId link;
  Address address;
};  ///< Answer with connected() or disconnected().
struct Send {
  LinkId link;
  Frame frame;
};  ///< Answer with sent() as the network takes it.
struct Disconnect {
  LinkId link;
};  ///< Deliver what was sent, then close. No answer.
struct FetchEnded {
  crdt::KeyHash hash;
  bool found;
};  ///< The value that fetch() was to get is in the store; or it is not to be had, or not wanted any more.
/// Identifies one call of claim(). The caller chooses it, and does not reuse it.
enum class ClaimId : std::uint64_t {};
/// The answer to one call of claim().
struct Claimed {
  crdt::KeyHash hash{};
  enum class Answer : std::uint8_t {
    granted,  ///< The caller holds the lease and loads for the region. It must call end_claim().
    found,    ///< A value is in the store, or can be fetched.
    alone,    ///< The caller loads without a lease.
    shared,   ///< The caller returns `value` without storing it. Its load began after the claim was made.
  } answer = Answer::alone;
  ClaimId id{};
  crdt::BlockRef value = {};  ///< For Answer::shared. Null if the source has no value.
  bool was_fetched =
      false;  ///< The previous holder of the lease has just asked other nodes for the key in vain.
};
using Output = std::variant<Resolve, Dial, Send, Disconnect, Log, FetchEnded, Claimed>;

enum class Liveness : std::uint8_t { alive, suspect, unreachable, left };

struct MemberView {
  Origin origin{};
  std::string name, region, address;
  bool self = false;
  bool linked = false;
  Liveness liveness = Liveness::alive;  ///< By what came of it: never by hearsay alone.
  WallMs since{};                       ///< When its life began, by its own clock.
  Ms round_trip{};                      ///< 0 while unknown.
  std::optional<Ms> lag;                ///< Age of its watermark here; nullopt: there is none.
  Ms clock_offset{};                    ///< How far its wall time is ahead of this node's; 0 while unknown.
  std::size_t held_back = 0;            ///< Records for it that wait, since its clock is too far behind.
  std::string congestion;               ///< By which algorithm the system sends to it; empty: unknown.
};

/// How far this node is behind another region. See geolru::Staleness.
struct RegionStaleness {
  Ms age{};
  Ms age_of_all{};
};

/// Counters only ever rise.
struct EngineStats : ReplicationCounters {
  std::uint64_t encodings = 0;          ///< Messages that were encoded: of `frames_out`, many may be one.
  std::uint64_t catch_ups_resumed = 0;  ///< Of `catch_ups`, those that went on from a mark.
  std::uint64_t fetch_asks_out = 0;     ///< Peers that were asked for values, each time.
  std::uint64_t chunks_in = 0, chunks_out = 0;  ///< Of large values,
  std::uint64_t large_values_in = 0;            ///< and how many of these came whole.
  std::uint64_t audit_parts_unequal =
      0;  ///< Parts of what was compared that differed twice: writes go on meanwhile.
};

/// A write that this node has refused.
struct Refusal {
  crdt::KeyHash hash{};
  crdt::Version version;
  std::string from;  ///< Name of the peer that sent the write.
};

}  // namespace geolru::gossip
