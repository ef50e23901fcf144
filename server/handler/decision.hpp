// server/handler/decision.hpp – commits a command or a step that has used one key. The key's decider (the node that orders
// its atomic changes) accepts or rejects the commit. Use it only on the event loop's thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include <geolru/atomic.hpp>

#include "server/handler/fetches.hpp"
#include "server/handler/node.hpp"
#include "server/handler/waits.hpp"
#include "server/keys/client.hpp"
#include "server/keys/draft.hpp"

namespace geolru::server {

/// Throws TRYAGAIN if the decider was unreachable, or if the outcome is unknown.
void check_outcome(Decided::Outcome outcome);
/// Increments `conflicts`, and throws TRYAGAIN if the command has had too many.
void count_conflict(unsigned& conflicts);

/// Commits with optimistic concurrency control. The command first runs on this node's entry of the key, which
/// produces a draft (an uncommitted change). If the key still has that entry, the decider applies the draft,
/// and only then does the client get the reply. Otherwise the decider returns the current entry and reserves
/// the key briefly, and the command runs again.
class Decision {
 public:
  Decision(Node& node, Waits& waits, Fetches& fetches, Client& client)
      : node_{node}, waits_{waits}, fetches_{fetches}, client_{client} {}

  struct Proposal {
    std::string key;
    Draft draft;
    std::string reply;
    /// No request follows, so the decider confirms the write itself, which saves a round trip.
    bool is_last = false;
    bool is_batched = false;  ///< Other clients' commands on the key may share the swap; see KeyBatches.
    /// The command is a DEL, whose count the decider supplies. If that cannot answer at once, this node erases the key.
    bool is_del = false;
  };
  /// The answer may come during the call, or else the handler waits for it.
  void propose(Proposal proposal);
  [[nodiscard]] bool is_proposed() const { return pending_ != nullptr; }
  /// Returns whether a decider has yet to answer. The handler must not be destroyed while this is true.
  [[nodiscard]] bool is_under_way() const { return pending_ && !pending_->answer; }

  /// Called once the answer is there. Writes the reply, or returns false if the command must run again.
  /// Throws CommandError if there was no decision.
  [[nodiscard]] bool conclude(Buffer& out);

  /// Keeps the request out of batches, because it has used a second key, or has failed on an uncommitted draft.
  void go_alone() { is_alone_ = true; }
  [[nodiscard]] bool is_alone() const { return is_alone_; }

  /// Gives up the key's reservation, if it is unused.
  void end_reservation();
  void end_request();

 private:
  [[nodiscard]] bool confirms_at_once(const Proposal& proposal) const;
  void on_answer(Swapped answer);

  Node& node_;
  Waits& waits_;
  Fetches& fetches_;
  Client& client_;

  struct Pending {
    Proposal proposal;
    std::optional<Swapped> answer = std::nullopt;
    bool is_shared = false;  ///< KeyLocks counts the proposal.
  };
  struct Reservation {
    std::string key;
    std::uint64_t turn = 0;
  };
  std::unique_ptr<Pending> pending_;
  std::optional<Reservation> reservation_;
  // The state of the current request.
  unsigned conflicts_ = 0;
  bool is_alone_ = false;
};

}  // namespace geolru::server
