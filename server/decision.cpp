#include "server/decision.hpp"

#include <utility>

#include "server/commands/numbers.hpp"
#include "server/commands/table.hpp"
#include "server/session.hpp"

namespace geolru::server {
namespace {

/// Reservations let a command succeed at its second try, unless plain writes of its key keep arriving.
constexpr unsigned conflicts_max = 100;

void check_outcome(Decided::Outcome outcome) {
  if (outcome == Decided::Outcome::unreachable)
    throw CommandError{"TRYAGAIN the node that decides on this key is unreachable; nothing was changed"};
  if (outcome == Decided::Outcome::unknown)
    throw CommandError{
        "TRYAGAIN the node that decides on this key did not answer; the command may have taken effect"};
}

}  // namespace

void Decision::Pending::close(Node& node) {
  if (!std::exchange(is_open, false)) return;
  for (const ClientId id : node.open_decisions.close(proposal.key))
    if (Session* const session = node.find_session(id)) session->resume();
}

bool Decision::confirms_at_once(const Proposal& proposal) const {
  return proposal.is_last && node_.settings.cache.confirm_writes;
}

void Decision::propose(Proposal proposal) {
  auto pending = std::make_shared<Pending>(Pending{std::move(proposal)});
  const std::string& key = pending->proposal.key;
  const Draft& draft = pending->proposal.drafts.at(key);
  std::pair<EntryChange, AtomicOptions> swap = node_.keyspace.swap_for(key, draft);
  swap.second.confirm = confirms_at_once(pending->proposal);
  if (reservation_ && reservation_->key == key)
    swap.first.turn = std::exchange(reservation_, std::nullopt)->turn;
  // Only a swap can carry an entry that this node has fetched and evicted again.
  bool& is_increment = pending->proposal.is_increment;
  is_increment = is_increment && swap.first.turn == 0 &&
                 (!draft.seen() || node_.cache.presence(key) == KeyPresence::held);
  if (is_increment) swap.second.has_fetched = !draft.seen();
  if (is_increment) {
    waits_.start<Decided>(
        [&](auto done) { node_.cache.increment_async(key, draft.added(), std::move(done), swap.second); },
        [&node = node_, pending](Decided decided) {
          pending->close(node);
          pending->answer = {.outcome = decided.outcome, .token = decided.token};
          pending->sum = std::move(decided.value);
        },
        [&node = node_, pending](const Decided&) { pending->close(node); });
  } else {
    waits_.start<Swapped>(
        [&](auto done) {
          node_.cache.swap_async(key, draft.seen(), swap.first, std::move(done), swap.second);
        },
        [&node = node_, pending](Swapped swapped) {
          pending->close(node);
          pending->answer = std::move(swapped);
        },
        [&node = node_, pending](const Swapped& swapped) {
          pending->close(node);
          if (swapped.outcome != Decided::Outcome::written) return;
          // RENAME has taken its source, so the destination must be written although the client has left.
          Client departed;
          pending->proposal.drafts.erase(pending->proposal.key);
          node.keyspace.commit(departed, pending->proposal.drafts);
        });
  }
  if (waits_.is_waiting()) {
    node_.open_decisions.open(key);
    pending->is_open = true;
  }
  proposal_ = std::move(pending);
}

bool Decision::conclude(Buffer& out) {
  const std::shared_ptr<Pending> pending = std::move(proposal_);
  auto& [proposal, answer, sum, is_open] = *pending;
  check_outcome(answer.outcome);
  const bool is_declined = answer.outcome == Decided::Outcome::declined;
  const std::optional<std::int64_t> number = sum ? to_integer(sum->view()) : std::nullopt;
  if (is_declined && proposal.is_increment) throw CommandError{number ? sum_overflows : not_an_integer};
  if (is_declined) {
    if (answer.turn != 0) reservation_ = {proposal.key, answer.turn};
    if (++conflicts_ == conflicts_max)
      throw CommandError{"TRYAGAIN the key changes too often; nothing was changed"};
    fetches_.correct(proposal.key, std::move(answer.entry));
    return false;
  }
  if (answer.token != WriteToken{})
    node_.keyspace.note_write(client_, answer.token, proposal.key, confirms_at_once(proposal));
  proposal.drafts.erase(proposal.key);
  node_.keyspace.commit(client_, proposal.drafts);
  number ? Reply{out, client_.protocol}.integer(*number) : out.append(proposal.reply);
  return true;
}

void Decision::end_request() {
  conflicts_ = 0;
  if (!reservation_) return;
  const Reservation unused = *std::exchange(reservation_, std::nullopt);
  node_.cache.swap_async(unused.key, fetches_.entry(unused.key), {.turn = unused.turn}, {},
                         node_.keyspace.atomic_options());
}

}  // namespace geolru::server
