// gossip/wire/follower_messages.hpp – the messages between a follower and the member that serves it, as plain
// values. A follower caches only what it reads, and has that member execute its other calls. The messages
// exist since protocol 8. A follower's link also carries Hello, Members and Goodbye.
#pragma once

#include <chrono>

#include "crdt/stamps.hpp"
#include "gossip/wire/decide_messages.hpp"

namespace geolru::gossip {

/// The kind of a follower's request, and the arguments that crdt::Operation and CallTerms have no field for.
struct Errand {
  enum class Kind : std::uint8_t {
    decide,  ///< The member passes the atomic operation to the key's decider.
    set,     ///< The member writes the operation's value.
    erase,   ///< The member erases `hashes` in order. A hash may also stand for a tag or a clear.
    look,    ///< The member reads the one key in `hashes` from its memory.
    fetch,   ///< Like `look`, but on a miss the member asks other nodes for the key.
    /// The follower wants a value other than Operation::seen. If the region has none, the follower wants a
    /// grant, which is the permission to run its loader.
    load,
    load_alone,  ///< The follower wants a grant at once, even if another caller is loading the key.
    reload,      ///< Like `load_alone`, and the results of the key's running loads will not be stored.
    /// Ends or cancels the load with the call id `number`. Operation::action says what the member stores.
    loaded,
    wait,    ///< The member waits for a write, as Errand::wait describes.
    attach,  ///< The follower asks the member to serve it. This kind and the later ones get no answer.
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
  /// For a write, the latest stamp that the member may give it. For a load, a version that the loaded value
  /// must beat. For `attach`, a time that the member's clock must pass before it serves the follower.
  crdt::Hlc time = {};
};

/// A member's message to a follower. It may carry invalidations (`notices`), the answer to one call, or both.
/// The follower applies the invalidations first.
struct FollowerUpdate {
  crdt::Hlc now = {};  ///< The member's hybrid time when it sent the update.
  /// All live neighbours of the member have the member's writes up to this stamp. The follower therefore
  /// stops tracking the writes that it made through the member up to this stamp.
  crdt::Hlc released = {};
  crdt::Stamps watermarks = {};  ///< The member's watermarks that have risen since it last sent them.
  /// Invalidations: the follower drops its copies of these keys. A notice also describes the write that
  /// changed the key, unless its stamp is zero.
  std::vector<crdt::Meta> notices = {};
  /// The number of this batch of notices. The follower acknowledges it with `noticed`, unless it is zero.
  std::uint64_t epoch = 0;
  bool drops_all = false;
  bool wants_reads = false;

  CallId id{};  ///< The call that the remaining fields answer, or zero if the update has no answer.
  Outcome outcome = Outcome::kept;
  bool is_confirming = false;  ///< A second answer follows when the write is confirmed.
  bool was_alone = false;
  bool is_taken = false;  ///< `record` holds the value that the call erased, not the key's present value.
  /// The follower may cache the value in `record`, because the member sends a notice when the key changes.
  bool has_row = false;
  crdt::Stamp write = {};
  /// The key's record. Its stamp is zero if the member has not stored the value, as with some loader results.
  std::optional<crdt::Incoming> record = std::nullopt;
};

}  // namespace geolru::gossip
