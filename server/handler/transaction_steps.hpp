// server/handler/transaction_steps.hpp – divides a transaction into atomic steps, and runs a step's commands on
// shared drafts. Use it only on the event loop's thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/commands/table.hpp"
#include "server/handler/key_group.hpp"

namespace geolru::server {

/// Consecutive commands of a transaction that all have the same single key, or that form a KeyGroup.
struct Step {
  void add(const Command& command, Arguments arguments);

  std::string key;                 ///< As the client names it.
  std::optional<KeyGroup> group;   ///< If set, `key` is only the last row that an earlier run has erased.
  std::size_t begin = 0, end = 0;  ///< Positions in the transaction's requests.
  std::size_t count = 0;           ///< The number of commands that were added.
  /// Describes the step as one command, whose arguments are the keys. `Need::rewrite` asks for a decider.
  Command whole{.keys = one_key};
  bool is_plain_set = false;  ///< The step is a small SET with EXPIREs, which a batch of sets can take.
  bool fits_overlap = true;   ///< Overlap can run it.
  bool is_unconditional =
      true;  ///< The step only increments and expires, and its result tells all its replies.
  bool overwrites_first =
      false;  ///< The step begins with a plain SET or DEL, so the old value cannot matter.
  bool ends_with_erase = false, has_erase = false;
  bool follows_erase = false;  ///< The step is the rest of one whose erase of a row was committed by itself.
  std::size_t reads = 0;
  std::size_t values = 0;  ///< The number of replies that may be a whole value.
  std::size_t floats = 0;  ///< The number of replies that are floats, which may have thousands of digits.
  bool reads_expiry = false;
};

/// The steps of one transaction that have several commands. Any other command is a step by itself.
///
/// A run ends a step early in three cases, and the remaining commands then form the next step:
///   - A script is aborted, and so becomes a step of its own.
///   - A row of `database_keys` is erased and written again. The rule for rows needs that erase.
///   - The replies exceed a quarter of `max_buffer_bytes`, apart from the largest.
class TransactionSteps {
 public:
  TransactionSteps(const Node& node, const Client& client) : node_{&node}, client_{&client} {}

  /// Called for each queued command, with its place in the transaction's requests. `follows_write` says that an earlier
  /// command has written the key of this one.
  void add(const Command& command, const Request& request, std::size_t begin, std::size_t end,
           bool follows_write);
  void clear() { *this = {*node_, *client_}; }

  /// Returns the step that begins at `position`, or null. `requests` are those from there on. Positions must not decrease.
  /// A request that `has_begun` to hold or write its keys joins no new group.
  [[nodiscard]] const Step* advance_to(std::size_t position, std::string_view requests, bool has_begun);
  /// Returns where the first step after `position` begins that a batch of sets cannot take.
  [[nodiscard]] std::size_t end_of_plain_sets(std::size_t position);

  // The following concern the step that `advance_to` has returned. `requests` begin with its commands.

  /// Runs the commands. A command that fails does not undo the others. Returns false if the step has changed,
  /// and must run again on new drafts.
  [[nodiscard]] bool run(Call& whole, std::string_view requests);
  /// Answers every command with `error`, because the step could not be committed.
  void fail(const std::string& error, std::string_view requests, Reply reply);
  /// Dissolves the step, which has a group. The rest of the transaction forms groups of at most `keys_max` keys.
  void split(std::size_t keys_max);
  /// Returns the size of the commands that the last `run` or `fail` has answered.
  [[nodiscard]] std::size_t answered_bytes() const { return answered_bytes_; }

  struct Answered {
    const Command* command;
    std::string error;  ///< Empty unless the command has failed.
  };
  /// Removes the answered commands from the step, and returns them.
  [[nodiscard]] std::vector<Answered> finish();

 private:
  [[nodiscard]] const Command* parse_next(std::string_view requests, Request& request) const;
  [[nodiscard]] bool run_command(Call& call);
  void restart();
  [[nodiscard]] bool may_hold() const;
  void find_group(std::size_t position, std::string_view requests);
  [[nodiscard]] bool must_stop_before(const Command& command, Arguments arguments, Call& whole,
                                      Arguments keys);
  [[nodiscard]] Step& current() { return group_ ? *group_ : steps_[current_]; }
  [[nodiscard]] const Step& current() const { return group_ ? *group_ : steps_[current_]; }

  const Node* node_;
  const Client* client_;
  // Groups are found only when the transaction runs, and only if it may have one, so that plain SETs pay nothing.
  bool may_need_holds_ = false;
  unsigned flags_ = 0;  // Of all commands.
  std::optional<Step> group_;
  std::size_t group_keys_max_ = held_keys_max;
  std::size_t examined_ = 0;  // No further group begins before this position.
  std::vector<Step> steps_;   // Only the last one may have a single command.
  std::size_t current_ = 0, first_unbatched_ = 0;
  std::vector<Answered> answered_;
  std::size_t answered_bytes_ = 0;
  std::size_t commands_max_ = std::string::npos;  // A script limits the run to this many commands.
  std::optional<std::string> stops_at_erase_;     // The row whose erase has ended the run.
};

}  // namespace geolru::server
