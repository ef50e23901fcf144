// server/handler/holds.hpp – holds the keys of one command at their deciders. Use it only on the event loop's thread.
#pragma once

#include <chrono>
#include <map>
#include <string>

#include "server/handler/fetches.hpp"

namespace geolru::server {

/// What a command or a step does with a key. A later use includes the earlier ones.
enum class KeyUse : std::uint8_t { erased, overwritten, read };

/// A hold excludes the region's other atomic commands from a key, and brings the decider's entry. So a command that holds
/// all its keys is atomic (two-phase locking). A hold ends with the key's write, or after one second.
///
/// All keys are asked for at once. If one is busy, those that sort after it are given back, and the command waits for it.
/// A command thus waits only for a key above all that it holds, which rules out deadlock. While a decider is silent, the
/// command holds nothing. It waits for that decider only if it reads the key.
class Holds final : public EntrySource {
 public:
  Holds(Node& node, Waits& waits, Fetches& fetches, Client& client)
      : node_{node}, waits_{waits}, fetches_{fetches}, client_{client} {}
  ~Holds() { release(); }
  Holds(Holds&&) = delete;

  [[nodiscard]] bool is_active() const { return !keys_.empty(); }
  /// The handler must not be destroyed while this is true, or the keys would stay held.
  [[nodiscard]] bool is_asking() const { return unanswered_ != 0; }

  /// Adds a key that the command names. A server without links holds nothing, and no server more than
  /// `held_keys_max` keys.
  void want(std::string_view key, KeyUse use);
  /// Adds the further keys that a run of a script has used, in place of those of its earlier runs. Returns true if any is
  /// new. The script must then run again after `acquire`.
  [[nodiscard]] bool want_further(const DraftsByKey& drafts);

  /// Returns whether the key must be fetched before `acquire`. A hold brings its entry, but a command should hold nothing
  /// while it waits for a value that is known to be elsewhere.
  [[nodiscard]] bool needs_fetch(std::string_view key) const;

  enum class Progress : std::uint8_t {
    acquired,
    /// A decider is silent, and no key is held. The command may run if it changes no value, or else calls again.
    suspended,
    awaits_deciders,
    awaits_clients,  ///< KeyLocks will resume the client.
    must_split,      ///< The keys cannot be held together. The step must become steps of `keys_per_part`.
  };
  /// Must be called until the keys are acquired. Throws TRYAGAIN if that fails. `may_split` is true for a step.
  [[nodiscard]] Progress acquire(bool may_split);
  [[nodiscard]] std::size_t keys_per_part() const;

  // The entry of a held key is its decider's. Any other comes from the fetches.
  [[nodiscard]] bool knows(std::string_view key) override { return is_held(key) || fetches_.knows(key); }
  [[nodiscard]] std::optional<FetchedEntry> entry(std::string_view key) const override;

  /// How to write a key. A swap with this turn ends the hold.
  struct Ticket {
    std::uint64_t turn = 0;  ///< 0: the key is not held.
    bool is_alone = false;   ///< No decider has answered for seconds, so this node decides.
    bool is_erased = false;  ///< The key was erased early, and needs no write.
  };
  [[nodiscard]] Ticket take(std::string_view key);
  /// Gives back the keys that were not taken, and forgets all.
  void release();
  /// Erases the keys that the command only erases. Called when it has failed, because a DEL always erases.
  void erase_anyway() { erase_now(false); }

 private:
  using Clock = std::chrono::steady_clock;
  enum class State : std::uint8_t {
    wanted,
    busy,    // Another command has the key.
    silent,  // The decider has not answered in time.
    held,
    skipped,  // The key is written without a hold.
    failed,
  };
  struct Hold {
    KeyUse use = KeyUse::read;
    bool is_named = true;
    State state = State::wanted;
    Ticket ticket = {};
    std::optional<FetchedEntry> entry = std::nullopt;
    Clock::time_point since = {};
  };
  using Keys = std::map<std::string, Hold, std::less<>>;

  [[nodiscard]] bool is_held(std::string_view key) const;
  [[nodiscard]] bool has_room_for(std::string_view key) const;
  [[nodiscard]] Keys::iterator first(State state);
  void count_restart();
  void start_over_if_old();
  [[nodiscard]] bool own_keys();
  void ask_for_wanted();
  void ask(Keys::iterator key, bool is_followed = false);
  void on_answer(Hold& hold, State asked_in, Swapped answer);
  void give_back(Keys::iterator from);
  void erase_now(bool only_urgent);

  Node& node_;
  Waits& waits_;
  Fetches& fetches_;
  Client& client_;
  Keys keys_;
  unsigned unanswered_ = 0, restarts_ = 0, silences_ = 0, further_rounds_ = 0;
  bool is_alone_ = false;  // One wait for a silent decider has timed out, so the command makes no second.
};

}  // namespace geolru::server
