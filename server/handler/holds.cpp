#include "server/handler/holds.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "server/handler/decision.hpp"

namespace geolru::server {
namespace {

/// A command starts over once it has held a key for this long, so that its writes arrive before any hold lapses.
constexpr Ms hold_age_max{500};
constexpr unsigned restarts_max = 16;
/// Deciders that answer too late this often are too slow for holds. With `decide_alone`, the command does without.
constexpr unsigned silences_max = 5;
/// Each busy key costs a round trip, so a step on more keys than this may never get them all. It is split sooner.
constexpr std::size_t narrow_keys_max = 16;
constexpr unsigned restarts_of_wide_max = 4;
/// A script may name other keys in each run, such as random ones. After this many runs, further keys are not held.
constexpr unsigned rounds_of_reads_max = 16, rounds_of_writes_max = 3;

}  // namespace

bool Holds::has_room_for(std::string_view key) const {
  return !node_.cache.is_alone() && keys_.size() < held_keys_max && key.size() <= key_bytes_max;
}

void Holds::want(std::string_view key, KeyUse use) {
  if (has_room_for(key)) keys_.try_emplace(std::string{key}, Hold{use});
}

bool Holds::want_further(const DraftsByKey& drafts) {
  for (auto each = keys_.begin(); each != keys_.end();) {
    const auto key = each++;
    if (key->second.is_named || drafts.contains(key->first)) continue;
    node_.keyspace.end_reservation(key->first, key->second.ticket.turn);
    keys_.erase(key);
  }
  bool has_new = false;
  for (const auto& [key, draft] : drafts) {
    if (!has_room_for(key) ||
        further_rounds_ >= (draft.is_read() ? rounds_of_reads_max : rounds_of_writes_max))
      continue;
    const Hold hold{.use = draft.is_read() ? KeyUse::read : KeyUse::overwritten, .is_named = false};
    has_new = keys_.try_emplace(key, hold).second || has_new;
  }
  further_rounds_ += has_new;
  return has_new;
}

bool Holds::needs_fetch(std::string_view key) const {
  const auto found = keys_.find(key);
  return found == keys_.end() || (found->second.use == KeyUse::read && found->second.state == State::wanted &&
                                  node_.cache.presence(key) == KeyPresence::elsewhere);
}

Holds::Progress Holds::acquire(bool may_split) {
  may_split = may_split && node_.settings.decide_alone;
  while (unanswered_ == 0) {
    const bool is_wide = keys_.size() > narrow_keys_max;
    if (may_split &&
        (restarts_ + 2 >= restarts_max || (is_wide && restarts_ - silences_ >= restarts_of_wide_max)))
      return Progress::must_split;
    if (first(State::failed) != keys_.end()) check_outcome(Decided::Outcome::unreachable);
    if (first(State::silent) == keys_.end()) start_over_if_old();
    if (const auto silent = first(State::silent); silent != keys_.end() && is_alone_) {
      silent->second.state = State::skipped;
      silent->second.ticket.is_alone = true;
    } else if (silent != keys_.end() && silences_ == silences_max && node_.settings.decide_alone) {
      if (may_split) return Progress::must_split;
      give_back(keys_.begin());
      for (Hold& hold : keys_ | std::views::values) hold.state = State::skipped;
    } else if (silent != keys_.end()) {
      count_restart();
      ++silences_;
      give_back(keys_.begin());
      erase_now(true);  // A logout or the invalidation of a row does not wait.
      node_.locks.release(client_.id);
      silent->second.state = State::silent;
      if (silences_ == 1) return Progress::suspended;
      ask(silent);
    } else if (!own_keys()) {
      give_back(keys_.begin());
      return Progress::awaits_clients;
    } else if (const auto busy = first(State::busy); busy != keys_.end()) {
      give_back(std::next(busy));
      ask(busy);
    } else if (first(State::wanted) != keys_.end()) {
      ask_for_wanted();
    } else {
      return Progress::acquired;
    }
  }
  return Progress::awaits_deciders;
}

std::size_t Holds::keys_per_part() const { return silences_ == silences_max ? 1 : keys_.size() / 2; }

bool Holds::is_held(std::string_view key) const {
  const auto found = keys_.find(key);
  return found != keys_.end() && found->second.state == State::held;
}

std::optional<FetchedEntry> Holds::entry(std::string_view key) const {
  const auto found = keys_.find(key);
  const bool is_own =
      found != keys_.end() && (found->second.state == State::held || found->second.ticket.is_erased);
  return is_own ? found->second.entry : fetches_.entry(key);
}

Holds::Ticket Holds::take(std::string_view key) {
  const auto found = keys_.find(key);
  return found != keys_.end() ? std::exchange(found->second.ticket, {}) : Ticket{};
}

void Holds::release() {
  give_back(keys_.begin());
  keys_.clear();
  restarts_ = silences_ = further_rounds_ = 0;
  is_alone_ = false;
}

Holds::Keys::iterator Holds::first(State state) {
  return std::ranges::find(keys_, state, [](const auto& each) { return each.second.state; });
}

void Holds::count_restart() {
  if (++restarts_ == restarts_max)
    throw CommandError{"TRYAGAIN the keys are too busy, or their deciders too slow; nothing was changed"};
}

void Holds::start_over_if_old() {
  const auto is_old = [limit = Clock::now() - hold_age_max](const Hold& hold) {
    return hold.state == State::held && hold.since < limit;
  };
  if (std::ranges::none_of(keys_ | std::views::values, is_old)) return;
  count_restart();
  give_back(keys_.begin());
}

/// Returns false if the client is queued behind another of this server. It then keeps the keys that sort before the one
/// that it awaits, so that a command with many keys does not starve.
bool Holds::own_keys() {
  KeyLocks& locks = node_.locks;
  if (locks.awaits_room(client_.id, keys_.size())) return false;
  const auto names = keys_ | std::views::keys;
  const auto awaited = std::ranges::find_if_not(
      names, [&](const std::string& key) { return locks.allows(client_.id, key, KeyLocks::Access::owning); });
  if (awaited != names.end()) {
    locks.enqueue(client_.id, *awaited, KeyLocks::Access::owning);
    locks.release(client_.id);
  }
  for (const std::string& key : std::ranges::subrange{names.begin(), awaited}) locks.own(client_.id, key);
  return awaited == names.end();
}

void Holds::ask_for_wanted() {
  auto left = std::ranges::count(keys_ | std::views::values, State::wanted, &Hold::state);
  for (auto key = keys_.begin(); left != 0; ++key) {
    if (key->second.state == State::wanted) ask(key, --left != 0);
  }
}

/// A wanted key must be free. A busy one is awaited for as long as its decider answers, and a silent one for seconds.
void Holds::ask(Keys::iterator key, bool is_followed) {
  const std::string& name = key->first;
  Hold& hold = key->second;
  const State state = hold.state;
  const EntryChange change{
      .holds = true, .is_impatient = state == State::wanted, .needs_no_value = hold.use != KeyUse::read};
  AtomicOptions options =
      state == State::silent ? node_.keyspace.atomic_options() : node_.keyspace.impatient_options();
  // A decider may be slow instead of silent.
  if (state != State::silent)
    options.timeout = std::min(*options.timeout * std::max(silences_, 1U), hold_age_max);
  options.is_followed = is_followed;
  options.has_fetched = hold.use != KeyUse::read || fetches_.has_result(name);
  hold.since = Clock::now();
  const auto begin = [&](auto done) {
    node_.cache.swap_async(name, fetches_.entry(name), change, std::move(done), options);
    ++unanswered_;
  };
  waits_.start<Swapped>(begin,
                        [this, &hold, state](Swapped answer) { on_answer(hold, state, std::move(answer)); });
}

void Holds::on_answer(Hold& hold, State asked_in, Swapped answer) {
  --unanswered_;
  if (asked_in != State::wanted) hold.since = Clock::now();
  if (answer.is_conflict) {
    hold.ticket = {.turn = answer.turn, .is_alone = answer.turn == 0};
    hold.state = hold.ticket.is_alone ? State::skipped : State::held;
    hold.entry = std::move(answer.entry);
    // The value had to be fetched. Asked for by itself, this key will not let the other holds grow old.
    if (hold.use == KeyUse::read && !is_alone_ && hold.since < Clock::now() - hold_age_max)
      hold.state = State::silent;
    is_alone_ = is_alone_ || hold.ticket.is_alone;
  } else if (answer.outcome == Decided::Outcome::declined) {
    hold.state = State::busy;
  } else if (hold.use != KeyUse::read) {
    hold.state = State::skipped;
  } else {
    hold.state = asked_in == State::silent ? State::failed : State::silent;
  }
}

void Holds::give_back(Keys::iterator from) {
  for (auto& [key, hold] : std::ranges::subrange{from, keys_.end()}) {
    if (hold.state == State::skipped) continue;
    hold.state = State::wanted;
    hold.entry.reset();
    node_.keyspace.end_reservation(key, std::exchange(hold.ticket.turn, 0));
  }
}

void Holds::erase_now(bool only_urgent) {
  for (auto& [key, hold] : keys_) {
    if (hold.use != KeyUse::erased ||
        (only_urgent && !node_.keyspace.is_session(key) && !node_.keyspace.is_row(key)))
      continue;
    if (std::exchange(hold.ticket.is_erased, true)) continue;
    node_.keyspace.end_reservation(key, std::exchange(hold.ticket.turn, 0));
    hold.state = State::skipped;
    hold.entry = fetches_.entry(key);
    node_.keyspace.erase(client_, key);
  }
}

}  // namespace geolru::server
