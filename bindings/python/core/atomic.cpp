// bindings/python/core/atomic.cpp – the methods of `_core.Node` for fetches, sliding expiry, confirmations and
// atomic calls. Those that may wait return a `_core.Pending`, for which Python waits as for a `_core.Call`.
#include "bindings/python/core/node.hpp"

#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "bindings/python/core/call.hpp"
#include "bindings/python/core/convert.hpp"
#include "bindings/python/core/mailbox.hpp"

namespace geolru::python {
namespace {

/// The result of any of these calls.
struct CallResult {
  Decided::Outcome outcome = Decided::Outcome::unknown;
  std::optional<Value> value = std::nullopt;
  std::optional<FetchedEntry> entry = std::nullopt;
  std::int64_t number = 0;  ///< The sum of a count, or the turn of a swap.
  WriteToken token = {};    ///< The result of a set or erase.
  std::vector<Checked> fetched = {};
};

/// The meeting point of the library's callback and the Python caller. Thread-safe.
class Pending {
 public:
  void finish(CallResult result) {
    std::unique_lock lock{mutex_};
    result_ = std::move(result);
    finished_.notify_all();
    post_if_due(std::move(lock));
  }
  [[nodiscard]] bool wait(Ms timeout) {
    std::unique_lock lock{mutex_};
    return result_ || (timeout != Ms::zero() &&
                       finished_.wait_for(lock, timeout, [this] { return result_.has_value(); }));
  }
  /// Has `listener(None)` posted once the call has ended.
  void listen(SharedMailbox mailbox, Kept listener) {
    std::unique_lock lock{mutex_};
    mailbox_ = std::move(mailbox);
    listener_ = std::move(listener);
    post_if_due(std::move(lock));
  }
  [[nodiscard]] CallResult result() {
    const std::lock_guard lock{mutex_};
    return result_.value_or(CallResult{});
  }

  std::vector<bool> hits;  ///< Whether each key of a fetch counted as a hit. Only Python's threads use it.

 private:
  void post_if_due(std::unique_lock<std::mutex> lock) {
    if (!result_ || !mailbox_) return;
    const SharedMailbox mailbox = std::move(mailbox_);
    Kept kept = std::move(listener_);
    lock.unlock();
    mailbox->offer([listener = std::move(kept)] { return tuple_of(listener.get(), Ref::none()); });
  }

  std::mutex mutex_;  // Guards the members below.
  std::condition_variable finished_;
  std::optional<CallResult> result_;
  SharedMailbox mailbox_;
  Kept listener_;
};
using SharedPending = std::shared_ptr<Pending>;

/// Calls `start(SharedPending)`, which copies about `bytes` bytes, and returns the `_core.Pending`.
template <typename Start>
Ref begin_pending(std::size_t bytes, Start start) {
  auto pending = std::make_unique<SharedPending>(std::make_shared<Pending>());
  run_write(bytes, [&] { start(*pending); });
  return Box<SharedPending>::wrap(std::move(pending));
}

DecidedCallback finish_decided(SharedPending pending) {
  return
      [to = std::move(pending)](Decided decided) { to->finish({decided.outcome, std::move(decided.value)}); };
}

std::int64_t amount_of(PyObject* object) { return checked(PyLong_AsLongLong(object)); }

/// Reads a `geolru._decisions.CallTerms`.
AtomicOptions atomic_options_of(const Node& node, PyObject* terms) {
  AtomicOptions options{.set = set_options_of(item_of(terms, 0)),
                        .alone_if_unreachable = flag_of(item_of(terms, 2)),
                        .renews = flag_of(item_of(terms, 3)),
                        .renews_fully = flag_of(item_of(terms, 4)),
                        .has_fetched = flag_of(item_of(terms, 5)),
                        .confirm = node.confirms_writes(),
                        .needs_member = flag_of(item_of(terms, 6))};
  options.timeout = optional_duration_of(item_of(terms, 1));
  return options;
}

Ref wrap_entry(std::optional<FetchedEntry> entry) {
  return entry ? Box<FetchedEntry>::wrap(std::make_unique<FetchedEntry>(*std::move(entry))) : Ref::none();
}

Ref entry_data(FetchedEntry& entry, Arguments) {
  return entry.is_hash ? Ref::none() : to_python(entry.value);
}

Ref pending_has_ended(SharedPending& pending, Arguments) { return to_python(pending->wait(Ms::zero())); }

void pending_wait(SharedPending& pending, Arguments) {
  while (!without_gil([&] { return pending->wait(signal_interval); })) check_signals();
}

void pending_listen(SharedPending& pending, Arguments arguments) {
  pending->listen(Box<SharedMailbox>::unwrap(arguments[0]), Kept{arguments[1]});
}

Ref pending_token(SharedPending& pending, Arguments) { return to_python(pending->result().token); }

Ref pending_result(SharedPending& pending, Arguments) {
  CallResult result = pending->result();
  return tuple_of(static_cast<int>(result.outcome), result.value, wrap_entry(std::move(result.entry)),
                  result.number);
}

/// Returns a tuple for each key of a fetch: its value or None, whether it was a hit, and whether it is
/// unreachable.
Ref pending_fetched(SharedPending& pending, Arguments) {
  std::size_t i = 0;
  return list_of(pending->result().fetched, [&](const Checked& each) {
    return tuple_of(each.value, bool{pending->hits[i++]}, each.is_unreachable);
  });
}

/// Begins a fetch. Arguments: the keys, the reach or None, and the timeout of a checked fetch or None.
Ref node_fetch_many(Node& node, Arguments arguments) {
  const std::vector<std::string_view> keys = keys_of(arguments[0]);
  const FetchOptions options{.reach = reach_of(arguments[1])};
  const std::optional<Ms> timeout = optional_duration_of(arguments[2]);
  return begin_pending(0, [&](const SharedPending& pending) {
    const auto finish = [pending](std::vector<Checked> all) { pending->finish({.fetched = std::move(all)}); };
    node.cache().fetch_many_checked_async(keys, timeout, finish, options, &pending->hits);
  });
}

/// Begins a set or erase. Arguments: the key; the value, or None to erase the key; and the entry's options.
/// On a member (a node that is not a follower), the write is stored when this function returns. If
/// `confirm_writes` is set, the Python caller must still wait for other nodes to confirm the write.
Ref node_begin_write(Node& node, Arguments arguments) {
  const std::string_view key = key_of(arguments[0]);
  const bool erases = arguments[1] == Py_None;
  const std::string_view value = erases ? std::string_view{} : bytes_of(arguments[1]);
  SetOptions options = set_options_of(arguments[2]);
  return begin_pending(value.size(), [&](const SharedPending& pending) {
    const auto finish = [pending](WriteToken token) { pending->finish({.token = token}); };
    erases ? node.cache().erase_async(key, finish)
           : node.cache().set_async(key, value, finish, std::move(options));
  });
}

Ref node_confirm(Node& node, Arguments arguments) {
  const WriteToken token = token_of(arguments[0]);
  return begin_pending(0, [&](const SharedPending& pending) {
    node.cache().confirm_async(token, [pending](bool is_everywhere) {
      pending->finish({is_everywhere ? Decided::Outcome::written : Decided::Outcome::declined});
    });
  });
}

Ref node_touch(Node& node, Arguments arguments) {
  const TouchOptions options{.slack = checked(PyFloat_AsDouble(arguments[2])),
                             .renews = flag_of(arguments[3])};
  const std::string_view key = key_of(arguments[0]);
  const Ms ttl = duration_of(arguments[1]);
  return to_python(
      without_gil_if(node.follows(), [&] { return node.cache().touch(key, ttl, options).has_value(); }));
}

Ref node_add(Node& node, Arguments arguments) {
  const std::string_view key = key_of(arguments[0]);
  const std::string_view value = bytes_of(arguments[1]);
  const AtomicOptions options = atomic_options_of(node, arguments[2]);
  return begin_pending(value.size(), [&](const SharedPending& pending) {
    node.cache().add_async(key, value, finish_decided(pending), options);
  });
}

Ref node_increment(Node& node, Arguments arguments) {
  return begin_pending(0, [&](const SharedPending& pending) {
    node.cache().increment_async(key_of(arguments[0]), amount_of(arguments[1]), finish_decided(pending),
                                 atomic_options_of(node, arguments[2]));
  });
}

Ref node_expire(Node& node, Arguments arguments) {
  return begin_pending(0, [&](const SharedPending& pending) {
    node.cache().expire_async(key_of(arguments[0]), duration_of(arguments[1]), finish_decided(pending),
                              atomic_options_of(node, arguments[2]));
  });
}

Ref node_peek(Node& node, Arguments arguments) { return wrap_entry(node.cache().peek(key_of(arguments[0]))); }

/// Begins a compare-and-swap. Arguments: the key; the expected entry, or None; the new value, None to keep
/// the entry, or False to erase it; whether to keep the TTL; the `Swapped::turn` of the previous conflict, or
/// 0; a `geolru._decisions.CallTerms`; and optionally `AtomicOptions::spelling` and `AtomicOptions::added`.
Ref node_swap(Node& node, Arguments arguments) {
  const std::string_view key = key_of(arguments[0]);
  std::optional<FetchedEntry> seen;
  if (arguments[1] != Py_None) seen = Box<FetchedEntry>::unwrap(arguments[1]);
  EntryChange change{.keeps_ttl = flag_of(arguments[3]),
                     .turn = static_cast<std::uint64_t>(amount_of(arguments[4]))};
  if (arguments[2] == Py_False) {
    change.kind = EntryChange::Kind::erase;
  } else if (arguments[2] != Py_None) {
    change.kind = EntryChange::Kind::amend;
    change.value = bytes_of(arguments[2]);
  }
  AtomicOptions options = atomic_options_of(node, arguments[5]);
  if (arguments.or_none(6) != Py_None) {
    options.spelling = static_cast<Spelling>(amount_of(arguments[6]));
    options.added = amount_of(arguments[7]);
  }
  return begin_pending(change.value.size(), [&](const SharedPending& pending) {
    const auto finish = [pending](Swapped swapped) {
      pending->finish(
          {swapped.outcome, std::nullopt, std::move(swapped.entry), static_cast<std::int64_t>(swapped.turn)});
    };
    node.cache().swap_async(key, seen, change, finish, options);
  });
}

Ref node_count(Node& node, Arguments arguments) {
  return begin_pending(0, [&](const SharedPending& pending) {
    const auto finish = [pending](std::optional<std::int64_t> sum, const Decided& decided) {
      pending->finish({.outcome = decided.outcome, .number = sum.value_or(0)});
    };
    node.cache().count_checked_async(key_of(arguments[0]), amount_of(arguments[1]), duration_of(arguments[2]),
                                     finish, atomic_options_of(node, arguments[3]));
  });
}

}  // namespace

Methods atomic_methods() {
  return {entry<node_fetch_many>("fetch_many"),
          entry<node_begin_write>("begin_write"),
          entry<node_confirm>("confirm"),
          entry<node_touch>("touch"),
          entry<node_add>("add"),
          entry<node_increment>("increment"),
          entry<node_expire>("expire"),
          entry<node_peek>("peek"),
          entry<node_swap>("swap"),
          entry<node_count>("count")};
}

void define_atomic(PyObject* module) {
  Box<SharedPending>::define(
      module, "geolru._core.Pending",
      {entry<pending_has_ended>("has_ended"), entry<pending_wait>("wait"), entry<pending_listen>("listen"),
       entry<pending_result>("result"), entry<pending_token>("token"), entry<pending_fetched>("fetched")});
  Box<FetchedEntry>::define(module, "geolru._core.Entry", {entry<entry_data>("data")});
}

}  // namespace geolru::python
