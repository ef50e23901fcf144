#include "server/handler/decision.hpp"

#include <utility>

#include "server/base/error.hpp"

namespace geolru::server {
namespace {

/// Maximum number of conflicts per command. After a conflict the decider reserves the key for the retry,
/// which therefore succeeds unless writes that bypass the decider, such as SET, keep arriving.
constexpr unsigned conflicts_max = 100;

}  // namespace

void check_outcome(Decided::Outcome outcome) {
  if (outcome == Decided::Outcome::unreachable)
    throw CommandError{
        "TRYAGAIN the node that decides on this key is unreachable, or the key's value has not arrived or is "
        "from an unconfirmed snapshot; nothing was changed"};
  if (outcome == Decided::Outcome::unknown)
    throw CommandError{
        "TRYAGAIN the node that decides on this key did not answer; the command may have taken effect"};
}

void count_conflict(unsigned& conflicts) {
  if (++conflicts == conflicts_max)
    throw CommandError{"TRYAGAIN the key changes too often; nothing was changed"};
}

bool Decision::confirms_at_once(const Proposal& proposal) const {
  return proposal.is_last && node_.settings.cache.confirm_writes;
}

void Decision::propose(Proposal proposal) {
  pending_ = std::make_unique<Pending>(Pending{std::move(proposal)});
  const Proposal& own = pending_->proposal;
  const bool confirms = confirms_at_once(own);
  const auto begin = [&](auto done) {
    if (own.is_batched) return node_.batches.propose(own.key, own.draft, confirms, std::move(done));
    auto [change, options] =
        own.is_del ? node_.keyspace.swap_for_erase() : node_.keyspace.swap_for(own.key, own.draft);
    options.confirm = confirms;
    if (reservation_ && reservation_->key == own.key)
      change.turn = std::exchange(reservation_, std::nullopt)->turn;
    node_.cache.swap_async(own.key, own.draft.seen(), change, std::move(done), options);
  };
  waits_.start<Swapped>(begin, [this](Swapped swapped) { on_answer(std::move(swapped)); });
  pending_->is_shared = is_under_way();
  if (pending_->is_shared) node_.locks.share(own.key);
}

void Decision::on_answer(Swapped answer) {
  Proposal& proposal = pending_->proposal;
  if (pending_->is_shared) node_.locks.unshare(proposal.key);
  if (answer.token != WriteToken{})
    node_.keyspace.note_write(client_, answer.token, proposal.key, confirms_at_once(proposal),
                              proposal.draft.is_large());
  if (proposal.is_del && answer.outcome == Decided::Outcome::written) {
    proposal.reply = answer.has_erased ? ":1\r\n" : ":0\r\n";
  } else if (proposal.is_del) {
    node_.keyspace.erase(client_, proposal.key);
    answer.outcome = Decided::Outcome::written;
  }
  pending_->answer = std::move(answer);
}

bool Decision::conclude(Buffer& out) {
  const std::unique_ptr<Pending> pending = std::move(pending_);
  const Proposal& proposal = pending->proposal;
  Swapped& answer = pending->answer.value();
  check_outcome(answer.outcome);
  if (answer.outcome == Decided::Outcome::declined) {
    if (answer.turn != 0) reservation_ = {proposal.key, answer.turn};
    count_conflict(conflicts_);
    fetches_.correct(proposal.key, std::move(answer.entry));
    return false;
  }
  client_.seen.note(proposal.key, proposal.draft);
  out.append(proposal.reply);
  return true;
}

void Decision::end_reservation() {
  if (const auto unused = std::exchange(reservation_, std::nullopt))
    node_.keyspace.end_reservation(unused->key, unused->turn);
}

void Decision::end_request() {
  conflicts_ = 0;
  is_alone_ = false;
  pending_.reset();
  end_reservation();
}

}  // namespace geolru::server
