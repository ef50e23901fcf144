// gossip/wire/message.hpp – what nodes say to each other, as plain values. The codec turns them into
// Cap'n Proto and back; nothing else in the library sees that.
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

using crdt::Hlc;
using crdt::Ms;
using crdt::Origin;
using crdt::Stamp;
using crdt::Stamps;
using crdt::SteadyMs;
using crdt::WallMs;

/// How far a walk has got, in its sender's own terms: whoever received it gives it back. Empty: nowhere.
using ResumeToken = std::vector<std::byte>;

/// Raised whenever an old node could misread a new one; and the lowest that this node still speaks.
inline constexpr std::uint32_t protocol_version = 6;
inline constexpr std::uint32_t protocol_version_lowest = 4;
/// From which on nodes keep keys for each other: others are asked for versions that are known, and for nothing else.
inline constexpr std::uint32_t protocol_version_of_owners = 5;
/// The first version whose claims carry tickets and the results of loads.
inline constexpr std::uint32_t protocol_version_of_rounds = 6;
/// First version with early changes, receipts and watermark requests.
inline constexpr std::uint32_t protocol_version_of_receipts = 6;
static_assert(protocol_version_lowest <= protocol_version);

/// The first message of both sides. What must be equal in a cluster, and who is speaking.
struct Hello {
  std::uint32_t version = protocol_version;  ///< The highest that the sender speaks.
  std::string cluster;
  Ms max_ttl{};
  Ms max_drift{};
  Origin origin{};
  std::string region;
  std::string name;
  /// Where others reach it: "host:port"; ":port" at the host that the peer sees; empty: nowhere.
  std::string address;
  WallMs wall{};
  /// Where the sender sees the receiver, so that it can tell others.
  std::string seen_as;
  /// Of the sender's own register in the membership; zero: it tells none.
  Hlc member_stamp;
  Ms lifetime{};
  WallMs began{};                  ///< The sender's life, by its own clock.
  std::uint64_t origins_hash = 0;  ///< Of the origins that the sender knows of.
  std::uint32_t version_lowest = protocol_version_lowest;
  std::uint64_t capacity = 0;  ///< Of the sender's store, in bytes.
};

/// Why the sender hangs up, for both sides' logs. The last message of a link.
struct Goodbye {
  static constexpr const char* timed_out =
      "silent for too long";  ///< A reason: nothing came from the receiver.
  static constexpr const char* rejected =
      "rejected: ";  ///< A reason begins so: the receiver broke the protocol.
  std::string reason;
  bool leaving = false;  ///< The sender leaves the cluster for good.
};

/// One register of the membership map: the newest stamp of an origin wins.
struct Member {
  Origin origin{};
  Hlc stamp;
  Ms lifetime{};  ///< From the stamp on.
  bool left = false;
  WallMs began{};  ///< This life, by its own clock.
  std::string region;
  std::string name;
  std::string address;         ///< "host:port"; the host may be a name. Empty: cannot be dialled.
  std::uint64_t capacity = 0;  ///< Of its store, in bytes.

  friend bool operator==(const Member&, const Member&) = default;
};

struct Members {
  std::vector<Member> members;
  bool are_news = false;  ///< They have just changed; else the sender tells all that it knows of.
};

/// The request that a digest makes of its receiver.
enum class Request : std::uint8_t {
  nothing,   ///< For your information.
  push,      ///< Anti-entropy: if I lack much that you hold, send it.
  catch_up,  ///< Send all that I lack, then stream.
  resync,    ///< The same, and all as of `resync_up_to` or before; then your floors.
  stopped,   ///< Nothing; I have stopped streaming to you: ask again when you can be caught up.
  report,    ///< Answer with your digest: what I know of you is too old to judge by.
};

/// The role of a digest's receiver for its sender.
enum class Role : std::uint8_t {
  none,    ///< Not streamed to.
  member,  ///< Streamed to, for itself.
  ingress,  ///< Streamed to, and asked to pass it on inside its region; also by a neighbour that nobody can dial.
};

/// closed(o) and floor(o) of the sender: all of them, or those that changed since its last on this link.
struct Digest {
  /// closed(o) of the origins of its greeting, in their order, if both greetings had the same; in its first digest only.
  std::vector<Hlc> known;
  Stamps watermarks;
  Stamps gc_horizons;
  Request request = Request::nothing;
  Hlc resync_up_to;
  std::uint64_t members_hash = 0;  ///< Of the sender's membership map, to notice that it differs.
  Role role = Role::none;
  bool quarantined = false;  ///< The sender streams nothing to anybody just now: its clock is wrong.
  std::uint32_t begins = 0;  ///< A catch-up of that stream begins: its end closes what was told up to here.
  bool resumes = false;  ///< It begins where an earlier one got to, and closes what that one was to close.
  ResumeToken resume_token;  ///< Of the receiver's: catch up from there.
  std::uint32_t requests =
      0;  ///< Of `stopped` and `begins`: how often the receiver had asked to be caught up.
};

/// Registers of one stream, to be merged in order.
struct Records {
  /// Counts the catch-ups of this direction of this link; 0: the last that a digest began, so that one message can go to
  /// many links.
  std::uint32_t stream = 0;
  bool resync = false;
  bool late = false;   ///< They were held back: the sender has told since that it knows of later writes.
  bool early = false;  ///< Live changes that overtake a catch-up. They belong to no stream.
  bool wants_receipt = false;  ///< The receiver answers with a Receipt at once.
  std::vector<crdt::Outgoing> records;
  ResumeToken
      resume_token;  ///< How far the walk has got with these and all before them; empty: no further than it had.
};

/// The same as it arrives: the views point into the frame.
struct ReceivedRecords {
  std::uint32_t stream = 0;
  bool resync = false;
  bool late = false;
  bool early = false;
  bool wants_receipt = false;
  std::vector<crdt::Incoming> records;
  ResumeToken resume_token;
};

/// "Of every write of these origins up to there you now hold that version or a newer one", and how far
/// the sender itself has closed what the receiver streams to it.
struct Heartbeat {
  std::uint32_t stream = 0;
  bool complete = false;  ///< Ends the catch-up: all origins promised, at once. The stream is live from here.
  bool resync = false;    ///< Ends a resync: these floors are to be taken over, too.
  Stamps watermarks;
  Stamps gc_horizons;
  Stamps acknowledged;
  bool answer = false;  ///< The sender wants acknowledgements at once.
  WallMs wall{};
  std::uint64_t ping = 0;     ///< The sender's steady milliseconds.
  std::uint64_t pong = 0;     ///< The receiver's last ping; 0: none yet.
  std::uint32_t held_ms = 0;  ///< How long that ping lay here.
};

/// A stamp too far ahead was met: nothing later of that stream is taken until it is begun again.
struct Refused {
  std::uint32_t stream = 0;
  Stamp stamp;
  std::uint32_t wait_ms = 0;  ///< From when this is sent, until the stamp is admissible here.
};

/// Tells how much the sender has read on this link. Receipts pace a catch-up, and show that an ingress is alive.
struct Receipt {
  std::uint64_t bytes = 0;  ///< Total size of the frames read, headers included.
};

/// Asks for a watermark that covers `write`, without waiting for the next round. An ingress forwards it to the writer.
struct WatermarkRequest {
  Stamp write;
};

/// A version of a key that the sender knows of and holds no value of; the zero one where it knows of none.
struct KeyVersion {
  crdt::KeyHash hash{};
  crdt::Version version;

  friend bool operator==(const KeyVersion&, const KeyVersion&) = default;
};

/// Asks for values, whichever of them the receiver serves. Answered in one or more Fetched.
struct Fetch {
  std::vector<KeyVersion> wanted;
  bool whole = false;  ///< The registers, with or without a value: an audit found that none of them is known.
  bool or_newer = false;  ///< A later version of the same key will do.
};

/// Asks for the next piece of a value that travels apart. Answered by a Piece.
struct ChunkRequest {
  KeyVersion wanted;
  std::uint32_t offset = 0;  ///< In its content: the key, and the value right behind it.
  bool begins = false;  ///< The first that is asked of this peer: the answer tells the hash of the content.
};

/// A piece of a key and its value. No part of any stream.
struct Chunk {
  KeyVersion wanted;
  std::uint32_t offset = 0;
  std::uint64_t content_hash = 0;  ///< 0: it was not asked for.
  crdt::BlockRef block;            ///< Of which the piece is sent; none: that version is not held any more.
};

/// The same as it arrives: the view points into the frame.
struct ReceivedChunk {
  KeyVersion wanted;
  std::uint32_t offset = 0;
  std::uint64_t content_hash = 0;
  std::uint32_t key_bytes = 0;
  std::uint32_t value_bytes = 0;
  std::string_view bytes;  ///< Empty: that version is not held any more.
};

/// Values that were asked for, and those that cannot be given. No part of any stream.
struct Fetched {
  std::vector<crdt::KeyHash> missing;
  std::vector<crdt::Outgoing> records;  ///< Each with a value, unless they are whole.
  bool whole = false;
};

/// The same as it arrives: the views point into the frame.
struct ReceivedFetched {
  std::vector<crdt::KeyHash> missing;
  std::vector<crdt::Incoming> records;
  bool whole = false;
};

/// The sender's sums over some parts of a range: equal ones mean equal slots.
struct Audit {
  crdt::AuditRange range;
  std::uint64_t key = 0;  ///< The sums hash with it.
  bool again = false;     ///< These parts differed in the receiver's last audit.
  crdt::Parts parts;
  std::vector<crdt::Fingerprint> sums;  ///< One for each of `parts`; how many slots each has is not sent.
};

/// The sender's registers in parts whose sums differed twice, as registers without values.
struct Versions {
  crdt::AuditRange range;
  crdt::Parts parts;
  bool answer = false;  ///< The sender wants to know what the receiver holds there.
  std::vector<crdt::Outgoing> records;
};

/// The same as it arrives.
struct ReceivedVersions {
  crdt::AuditRange range;
  crdt::Parts parts;
  bool answer = false;
  std::vector<crdt::Incoming> records;
};

/// How the load under a lease ended.
struct LoadResult {
  enum class Kind : std::uint8_t {
    none,      ///< No loader ran.
    value,     ///< The loader returned a value, which may or may not have been stored.
    nothing,   ///< The source has no value.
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

/// A message about the lease on loading a key, between a node and an owner of the key in the same region. Peers before
/// `protocol_version_of_rounds` send no ticket, and are sent no ticket, lease number or result.
struct Claim {
  enum class Kind : std::uint8_t {
    ask,      ///< The sender wants the value or the lease.
    holds,    ///< The sender holds a lease whose grantor is lost.
    ends,     ///< The sender ends its lease or stops waiting. Carries the value that it serves, if any.
    granted,  ///< The receiver holds the lease.
    queued,   ///< Another node holds the lease, and the receiver waits.
    value,    ///< Offers a stored value. A large value is left out and can be fetched.
    result,   ///< Answers claims with the result of a load, which must not be stored.
  };
  crdt::KeyHash hash{};
  Kind kind = Kind::ask;
  crdt::Version above = {};  ///< In `ask`: the sender can only use a later version.
  bool or_same = false;      ///< In `ask`: the sender can use the version `above` as well.
  bool is_held = false;      ///< In `ask`: a lost owner said that another node holds the lease.
  bool is_passed_on =
      false;  ///< In `value`: another node has just loaded the value. The sender need not hold it.
  std::vector<crdt::Outgoing> records = {};  ///< At most one record, with a value that is not large.
  /// In `ask`: the sender's newest claim. In `granted`: the claim that is answered. In `value`: the newest claim that
  /// precedes every lease which the sender has running or will grant.
  Ticket ticket = 0;
  /// In `result` and `value`: claims up to this one may return the result or the value without storing it. In `ask`: the
  /// `ticket` of a `value` that the sender refused, with which those claims join the running round.
  Ticket round_ticket = 0;
  std::uint64_t lease = 0;  ///< In `granted` and `ends`: the owner's number for the lease.
  /// In `ends` and `result`: how the load ended. In `granted`: Kind::withheld if a load of the key has just ended.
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
