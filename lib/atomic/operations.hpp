// lib/atomic/operations.hpp – the atomic calls and confirmations as polled operations (see wakeup.hpp). Each is
// used by one thread at a time.
//
// An operation's `result` may be taken before it has finished, and then says that no answer came.
#pragma once

#include <cstdint>
#include <exception>
#include <optional>
#include <string>
#include <vector>

#include "lib/load/fetch_operation.hpp"

namespace geolru {

/// Asynchronous operations queue for a turn, so that only a limited number run at once. An operation with this
/// base class begins at once instead. Writes have it because a queue could reorder them. Waits have it because
/// they may last long, and need no slot in the engine's table of calls.
struct Unqueued {};

/// Sends one request and waits for its Decision. A cluster member sends the request to the key's decider, the
/// node that executes the key's atomic calls. A follower sends the request to the member that serves the
/// follower. A local cache executes an atomic call itself.
class DecisionRequest {
 public:
  using Result = gossip::Decision;

  DecisionRequest(Core& core, const gossip::CallRequest& request,
                  gossip::ForwardedCall forwarded = gossip::forwarded::Decide{})
      : core_{core}, request_{request}, forwarded_{std::move(forwarded)}, operation_{request.operation} {}

  /// The first call sends the request, and may already see its answer. Calls after the end change nothing.
  [[nodiscard]] Poll poll(Waker& waker) { return until_ = until_ ? advance(waker) : finished; }
  [[nodiscard]] Result result() { return std::move(decision_); }

 private:
  [[nodiscard]] Poll advance(Waker& waker);

  Core& core_;
  gossip::CallRequest request_;
  gossip::ForwardedCall forwarded_;
  gossip::SelfContainedOperation operation_;
  gossip::Decision decision_;
  std::optional<Waits<gossip::CallId, gossip::Decision>::Wait> wait_;
  gossip::SteadyMs deadline_{};
  Poll until_ = no_deadline;  // The result of the last poll.
};

/// A follower's asynchronous set or erase.
class FollowerWrite : public DecisionRequest, public Unqueued {
 public:
  using DecisionRequest::DecisionRequest;
};

/// Computes a key's new value from the present one, and swaps it in. Repeats that after each conflict.
class ModifyOperation {
 public:
  struct Result {
    gossip::Decision decision;
    std::exception_ptr error = nullptr;
  };

  /// `request` has the key and the options of the write. If `change` is empty, the call erases the key and
  /// returns its value, as `Cache::take` does.
  ModifyOperation(Core& core, const gossip::CallRequest& request, ValueChange change,
                  const AtomicOptions& options);

  [[nodiscard]] Poll poll(Waker& waker);
  [[nodiscard]] Result result() { return {asking_ ? asking_->result() : std::move(last_), error_}; }

 private:
  void attempt();

  Core& core_;
  const std::string key_;
  gossip::CallRequest request_;  // Its `copy` is the entry from which the next value is computed.
  ValueChange change_;
  std::function<bool(std::string_view)> can_read_;
  std::optional<DecisionRequest> asking_;
  gossip::Decision last_;
  std::exception_ptr error_;
};

/// Adds to this region's cell of a counter, and reads the cells of the other regions meanwhile.
class CountOperation {
 public:
  struct Result {
    std::optional<std::int64_t> sum;
    crdt::Outcome outcome = crdt::Outcome::unreachable;  ///< `declined` means that the sum overflowed.
    crdt::Stamp stamp = {};                              ///< The stamp of the write to this region's cell.
  };

  /// Throws std::invalid_argument for a bad window or bad options, and std::length_error for a long name.
  CountOperation(Core& core, std::string_view name, std::int64_t amount, crdt::Ms window,
                 const AtomicOptions& options);

  [[nodiscard]] Poll poll(Waker& waker);
  [[nodiscard]] Result result() const { return result_; }

 private:
  void read_others(Waker& waker);
  void add_up();

  Core& core_;
  std::optional<DecisionRequest> own_;
  bool has_own_ = false;
  std::vector<std::string> other_keys_;
  std::vector<std::optional<Value>> other_values_;
  std::optional<FetchOperation> fetching_;
  bool has_begun_ = false;
  Result result_;
};

/// Waits until a write has reached the nodes that gossip::Wait::goal selects: all live nodes of this region,
/// a given number of nodes and regions, or this node.
class WriteWait : public Unqueued {
 public:
  using Result = bool;

  WriteWait(Core& core, const gossip::Wait& wait) : core_{core}, wanted_{wait} {}

  [[nodiscard]] Poll poll(Waker& waker);
  [[nodiscard]] Result result() const { return is_everywhere_; }

 private:
  Core& core_;
  const gossip::Wait wanted_;
  gossip::CallId id_{};
  bool is_everywhere_ = false;
  std::optional<Waits<gossip::CallId, gossip::Confirmed>::Wait> wait_;
  gossip::SteadyMs deadline_{};
};

}  // namespace geolru
