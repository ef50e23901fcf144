// server/handler/client_handler_runs.cpp – runs one command or step: gathers and holds its keys, executes it on drafts,
// and commits those. Each of these may have to wait, and the request is then served again.
#include <algorithm>
#include <ranges>

#include "server/base/databases.hpp"
#include "server/handler/client_handler.hpp"

namespace geolru::server {
namespace {

bool changes_value(const DraftsByKey& drafts) {
  return std::ranges::any_of(drafts | std::views::values,
                             [](const Draft& draft) { return draft.change() > Draft::Change::lifetime; });
}

}  // namespace

bool ClientHandler::run_when_gathered(const Command& command, const Request& request, Buffer& out) {
  const Arguments keys = node_.workspace.keys;
  const Pipeline rest = pipeline_behind(request.size);
  const auto is_locked = [&](std::string_view key) { return holds_back(key); };
  for (const std::size_t size_before = out.size(); !waits_.is_waiting(); out.truncate(size_before)) {
    if (decision_.is_proposed() && decision_.conclude(out)) return true;
    if (commit_.has_begun()) {
      if (!write_last_keys(out)) return false;
      if (commit_.conclude(out)) return true;
      fetches_.on_waiting();
    }
    if (node_.locks.has_writers() && !holds_.is_active() && std::ranges::any_of(keys, is_locked))
      return false;
    Drafts drafts{holds_, node_.keyspace.rules(), &client.seen};
    Call call{node_.services,        *this, client, command, request.arguments, keys, drafts, out,
              {out, client.protocol}};
    const bool rewrites = command.need_of(request.arguments) == Need::rewrite;
    if (rewrites && keys.size() > 1 && !holds_.is_active()) want_holds(keys);
    if (!gather(call, rest)) return false;
    const Holds::Progress progress = holds_.is_active() ? acquire_holds() : Holds::Progress::acquired;
    if (progress > Holds::Progress::suspended) return false;
    const bool may_batch = may_join_batch(call);
    if (may_batch && node_.batches.holds_back(client.id, keys[0])) {
      fetches_.on_waiting();
      is_held_ = true;
      return false;
    }
    if (!(may_batch ? run_in_batch(call) : execute(call))) continue;
    if (progress == Holds::Progress::suspended && changes_value(drafts.all())) continue;
    reads_ = drafts.reads();
    if (sets_aside_expired(drafts.all())) continue;
    const std::size_t request_end = step_ != nullptr ? steps_.answered_bytes() : request.size;
    for (auto& [each, draft] : drafts.all()) {
      if (draft.change() != Draft::Change::erased || !is_saved_later(each, request_end)) continue;
      rewrites ? draft.erase(true) : draft.hide();  // An atomic erase cannot be put off.
    }
    // A script may have used keys that it has not named. It then runs again, once those are fetched and held.
    if (!drafts.unfetched().empty()) fetches_.gather_also(drafts.unfetched());
    const bool has_several = rewrites && (drafts.all().size() > 1 || holds_.is_active());
    if ((has_several && holds_.want_further(drafts.all())) || !drafts.unfetched().empty()) continue;
    if (!holds_.is_active() && node_.locks.has_writers() &&
        std::ranges::any_of(drafts.all() | std::views::keys, is_locked)) {
      out.truncate(size_before);
      return false;
    }
    commit(call, rest, size_before);
    if (!is_committing()) return true;
  }
  return false;
}

bool ClientHandler::gather(Call& call, const Pipeline& rest) {
  if (call.command.has(Command::reads_strings) && can_read_strings()) {
    call.strings = fetches_.read_strings(call.keys, rest);
    return call.strings.has_value();
  }
  Need need = call.command.need_of(call.arguments);
  if (step_ != nullptr && step_->overwrites_first && !fetches_.is_mid_read())
    need = std::min(need, Need::presence);
  if (!holds_.is_active()) return fetches_.gather(call.keys, need, rest);
  const auto needs_fetch = [&](std::string_view key) { return holds_.needs_fetch(key); };
  return fetches_.gather(std::vector{std::from_range, call.keys | std::views::filter(needs_fetch)}, need,
                         rest);
}

void ClientHandler::want_holds(Arguments keys) {
  if (step_ == nullptr) {
    for (const std::string_view key : keys) holds_.want(key, KeyUse::read);
    return;
  }
  for (const auto& [key, named] : std::views::zip(keys, step_->group->keys()))
    holds_.want(key, named.second.use);
}

Holds::Progress ClientHandler::acquire_holds() {
  decision_.end_reservation();
  const Holds::Progress progress = holds_.acquire(step_ != nullptr && step_->group);
  if (progress != Holds::Progress::acquired) fetches_.on_waiting();
  is_held_ = progress == Holds::Progress::awaits_clients;
  if (progress == Holds::Progress::must_split) {
    steps_.split(holds_.keys_per_part());
    holds_.release();
    node_.locks.release(client.id);
    fetches_.on_served(0, true);
    yield();
  }
  return progress;
}

bool ClientHandler::execute(Call& call) {
  if (step_ != nullptr) return steps_.run(call, executing_.view());
  call.command.handler(call);
  return true;
}

/// Writes the drafts of a run, whose reply begins at `reply_begin`, or starts to do so.
void ClientHandler::commit(Call& call, const Pipeline& rest, std::size_t reply_begin) {
  DraftsByKey& drafts = call.drafts.all();
  Keyspace::check_keys(drafts);
  const std::string_view reply = call.out.view().substr(reply_begin);
  const bool rewrites = call.command.need_of(call.arguments) == Need::rewrite && !drafts.empty();
  if (rewrites && (drafts.size() > 1 || holds_.is_active())) {
    Commit::Keys last;
    if (step_ != nullptr && step_->group && steps_.answered_bytes() == executing_.size() &&
        node_.settings.cache.confirm_writes) {
      for (const std::string& name : step_->group->erased_last()) last.emplace(stored_key(name));
    }
    commit_.begin(std::move(drafts), std::string{reply}, std::move(last));
  } else if (rewrites || is_lone_del(call, rest, reply)) {
    decision_.propose({.key = drafts.begin()->first,
                       .draft = std::move(drafts.begin()->second),
                       .reply = std::string{reply},
                       .is_last = rest.queued.empty() && rest.input.empty(),
                       .is_batched = may_join_batch(call),
                       .is_del = !rewrites});
  } else {
    for (const auto& [key, draft] : drafts) {
      node_.keyspace.commit(client, key, draft);
      client.seen.note(key, draft);
    }
  }
}

/// A DEL that ends a transaction may release a lock, so it waits until the step's other writes are confirmed.
bool ClientHandler::write_last_keys(Buffer& out) {
  if (!commit_.awaits_last()) return true;
  if (!replies_.confirm_all(out)) return false;
  commit_.write_last();
  return !commit_.is_under_way();
}

/// Returns true for a DEL whose count the key's decider supplies, so that only one of two concurrent DELs gets 1. In a
/// pipeline, a round trip for each key would cost too much. Without confirmations, a DEL waits for no other server.
bool ClientHandler::is_lone_del(const Call& call, const Pipeline& rest, std::string_view reply) const {
  return is_erase(call.command) && call.keys.size() == 1 && reply == ":1\r\n" && rest.input.empty() &&
         !is_executing_transaction() && !node_.cache.is_alone() && node_.settings.cache.confirm_writes &&
         !node_.is_loading();
}

/// Returns true if the key is a session that the running transaction may create again after the request that
/// ends at `request_end` of its remaining bytes.
bool ClientHandler::is_saved_later(std::string_view key, std::size_t request_end) const {
  const auto last_write = last_writes_.find(std::hash<std::string_view>{}(client_key(key)));
  return last_write != last_writes_.end() && last_write->second > position() + request_end &&
         node_.keyspace.is_session(key);
}

/// Returns true if the command has erased an expired key or given it a new expiry. The command must then run
/// again, and find that key absent.
bool ClientHandler::sets_aside_expired(const DraftsByKey& drafts) {
  bool has_any = false;
  for (const auto& [key, draft] : drafts) {
    if (!draft.is_pretended() || draft.keeps_expiry()) continue;
    client.seen.set_aside(key);
    has_any = true;
  }
  return has_any;
}

/// Returns true if the command must wait for another client's writes of the key, and then run again.
bool ClientHandler::holds_back(std::string_view key) {
  if (node_.locks.allows(client.id, key, KeyLocks::Access::plain)) return false;
  node_.locks.enqueue(client.id, key, KeyLocks::Access::plain);
  fetches_.on_waiting();
  is_held_ = true;
  return true;
}

}  // namespace geolru::server
