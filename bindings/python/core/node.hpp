// bindings/python/core/node.hpp – the types of `geolru._core` that hold a cache. Needs the GIL.
#pragma once

#include "bindings/python/core/interpreter.hpp"

#include <memory>
#include <utility>

#include <geolru/cache.hpp>

#include "bindings/python/core/box.hpp"
#include "bindings/python/core/call.hpp"

namespace geolru::python {

/// The content of a `_core.Node`: an open cache whose values are bytes.
class Node {
 public:
  /// Opens the cache. On a member, the binding turns off the library's `confirm_writes` and waits for
  /// confirmations itself, so that it can release the GIL and `aset` need not block. A follower keeps the
  /// option, because it sends each write to a member, and the same request also confirms the write.
  explicit Node(Options options)
      : follows_{options.follow},
        confirms_writes_{
            std::exchange(options.confirm_writes, follows_ && options.confirm_writes.value_or(true))
                .value_or(follows_) &&
            !(options.listen.empty() && options.seeds.empty())},
        cache_{without_gil([&] { return std::make_unique<Cache>(std::move(options)); })} {}
  /// Shares a member or a worker of a TestCluster. A member's confirmations wait at most for its worker's network
  /// thread, which never needs the GIL.
  Node(std::shared_ptr<Cache> shared, bool follows, bool confirms_writes)
      : follows_{follows}, confirms_writes_{confirms_writes}, cache_{std::move(shared)} {}
  ~Node() {
    without_gil([this] { cache_.reset(); });
  }
  Node(Node&&) = delete;

  [[nodiscard]] Cache& cache() { return *cache_; }
  [[nodiscard]] bool confirms_writes() const { return confirms_writes_; }
  /// Returns the token of a write to Python, after applying `Options::confirm_writes`.
  [[nodiscard]] Ref confirmed(WriteToken token);

  [[nodiscard]] bool follows() const { return follows_; }
  /// Returns true if this node is a follower that lacks `key`, so a read would block to ask a member.
  [[nodiscard]] bool must_ask(std::string_view key) const {
    return follows_ && cache_->presence(key) != KeyPresence::held;
  }
  /// Calls `body`, which writes about `bytes` bytes and returns a token. Returns `confirmed(token)`.
  template <typename Body>
  [[nodiscard]] Ref write(std::size_t bytes, Body body) {
    return confirmed(follows_ ? without_gil(body) : run_write(bytes, body));
  }
  [[nodiscard]] Ref set(std::string_view key, std::string_view value, SetOptions options) {
    return write(value.size(), [&] { return cache_->set(key, value, std::move(options)); });
  }

  /// Called when a reopened cache has replaced this node, which then only finishes the calls under way.
  void retire() { is_retired_ = true; }
  [[nodiscard]] bool is_retired() const { return is_retired_; }

 private:
  const bool follows_;
  const bool confirms_writes_;
  bool is_retired_ = false;
  std::shared_ptr<Cache> cache_;
};

template <>
inline constexpr bool survives_fork<Options> = true;

/// Returns a log function that posts `log(level, text)` to a `_core.Mailbox`. While the mailbox is full, it counts
/// the lost lines.
[[nodiscard]] decltype(Options::log) log_into(PyObject* mailbox, PyObject* log);

/// Adds `_core.Options` and `_core.Clock`.
void define_options(PyObject* module);
/// Adds `_core.Node`.
void define_node(PyObject* module);
/// Adds `_core.Pending` and `_core.Entry`.
void define_atomic(PyObject* module);
/// Adds `_core.Watch`.
void define_watch(PyObject* module);
/// Adds `_core.Witness`, and the functions that reuse decoded objects.
void define_shelf(PyObject* module);
/// Adds `_core.Reader`, the base class of `geolru.Cache`.
void define_reader(PyObject* module);
/// Adds `_core.TestCluster`.
void define_test_cluster(PyObject* module);
/// Adds `_core.has_attributes`.
void define_attributes(PyObject* module);

/// The methods of `_core.Node` that take a Python function.
[[nodiscard]] Methods callback_methods();

/// The methods of `_core.Node` in atomic.cpp.
[[nodiscard]] Methods atomic_methods();

/// The methods of `_core.Node` that describe the cache and its cluster. They return dicts.
[[nodiscard]] Methods report_methods();

}  // namespace geolru::python
