// server/handler/commit.hpp – writes the keys of a command that has used several. Use it only on the event loop's thread.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "server/handler/holds.hpp"

namespace geolru::server {

/// Sends all writes at once, each as a swap of the entry that the command has seen, and so ends its holds. A set, an erase
/// or an expiry that has come in between counts as later than the write. If that is so for every write, the command runs
/// again. The writes finish even if the client has disconnected.
class Commit {
 public:
  Commit(Node& node, Waits& waits, Holds& holds, Client& client)
      : node_{node}, waits_{waits}, holds_{holds}, client_{client} {}

  using Keys = std::set<std::string, std::less<>>;
  /// The answers may come during the call, or else the handler waits for them. The keys `last` wait for `write_last`.
  void begin(DraftsByKey drafts, std::string reply, Keys last);
  [[nodiscard]] bool has_begun() const { return pending_ != nullptr; }
  /// Returns whether a decider has yet to answer. The handler must not be destroyed while this is true.
  [[nodiscard]] bool is_under_way() const { return pending_ && pending_->unanswered != 0; }

  [[nodiscard]] bool awaits_last() const { return !pending_->last.empty() && !pending_->must_run_again(); }
  void write_last();

  /// Called once all answers are there. Writes the reply, or returns false if the command must run again. Throws TRYAGAIN
  /// if a write has failed.
  [[nodiscard]] bool conclude(Buffer& out);
  void end_request() {
    pending_.reset();
    conflicts_ = 0;
  }

 private:
  struct Pending {
    DraftsByKey drafts;
    std::string reply;
    Keys last;
    std::size_t unanswered = 0, written = 0;
    std::size_t overtaken = 0;  // The writes that a set, an erase or an expiry has followed.
    std::size_t refused = 0;    // Those that have met another atomic command, because their key was not held.
    std::size_t unknown = 0;

    [[nodiscard]] bool must_run_again() const { return written + unknown == 0 && overtaken + refused != 0; }
  };

  void write_all(bool are_last);
  void write(const std::string& key, const Draft& draft, bool is_followed);
  void on_answer(const std::string& key, const Draft& draft, std::uint64_t turn, const Swapped& answer);
  [[nodiscard]] bool erases_anyway(std::string_view key, const Draft& draft) const;
  void end_one();

  Node& node_;
  Waits& waits_;
  Holds& holds_;
  Client& client_;
  std::unique_ptr<Pending> pending_;
  unsigned conflicts_ = 0;  // Of the current request.
};

}  // namespace geolru::server
