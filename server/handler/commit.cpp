#include "server/handler/commit.hpp"

#include <algorithm>
#include <utility>

#include "server/handler/decision.hpp"

namespace geolru::server {

void Commit::begin(DraftsByKey drafts, std::string reply, Keys last) {
  pending_ = std::make_unique<Pending>(std::move(drafts), std::move(reply), std::move(last));
  write_all(false);
}

void Commit::write_last() { write_all(true); }

void Commit::write_all(bool are_last) {
  Pending& pending = *pending_;
  const auto is_due = [&](const DraftsByKey::value_type& each) {
    return each.second.change() != Draft::Change::none && pending.last.contains(each.first) == are_last;
  };
  ++pending.unanswered;  // This pass counts as a write, so that early answers cannot end the commit.
  auto left = std::ranges::count_if(pending.drafts, is_due);
  for (const auto& each : pending.drafts) {
    if (is_due(each)) write(each.first, each.second, --left != 0);
  }
  if (are_last) pending.last.clear();
  if (pending.last.empty()) holds_.release();
  if (pending.unanswered > 1) {
    for (const auto& [key, draft] : pending.drafts) node_.locks.own(client_.id, key);
    node_.locks.begin_writing(client_.id);
  }
  end_one();
}

/// Returns true for a DEL that waits for no decider, and also erases what has arrived meanwhile. A DEL that depends on the
/// value, as in the release of a lock, erases only that value. A logout and the invalidation of a row always win.
bool Commit::erases_anyway(std::string_view key, const Draft& draft) const {
  if (draft.change() != Draft::Change::erased || draft.is_save()) return false;
  return node_.keyspace.is_session(key) ||
         (!draft.is_renamed() && (!draft.is_read() || node_.keyspace.is_row(key)));
}

void Commit::write(const std::string& key, const Draft& draft, bool is_followed) {
  Keyspace& keyspace = node_.keyspace;
  const Holds::Ticket ticket = holds_.take(key);
  ++pending_->unanswered;
  try {
    if (ticket.is_erased || (ticket.turn == 0 && !keyspace.needs_decider(key, draft))) {
      if (!ticket.is_erased) keyspace.commit(client_, key, draft);
      ++pending_->written;
      return end_one();
    }
    auto [change, options] =
        erases_anyway(key, draft) ? keyspace.swap_for_erase() : keyspace.swap_for(key, draft);
    change.turn = ticket.turn;
    if (!change.is_impatient) {
      change.is_unconditional = !draft.is_read() && !keyspace.needs_decider(key, draft);
      // Other keys may be written already, so this one does not fail for want of a decider.
      options.alone_if_unreachable = true;
      options.alone = ticket.is_alone;
    }
    options.is_followed = is_followed;
    const auto begin = [&](auto done) {
      node_.cache.swap_async(key, draft.seen(), change, std::move(done), options);
    };
    waits_.start<Swapped>(begin, [this, &key, &draft, ticket](const Swapped& answer) {
      on_answer(key, draft, ticket.turn, answer);
    });
  } catch (const std::exception&) {
    ++pending_->unknown;
    end_one();
    keyspace.end_reservation(key, ticket.turn);
  }
}

void Commit::on_answer(const std::string& key, const Draft& draft, std::uint64_t turn,
                       const Swapped& answer) {
  Pending& pending = *pending_;
  if (answer.outcome == Decided::Outcome::written) {
    node_.keyspace.note_write(client_, answer.token, key, false, draft.is_large());
    ++pending.written;
  } else if (erases_anyway(key, draft)) {
    node_.keyspace.erase(client_, key);
    node_.keyspace.end_reservation(key, turn);
    ++pending.written;
  } else if (answer.outcome == Decided::Outcome::declined) {
    ++(answer.is_conflict && answer.entry ? pending.refused : pending.overtaken);
    node_.keyspace.end_reservation(key, answer.turn);
  } else {
    ++pending.unknown;
  }
  end_one();
}

void Commit::end_one() {
  if (--pending_->unanswered != 0) return;
  pending_->last.empty() ? node_.locks.release(client_.id) : node_.locks.end_writing(client_.id);
}

bool Commit::conclude(Buffer& out) {
  const std::unique_ptr<Pending> pending = std::move(pending_);
  if (pending->must_run_again()) {
    holds_.release();
    count_conflict(conflicts_);
    return false;
  }
  if (pending->refused + pending->unknown != 0)
    throw CommandError{
        "TRYAGAIN a key could not be held or written in time; other keys may have been written"};
  for (const auto& [key, draft] : pending->drafts) client_.seen.note(key, draft);
  out.append(pending->reply);
  return true;
}

}  // namespace geolru::server
