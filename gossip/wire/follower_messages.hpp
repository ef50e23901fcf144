// gossip/wire/follower_messages.hpp – the messages between a follower and the member that serves it, as plain
// values. A follower caches only what it reads, and has that member execute its other calls. A follower's
// link also carries Hello, Members and Goodbye.
#pragma once

#include <chrono>

#include "crdt/stamps.hpp"
#include "gossip/wire/decide_messages.hpp"

namespace geolru::gossip {

/// Says which kind of request a follower makes. Also holds the request's arguments that have no field in
/// crdt::Operation or CallTerms.
struct Errand {
  enum class Kind : std::uint8_t {
    decide,  ///< The member passes an atomic call to the node that executes the key's atomic calls.
    set,     ///< The member writes the operation's value.
    erase,   ///< The member erases `hashes` in order. A hash may also stand for a tag or a clear.
    look,    ///< The member reads the one key in `hashes` from its memory.
    fetch,   ///< Like `look`, but on a miss the member asks other nodes for the key.
    /// The follower asks for the key's value, but rejects the entry in Operation::seen. If the region has no
    /// other value, the follower asks for permission to run its loader.
    load,
    load_alone,  ///< The follower asks to run its loader at once, even if another caller is loading the key.
    reload,      ///< Like `load_alone`, but the member also discards the results of the key's running loads.
    /// Ends or cancels the load with the call id `number`. Operation::action says what the member stores.
    loaded,
    wait,    ///< The member waits for a write, as Errand::wait describes.
    attach,  ///< The follower asks to be served. The member does not answer this kind or those below.
    /// The follower has applied all invalidations up to the FollowerUpdate::epoch in `number`. This request
    /// also serves as the follower's heartbeat.
    noticed,
    read,   ///< Reports that callers have read the keys in `hashes` from the follower's memory.
    leave,  ///< The follower is detaching, and asks the member for a goodbye.
  } kind = Kind::decide;
  std::vector<crdt::KeyHash> hashes = {};
  /// For `look` and `fetch`, the key's KeyKind. For `loaded`, a call id. For `noticed`, an epoch.
  std::uint64_t number = 0;
  /// For `fetch`, the FetchRequest::Purpose. For `loaded`, the LoadResult::Kind.
  std::uint8_t detail = 0;
  /// For a load, the time that the follower's loaders have recently taken, if any has been timed.
  std::optional<std::chrono::microseconds> load_time = std::nullopt;
  /// For `loaded`, the time up to which the loader's source had every commit, if that is known.
  std::optional<crdt::WallMs> source = std::nullopt;
  Wait wait = {};
};

struct FollowerCall {
  CallId id{};
  crdt::Operation operation = {};
  CallTerms terms = {};  ///< For a `load`, the timeout limits the wait for another caller's loader.
  Errand errand = {};
  /// For a write: the deadline, as the latest stamp that the member may give the write. For a load: the
  /// loaded value must get a version later than this time. For `attach`: the member serves the follower only
  /// after the member's clock has passed this time.
  crdt::Hlc time = {};
};

/// A member's message to a follower. It may carry invalidations (`notices`), the answer to one call, or both.
/// The follower applies the invalidations first.
struct FollowerUpdate {
  crdt::Hlc now = {};  ///< The member's hybrid time when it sent the update.
  /// Every live member of the sender's region has received the sender's writes up to this stamp. The follower
  /// can therefore stop tracking its own writes up to this stamp, which the sender executed.
  crdt::Hlc released = {};
  /// For each writing node, the stamp up to which the member has all of that node's writes. Lists only the
  /// stamps that have risen since the member last sent them.
  crdt::Stamps watermarks = {};
  /// Invalidations: the follower drops its copies of these keys. Each element describes the write that
  /// changed the key. An element with a zero stamp describes no write, and only identifies the key.
  std::vector<crdt::Meta> notices = {};
  /// The sequence number of this batch of `notices`, which the follower acknowledges with
  /// Errand::Kind::noticed. Zero means that no acknowledgement is needed.
  std::uint64_t epoch = 0;
  bool drops_all = false;
  bool wants_reads = false;

  CallId id{};  ///< The call that the remaining fields answer, or zero if the update has no answer.
  Outcome outcome = Outcome::kept;
  bool is_confirming = false;  ///< A second answer follows once the region has applied the write.
  bool was_alone = false;
  bool is_taken = false;  ///< `record` holds the value that the call erased, not the key's present value.
  /// True if the member will send an invalidation when the key changes, so the follower may cache `record`.
  bool has_row = false;
  crdt::Stamp write = {};
  /// The key's version and value. The stamp is zero if the member returns a value that it has not stored.
  std::optional<crdt::Incoming> record = std::nullopt;

  /// The member's wall time when it sent the update. Zero before protocol 9.
  crdt::WallMs wall = {};
  /// True if the member reaches none of its neighbours, so that only it has the writes up to `released`.
  bool is_cut_off = false;
};

/// One part of the writes that a follower repeats on a new link, since protocol 9. The member answers with a
/// FollowerUpdate. Its `notices` are the records that the member has made of the writes, and its `write` is
/// a stamp of the member that follows all of them in the member's stream.
template <typename Record>
struct BasicRepetition {
  CallId id{};
  /// The latest stamp that the member may give an erase. Writes that keep their time have no deadline.
  crdt::Hlc deadline = {};
  /// A write that a member has answered is the record that this member made. Any other write has the
  /// follower's origin and the call's deadline as its stamp, and is backdated to the time of the call. A write
  /// that was never sent has no deadline, and is not backdated. A set may lack its value.
  std::vector<Record> records = {};
  /// The member that was sent the unanswered sets with a deadline and a value, and may have executed them.
  crdt::Origin sent_to = crdt::Origin::none;
};
using Repetition = BasicRepetition<crdt::Outgoing>;
using ReceivedRepetition = BasicRepetition<crdt::Incoming>;  ///< Keys and values point into the frame.

}  // namespace geolru::gossip
