// gossip/wire/follower_messages.hpp – the messages between a follower and its member, as plain values. They
// exist since protocol 8. Such a link also carries Hello, Members and Goodbye.
#pragma once

#include <chrono>

#include "crdt/stamps.hpp"
#include "gossip/wire/decide_messages.hpp"

namespace geolru::gossip {

/// What a follower asks of its member, beside the operation and the terms of the call.
struct Errand {
  enum class Kind : std::uint8_t {
    decide,      ///< The member takes the operation to its decider.
    set,         ///< The member writes the operation's value.
    erase,       ///< The member erases `hashes` in order. A hash may also stand for a tag or a clear.
    look,        ///< The member reads the one key in `hashes` from its memory.
    fetch,       ///< The member also asks other nodes for that key.
    load,        ///< The follower wants a value other than Operation::seen, or else the grant to load one.
    load_alone,  ///< The follower wants a grant at once, whoever else loads the key.
    reload,      ///< Like `load_alone`, but the key's running loads are not stored.
    loaded,      ///< Ends or withdraws the load `number`. The operation's action says what to store.
    wait,        ///< The member runs `wait`.
    attach,      ///< The member is to start serving the follower. This and the kinds below get no answer.
    noticed,  ///< The follower has applied all notices up to the epoch `number`. This is also its heartbeat.
    read,     ///< The follower's callers have hit the keys in `hashes`.
    leave,    ///< The follower is detaching, and asks the member for a goodbye.
  } kind = Kind::decide;
  std::vector<crdt::KeyHash> hashes = {};
  std::uint64_t number = 0;  ///< A `look` or `fetch` has the key's KeyKind here.
  /// A `fetch` has its FetchRequest::Purpose here, and `loaded` its LoadResult::Kind.
  std::uint8_t detail = 0;
  std::optional<std::chrono::microseconds> load_time = std::nullopt;  ///< See FetchRequest.
  std::optional<crdt::WallMs> source = std::nullopt;                  ///< See CallerStore::finish_load.
  Wait wait = {};
};

struct FollowerCall {
  CallId id{};
  crdt::Operation operation = {};
  CallTerms terms = {};  ///< A `load` waits for another caller's loader until the timeout.
  Errand errand = {};
  /// For a write, the latest allowed stamp. For a load or `attach`, a time that the member's clock must
  /// exceed.
  crdt::Hlc time = {};
};

/// Everything that a member tells a follower. The follower applies the notices before the answer.
struct FollowerUpdate {
  crdt::Hlc now = {};                    ///< The member's hybrid time when it sent the update.
  crdt::Hlc released = {};               ///< All live neighbours of the member have its writes up to here.
  crdt::Stamps watermarks = {};          ///< These watermarks of the member have risen.
  std::vector<crdt::Meta> notices = {};  ///< The follower drops these keys. A zero stamp names only the key.
  std::uint64_t epoch = 0;               ///< Unless it is zero, the follower acknowledges this number.
  bool drops_all = false;
  bool wants_reads = false;

  CallId id{};  ///< The remaining fields answer this call, unless the id is zero.
  Outcome outcome = Outcome::kept;
  bool is_confirming = false;  ///< A second answer follows when the write is confirmed.
  bool was_alone = false;
  bool is_taken = false;  ///< The record has the value that the call erased.
  bool has_row = false;   ///< The member will invalidate the key on a change, so the value may be cached.
  crdt::Stamp write = {};
  std::optional<crdt::Incoming> record = std::nullopt;  ///< A result that is not stored has a zero stamp.
};

}  // namespace geolru::gossip
