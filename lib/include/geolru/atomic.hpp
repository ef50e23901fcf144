// geolru/atomic.hpp – the options and results of `Cache::touch`, of confirmed writes, and of the calls that
// are atomic within a region: `add`, `take`, `increment`, `expire`, `modify`, `swap` and `count`.
#pragma once

#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include <geolru/async.hpp>
#include <geolru/entry.hpp>
#include <geolru/options.hpp>
#include <geolru/spelling.hpp>
#include <geolru/value.hpp>
#include <geolru/write_token.hpp>

namespace geolru {

/// The options of `Cache::touch`.
struct TouchOptions {
  /// If this node has the entry, the call writes nothing when it would add less than this share of the TTL,
  /// so that a busy session is seldom replicated. From 0 to 1.
  double slack = 1.0 / 16;

  /// Without this, a TTL of up to 49 days ends the entry at most 49 days after its value was set. With it, the entry
  /// can always reach half of that time from now. The price is that the call may undo an erase which takes longer than
  /// that half to arrive, as in a long partition. `Options::max_ttl` replaces the 49 days if it is set.
  ///
  /// It can also undo a concurrent change that has a shorter TTL or keeps the expiry, such as a `modify` in
  /// another region, so give all calls the same TTL. Increments and changes of a hash's fields are not undone.
  bool renews = false;
};

/// The options of the atomic calls.
struct AtomicOptions {
  /// The TTL and tags of an entry that the call creates. `modify` also adds the tags to an existing entry.
  /// `set.reach` says which nodes are asked if the key's value must be fetched first.
  SetOptions set = {};

  /// How long the call waits for the key's decider. A fetch of the value, and the wait behind other calls on
  /// a contended key, come on top. Unset: `Options::fetch_timeout`, or 250 ms if that is zero. A new TTL for one of
  /// `Options::session_keys` gets at least 400 ms, in which it goes round a paused decider.
  ///
  /// A value that another node may hold is awaited until that node is suspect, or is a neighbour without a
  /// link. The key then counts as absent, so keep two `Options::copies`. A lost link to a running region is
  /// awaited for 6 s. A member that has forgotten the key's stub waits only for `fetch_timeout`.
  std::optional<std::chrono::milliseconds> timeout = std::nullopt;

  /// If true, this node executes the call itself when the key's decider (the node that executes its atomic
  /// calls) does not answer in time. The call is then atomic on this node only, and may be lost or take
  /// effect twice. After a lost link, the call is repeated, and a decider that has executed it only answers again.
  /// The outcome is still `unreachable` if the key has a value that cannot be fetched.
  ///
  /// Set `timeout` to at least 4 s, or one frozen node can let two callers win. Leave this off for locks on
  /// followers: without a member, `add` would report success and store nothing.
  bool alone_if_unreachable = false;

  /// See `TouchOptions::renews`.
  bool renews = false;

  /// Like `renews`, for callers that must get nearly any TTL that they ask for. The entry can reach 15/16 of
  /// those 49 days from now, and the call may undo an erase that takes longer than the other 1/16 to arrive. A
  /// TTL of up to `Options::max_drift`, which otherwise cannot be lengthened, is lengthened by an ordinary
  /// `set`.
  ///
  /// With either option, a call that changes both the value and the TTL competes as if it had been made up to
  /// 3 s later, so that it wins over a concurrent touch. It may thus undo an erase that is 3 s less late.
  bool renews_fully = false;

  /// This node decides at once, so the call is atomic on this node only.
  bool alone = false;

  /// Set this if the caller has just fetched the key with `FetchOptions::rewrites`. If no node could supply
  /// the value to that fetch, the atomic call does not ask for the value again.
  bool has_fetched = false;

  /// Whether a call that writes waits until every live neighbour has applied the write. Unset:
  /// `Options::confirm_writes`.
  std::optional<bool> confirm = std::nullopt;

  /// For language bindings: a predicate that returns whether the caller can decode a value. If it is set,
  /// `take` and `modify` return `declined` for a value that it rejects, and for a Redis hash
  /// (`SetOptions::is_hash`).
  std::function<bool(std::string_view)> can_read = nullptr;
  /// For pipelines. Set this on an asynchronous call if another atomic call follows at once. The request may
  /// then be delayed so that both share a packet.
  bool is_followed = false;
  /// For language bindings. With `alone_if_unreachable`, a follower's member may still decide alone, but a
  /// follower without a member reports `unreachable` or `unknown` instead of deciding on an absent key.
  bool needs_member = false;
  /// For language bindings. If set, the value is a counter in this spelling, and `modify` or `EntryChange::Kind::amend`
  /// only adds to it, so the change merges with concurrent increments.
  Spelling spelling = Spelling::none;
  std::int64_t added = 0;  ///< With `spelling`: how much of a new counter's value is an increment.
};

/// The result of an atomic call.
struct Decided {
  enum class Outcome : std::uint8_t {
    written,      ///< The call took effect.
    declined,     ///< The key's state ruled the call out, and nothing changed.
    unreachable,  ///< No decider took the call, or the key's value did not arrive. Nothing changed.
    /// The decider did not answer. The call is not repeated, and may have taken effect. It can still take
    /// effect after it has returned in these cases:
    ///   - A follower lost the connection to its member.
    ///   - The caller's cache was closed during the call.
    ///   - The call was waiting behind an earlier `modify` on a connection that was failing.
    ///   - The decider's clock stood still, as in some paused virtual machines.
    unknown,
  };
  Outcome outcome = Outcome::unreachable;
  std::optional<Value> value = std::nullopt;  ///< The value that was written, found or taken.
  WriteToken token = {};                      ///< Names the write, which the decider made.
  /// For `Cache::modify_async`: the exception that ended the call. The outcome is then `declined`.
  std::exception_ptr error = nullptr;

  explicit operator bool() const { return outcome == Outcome::written; }
};

/// What `Cache::swap` does to a key that still has the entry which the caller saw.
struct EntryChange {
  enum class Kind : std::uint8_t {
    keep,    ///< Nothing. The result only tells whether the entry is still current.
    expire,  ///< Gives the entry the TTL of `AtomicOptions::set`, like `Cache::expire`.
    /// Changes the value, like `Cache::modify`. The entry keeps its tags and gains the tags of the call. A
    /// concurrent set or erase wins over the change, with the exceptions of `Cache::touch`. For an absent
    /// key, `amend` is the same as `set`.
    amend,
    set,  ///< Writes a new entry, like `Cache::set`. With `keeps_ttl`, it has the tags of the old one.
    erase,
    increment,  ///< Adds `amount`, like `Cache::increment`.
  };
  Kind kind = Kind::keep;
  std::string_view value = {};  ///< Copied before the call returns.
  /// Unless the kind is `expire`, an existing entry keeps its expiry. Otherwise `AtomicOptions::set` decides.
  bool keeps_ttl = true;
  /// When a swap is repeated after a conflict: the `Swapped::turn` of that conflict.
  std::uint64_t turn = 0;
  /// If set, the entry expires at exactly this time instead of after the TTL of `AtomicOptions::set`.
  std::optional<std::chrono::system_clock::time_point> expires = std::nullopt;
  /// For `set`: the new entry also has the tags of the old one, even without `keeps_ttl`.
  bool keeps_tags = false;
  /// For `amend` and `set` of an absent key: the write is a `Cache::add`, which `Options::session_keys` never
  /// drops. A conflict then has no `Swapped::turn`.
  bool is_add = false;
  /// For `erase` under `Options::session_keys`: the erase is no logout, so the key may be set again at once.
  bool is_save = false;
  std::int64_t amount = 0;
  /// The change applies to whatever entry the key has, so it never conflicts.
  /// If `Cache::expire` or `Cache::increment` would decline, so does the swap, and it sets no `Swapped::turn`.
  bool is_unconditional = false;
  /// For the server's hashes: a hash that names the fields which the change writes or adds to, in the order of `value`.
  /// The content "+" marks an addition. With `SetOptions::is_hash`, an `erase` removes only the fields that it has seen.
  std::string_view edited_fields = {};

  // The remaining members serve the server's commands, and need a member of a cluster.

  /// For `keep`: the result is a conflict with the key's entry, and its `turn` holds the key for up to 1 s. A swap of that
  /// entry with this turn ends the hold. It merges with the changes that other regions have made meanwhile. If a set or an
  /// erase has come in between, it is `declined` without a conflict.
  bool holds = false;
  /// The swap is `declined` if the key is reserved for another call, and `unreachable` if its decider is silent.
  bool is_impatient = false;
  /// The swap is `unreachable` if it would have to fetch the key's value, and its result may lack the entry.
  /// If the decider does not answer such an unconditional erase, this node erases the key, as of the time of
  /// the request.
  bool needs_no_value = false;
};

/// The result of `Cache::swap`.
struct Swapped {
  /// `written` if the entry was still current, also for `EntryChange::Kind::keep`. `declined` is a conflict.
  Decided::Outcome outcome = Decided::Outcome::unreachable;
  std::optional<FetchedEntry> entry = std::nullopt;  ///< The key's entry after the call, if it has one.
  WriteToken token = {};                             ///< Names the write, if there was one.
  /// A ticket for the retry after a conflict; pass it as `EntryChange::turn`. So that no caller starves,
  /// other atomic calls on the key wait until that retry arrives, for up to about 50 ms.
  std::uint64_t turn = 0;
  bool is_conflict =
      false;  ///< The swap is `declined` because the key does not have the entry that the caller saw.
  bool has_erased = false;  ///< The swap has removed an entry.
};

/// Receives true if every live neighbour has applied the write, and false if one was skipped.
using ConfirmCallback = Callback<bool>;
/// Receives the token of `Cache::set_async`, `Cache::erase_async` or `Cache::erase_tag_async`.
using WriteCallback = Callback<WriteToken>;
/// Receives the result of `Cache::touch_async`.
using TouchCallback = Callback<std::optional<std::chrono::milliseconds>>;
/// Receives the result of an asynchronous atomic call.
using DecidedCallback = Callback<Decided>;
/// Receives the result of `Cache::swap_async`.
using SwappedCallback = Callback<Swapped>;
/// Receives the result of `Cache::count_async`.
using CountCallback = Callback<std::optional<std::int64_t>>;
/// Returns the new value of a key from its present one, or nullopt to leave the key alone.
using ValueChange = std::function<std::optional<std::string>(std::optional<std::string_view>)>;

}  // namespace geolru
