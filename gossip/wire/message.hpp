// gossip/wire/message.hpp – the messages between nodes, as plain values. Only the codec sees Cap'n Proto.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "crdt/limits.hpp"
#include "crdt/register.hpp"
#include "crdt/stamps.hpp"
#include "crdt/store/audit.hpp"
#include "crdt/store/outgoing.hpp"

namespace geolru::gossip {

namespace limits = crdt::limits;
using crdt::Hlc;
using crdt::Ms;
using crdt::Origin;
using crdt::Stamp;
using crdt::Stamps;
using crdt::SteadyMs;
using crdt::WallMs;

/// The position of a catch-up scan. It is opaque to the receiver, which returns it to resume the scan.
using ResumeToken = std::vector<std::byte>;

/// The newest and oldest supported protocol. The version rises whenever an old node could misread a new one.
inline constexpr std::uint32_t protocol_version = 6;
inline constexpr std::uint32_t protocol_version_lowest = 4;
/// The first version with key owners. Older peers are only asked for exact, known versions of a key.
inline constexpr std::uint32_t protocol_version_of_owners = 5;
/// The first version whose claims are numbered and carry the results of loads.
inline constexpr std::uint32_t protocol_version_of_rounds = 6;
/// The first version with early changes, receipts and watermark requests.
inline constexpr std::uint32_t protocol_version_of_receipts = 6;
static_assert(protocol_version_lowest <= protocol_version);

/// The first message of each side. Identifies the sender, and has the settings that a cluster must share.
struct Hello {
  std::uint32_t version = protocol_version;  ///< The highest protocol version that the sender speaks.
  std::string cluster;
  Ms max_ttl{};
  Ms max_drift{};
  Origin origin{};
  std::string region;
  std::string name;
  /// The sender's address: "host:port", ":port" (at the host that the peer sees), or empty if it has none.
  std::string address;
  WallMs wall{};
  /// The receiver's address as the sender sees it. The receiver may advertise that host.
  std::string seen_as;
  /// The stamp of the sender's membership record, or zero if the hello carries no record.
  Hlc member_stamp;
  Ms lifetime{};
  WallMs began{};                  ///< Start of the sender's incarnation, by the sender's clock.
  std::uint64_t origins_hash = 0;  ///< Hash of the origins that the sender knows.
  std::uint32_t version_lowest = protocol_version_lowest;
  std::uint64_t capacity = 0;  ///< Capacity of the sender's store in bytes.
};

/// The last message of a link. Gives the reason for closing, which both sides log.
struct Goodbye {
  static constexpr const char* timed_out = "silent for too long";  ///< The reason for an idle timeout.
  static constexpr const char* rejected = "rejected: ";  ///< Prefix of the reason for a protocol violation.
  std::string reason;
  bool leaving = false;  ///< The sender leaves the cluster for good.
};

/// The membership record of one origin. The record with the newest stamp wins.
struct Member {
  Origin origin{};
  Hlc stamp;
  Ms lifetime{};  ///< The record expires this long after `stamp`.
  bool left = false;
  WallMs began{};  ///< Start of the member's incarnation, by the member's clock.
  std::string region;
  std::string name;
  std::string address;         ///< "host:port", or empty if the member cannot be dialled.
  std::uint64_t capacity = 0;  ///< Capacity of the member's store in bytes.

  friend bool operator==(const Member&, const Member&) = default;
};

struct Members {
  std::vector<Member> members;
  bool are_news = false;  ///< True for records that have just changed; false for the full list.
};

/// The request that a digest makes of its receiver.
enum class Request : std::uint8_t {
  nothing,   ///< The digest only informs the receiver.
  push,      ///< Anti-entropy: the receiver pushes a catch-up if the sender lags far behind.
  catch_up,  ///< The receiver sends every write that the sender lacks, and then streams.
  resync,    ///< A catch-up that also confirms versions up to `resync_up_to`, and passes on GC horizons.
  stopped,   ///< The sender has stopped its stream. The receiver must request a new catch-up.
  report,    ///< The receiver answers with a digest, so that the sender learns its current watermarks.
};

/// The role of a digest's receiver for its sender.
enum class Role : std::uint8_t {
  none,     ///< The sender does not stream to the receiver.
  member,   ///< The sender streams to the receiver, which does not relay the stream.
  ingress,  ///< The receiver relays the stream in its region. A neighbour without an address also uses this.
};

/// The sender's watermarks and GC horizons. After a link's first digest, only changed rows are sent.
struct Digest {
  /// Watermarks without ids, sorted by origin. Only in a first digest, if the hellos' `origins_hash` match.
  std::vector<Hlc> known;
  Stamps watermarks;
  Stamps gc_horizons;
  Request request = Request::nothing;
  Hlc resync_up_to;
  std::uint64_t members_hash = 0;  ///< Hash of the sender's membership, to detect differences.
  Role role = Role::none;
  bool quarantined = false;    ///< The sender streams to nobody, because its clock is wrong.
  std::uint32_t begins = 0;    ///< The number of the stream whose catch-up begins now, or 0.
  bool resumes = false;        ///< The catch-up continues an earlier one, and ends at that one's watermarks.
  ResumeToken resume_token;    ///< A token from the receiver, from which the catch-up should resume.
  std::uint32_t requests = 0;  ///< With `stopped` or `begins`: the number of catch-up requests received.
};

/// Writes of one stream, which the receiver merges in order.
template <typename Record>
struct BasicRecords {
  /// The stream's number, which counts the catch-ups in this direction of the link. 0 means the stream that a
  /// digest announced last, so that one encoding can be sent on many links.
  std::uint32_t stream = 0;
  bool resync = false;
  bool late = false;           ///< The records were held back, and may predate the sender's watermarks.
  bool early = false;          ///< Live changes that overtake a catch-up. They belong to no stream.
  bool wants_receipt = false;  ///< The receiver answers with a Receipt at once.
  std::vector<Record> records;
  ResumeToken resume_token;  ///< The scan's position after these records, or empty if it is unchanged.
};
using Records = BasicRecords<crdt::Outgoing>;
using ReceivedRecords = BasicRecords<crdt::Incoming>;  ///< Keys and values point into the frame.

/// Tells the receiver that it now has every write up to `watermarks`, or a newer version of the same key.
/// Also acknowledges the receiver's writes, and measures the round trip.
struct Heartbeat {
  std::uint32_t stream = 0;
  bool complete = false;  ///< Ends the catch-up. The watermarks in the digests up to its start now apply.
  bool resync = false;    ///< Ends a resync: the receiver also adopts the GC horizons.
  Stamps watermarks;
  Stamps gc_horizons;
  Stamps acknowledged;
  bool answer = false;  ///< The sender wants acknowledgements at once.
  WallMs wall{};
  std::uint64_t ping = 0;     ///< The sender's steady time in milliseconds.
  std::uint64_t pong = 0;     ///< The receiver's last ping, or 0 if there is none to echo.
  std::uint32_t held_ms = 0;  ///< How long the sender held the echoed ping.
};

/// Reports a stamp that is too far ahead. The sender of this message ignores the rest of that stream.
struct Refused {
  std::uint32_t stream = 0;
  Stamp stamp;
  std::uint32_t wait_ms = 0;  ///< Time until the clock of this message's sender admits the stamp.
};

/// Reports how much the sender has read. Receipts pace a catch-up, and show that an ingress is alive.
struct Receipt {
  std::uint64_t bytes = 0;  ///< Total size of the frames read, headers included.
};

/// Requests a watermark at or above `write` before the next round. A relay forwards it to the writer.
struct WatermarkRequest {
  Stamp write;
};

/// A version of a key whose value the sender lacks. The version is zero if the sender knows none.
struct KeyVersion {
  crdt::KeyHash hash{};
  crdt::Version version;

  friend bool operator==(const KeyVersion&, const KeyVersion&) = default;
};

/// Requests values. The receiver answers with one or more Fetched messages.
struct Fetch {
  std::vector<KeyVersion> wanted;
  bool whole = false;     ///< Requests records with or without a value, which an audit found missing.
  bool or_newer = false;  ///< A later version of the same key is also acceptable.
};

/// Requests one chunk of a large value. The receiver answers with a Chunk.
struct ChunkRequest {
  KeyVersion wanted;
  std::uint32_t offset = 0;  ///< Offset into the concatenation of key and value.
  bool begins = false;       ///< Marks the first request to this peer, whose answer has the content hash.
};

/// A chunk of the concatenated key and value. It belongs to no stream.
struct Chunk {
  KeyVersion wanted;
  std::uint32_t offset = 0;
  std::uint64_t content_hash = 0;  ///< Hash of key and value, or 0 if it was not requested.
  crdt::BlockRef block;  ///< The entry to cut the chunk from. Null if the sender no longer has the version.
};

/// A Chunk as it arrives. `bytes` points into the frame.
struct ReceivedChunk {
  KeyVersion wanted;
  std::uint32_t offset = 0;
  std::uint64_t content_hash = 0;
  std::uint32_t key_bytes = 0;
  std::uint32_t value_bytes = 0;
  std::string_view bytes;  ///< Empty if the sender no longer holds the version.
};

/// Answers a Fetch with values, and lists the keys that the sender cannot serve. It belongs to no stream.
template <typename Record>
struct BasicFetched {
  std::vector<crdt::KeyHash> missing;
  std::vector<Record> records;  ///< Each record has a value, unless `whole` is set.
  bool whole = false;
};
using Fetched = BasicFetched<crdt::Outgoing>;
using ReceivedFetched = BasicFetched<crdt::Incoming>;  ///< Keys and values point into the frame.

/// The sender's checksums over parts of a key range. Equal checksums mean equal versions.
struct Audit {
  crdt::AuditRange range;
  std::uint64_t key = 0;  ///< The key of the hash function behind the checksums.
  bool again = false;     ///< These parts differed in the receiver's last audit.
  crdt::Parts parts;
  std::vector<crdt::Fingerprint> sums;  ///< One checksum for each of `parts`. Slot counts are not sent.
};

/// Lists the sender's records, without values, in the parts whose checksums differed twice.
template <typename Record>
struct BasicVersions {
  crdt::AuditRange range;
  crdt::Parts parts;
  bool answer = false;  ///< The sender requests the receiver's versions in the same parts.
  std::vector<Record> records;
};
using Versions = BasicVersions<crdt::Outgoing>;
using ReceivedVersions = BasicVersions<crdt::Incoming>;

/// How the load under a lease ended.
struct LoadResult {
  enum class Kind : std::uint8_t {
    none,      ///< No loader ran.
    value,     ///< The loader returned a value, which may or may not have been stored.
    nothing,   ///< The loader found no value for the key.
    failed,    ///< The loader threw.
    withheld,  ///< A loader ran, but its result is not passed on.
  };
  Kind kind = Kind::none;
  crdt::BlockRef value = {};  ///< Set for Kind::value, unless the message carries the value in a record.

  /// Returns a result with a copy of `bytes`.
  [[nodiscard]] static LoadResult of(std::string_view bytes) {
    return {Kind::value, crdt::BlockRef{crdt::Block::make({}, bytes)}};
  }
  /// Returns whether a waiting caller can return this result.
  [[nodiscard]] bool is_answer() const { return kind == Kind::value || kind == Kind::nothing; }
  /// Returns whether the loader returned the value in `block`.
  [[nodiscard]] bool is(const crdt::Block& block) const { return value && value->value() == block.value(); }
  /// Returns this result, or Kind::withheld if the value is too large for a message.
  [[nodiscard]] LoadResult for_peers() const {
    const bool fits = !value || value->value().size() <= crdt::limits::whole_value_bytes_max;
    return fits ? *this : LoadResult{.kind = Kind::withheld};
  }
};

/// Numbers the claims of one node in the order in which they were made, from 1.
using Ticket = std::uint64_t;

/// A message about the lease on loading a key, between a node and an owner of the key in the same region.
/// Peers before `protocol_version_of_rounds` neither send nor are sent the last four fields.
struct Claim {
  enum class Kind : std::uint8_t {
    ask,      ///< The sender wants the value or the lease.
    holds,    ///< The sender holds a lease whose grantor is lost.
    ends,     ///< The sender ends its lease or stops waiting. Carries the value it serves, if any.
    granted,  ///< The receiver holds the lease.
    queued,   ///< Another node holds the lease, and the receiver waits.
    value,    ///< Offers a stored value. A large value is left out and can be fetched.
    result,   ///< Answers claims with the result of a load, which must not be stored.
  };
  crdt::KeyHash hash{};
  Kind kind = Kind::ask;
  crdt::Version above = {};   ///< In `ask`: the sender can only use a later version.
  bool or_same = false;       ///< In `ask`: the sender can use the version `above` as well.
  bool is_held = false;       ///< In `ask`: a lost owner said that another node holds the lease.
  bool is_passed_on = false;  ///< In `value`: another node has just loaded the value; the sender may lack it.
  std::vector<crdt::Outgoing> records = {};  ///< At most one record, with a value that is not large.
  /// The sequence number of a claim. In `ask`: the sender's newest claim. In `granted`: the claim answered.
  /// In `value`: the newest claim made before every lease that the sender has running or will grant.
  Ticket ticket = 0;
  /// The sequence number of the last claim that may share a load's outcome. In `result` and `value`: claims
  /// up to it may return the outcome without storing it. In `ask`: the `ticket` of a `value` that the sender
  /// refused; claims up to it may share the outcome of the running load.
  Ticket round_ticket = 0;
  std::uint64_t lease = 0;  ///< In `granted` and `ends`: the owner's number for the lease.
  /// In `ends` and `result`: how the load ended. In `granted`: Kind::withheld if a load has just ended.
  LoadResult result = {};
};

/// A Claim as it arrives. The views point into the frame.
struct ReceivedClaim {
  crdt::KeyHash hash{};
  Claim::Kind kind = Claim::Kind::ask;
  crdt::Version above;
  bool or_same = false;
  bool is_held = false;
  bool is_passed_on = false;
  std::vector<crdt::Incoming> records;
  Ticket ticket = 0;
  Ticket round_ticket = 0;
  std::uint64_t lease = 0;
  LoadResult::Kind result = LoadResult::Kind::none;
  std::string_view loaded;  ///< The value of the result, unless it is in `records`.

  [[nodiscard]] LoadResult copy_result() const {
    return result == LoadResult::Kind::value && records.empty() ? LoadResult::of(loaded)
                                                                : LoadResult{.kind = result};
  }
};

using Message = std::variant<Hello, Goodbye, Members, Digest, Records, Heartbeat, Refused, Fetch, Fetched,
                             Audit, Versions, ChunkRequest, Chunk, Claim, Receipt, WatermarkRequest>;
using Received = std::variant<Hello, Goodbye, Members, Digest, ReceivedRecords, Heartbeat, Refused, Fetch,
                              ReceivedFetched, Audit, ReceivedVersions, ChunkRequest, ReceivedChunk,
                              ReceivedClaim, Receipt, WatermarkRequest>;

}  // namespace geolru::gossip
