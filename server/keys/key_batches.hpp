// server/keys/key_batches.hpp – proposes the changes of many clients to one key as one swap. Use it only on the
// event loop's thread.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "server/keys/keyspace.hpp"

namespace geolru::server {

/// Swaps on one key win one at a time, and each takes a round trip. So while a swap is under way, further commands
/// on its key wait here. They then run in order, each on the draft that the one before has left, and one swap
/// proposes the result. All of them share its outcome: after a conflict they all run again, with the key reserved.
///
/// A batch ends with a command that creates or erases the key, since the rules for sessions treat those specially.
/// Nobody waits behind a swap that has stalled, because a silent decider would then cost two timeouts.
class KeyBatches {
 public:
  /// `resume` must have a client served before the next call of `send_due`, but not during its own call.
  KeyBatches(Cache& cache, const Keyspace& keyspace, std::function<void(ClientId)> resume)
      : cache_{cache}, keyspace_{keyspace}, resume_{std::move(resume)} {}

  [[nodiscard]] bool contains(std::string_view key) const { return batches_.contains(key); }
  /// Returns true if the key's swap has had no answer for long. Commands on the key then swap by themselves.
  [[nodiscard]] bool is_stalled(std::string_view key) const {
    const auto found = batches_.find(key);
    return found != batches_.end() && found->second.is_stalled;
  }
  /// Returns true if the client must wait for the next batch, and is then resumed.
  [[nodiscard]] bool holds_back(ClientId client, std::string_view key);
  /// Returns the changes so far, on which the next command must run, or null.
  [[nodiscard]] const Draft* draft_of(std::string_view key) const {
    const auto found = batches_.find(key);
    return found != batches_.end() && found->second.draft ? &*found->second.draft : nullptr;
  }
  /// Takes the draft of a command that was not held back. `done` may run during the call.
  void propose(const std::string& key, const Draft& draft, bool confirms, SwappedCallback done);

  [[nodiscard]] bool has_due() const { return !due_.empty(); }
  /// Resumes one waiting client of each batch that is forming, or proposes the batch if no other can join it.
  void send_due();
  /// Resumes the clients behind each swap that has had no answer for a sixteenth of its timeout.
  void on_tick(Ms now);

 private:
  struct Batch {
    std::vector<SwappedCallback> members;
    std::list<ClientId> waiting;
    std::optional<Draft> draft;
    std::size_t bytes = 0;  // Of `draft`.
    bool confirms = false, is_sent = false, is_stalled = false;
    std::optional<Ms> stalls_at;
    std::uint64_t turn = 0;  // The reservation after a conflict.

    [[nodiscard]] bool is_open() const {
      return !is_sent && (!draft || (draft->seen() && draft->exists() && !draft->is_large()));
    }
  };
  using Batches = std::map<std::string, Batch, std::less<>>;

  void send(Batches::iterator batch, const Draft& draft);
  void on_answer(Batches::iterator batch, Swapped answer);

  Cache& cache_;
  const Keyspace& keyspace_;
  std::function<void(ClientId)> resume_;
  Batches batches_;
  std::vector<Batches::iterator> due_;  // All batches that are not sent.
};

}  // namespace geolru::server
