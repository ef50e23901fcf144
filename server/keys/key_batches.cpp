#include "server/keys/key_batches.hpp"

#include <utility>

namespace geolru::server {

void KeyBatches::on_tick(Ms now) {
  for (auto& [key, batch] : batches_) {
    if (!batch.is_sent) continue;
    if (!batch.stalls_at) batch.stalls_at = now + keyspace_.atomic_options().timeout.value_or(Ms{}) / 16;
    if (now < *batch.stalls_at) continue;
    batch.is_stalled = true;
    for (const ClientId client : std::exchange(batch.waiting, {})) resume_(client);
  }
}

bool KeyBatches::holds_back(ClientId client, std::string_view key) {
  const auto found = batches_.find(key);
  if (found == batches_.end() || found->second.is_open()) return false;
  found->second.waiting.push_back(client);
  return true;
}

void KeyBatches::propose(const std::string& key, const Draft& draft, bool confirms, SwappedCallback done) {
  const auto [entry, is_new] = batches_.try_emplace(key);
  Batch& batch = entry->second;
  batch.members.push_back(std::move(done));
  batch.confirms = batch.confirms || confirms;
  if (!is_new) {
    batch.draft.emplace(draft, batch.bytes);
    return;
  }
  try {
    send(entry, draft);
  } catch (const std::exception&) {
    batches_.erase(entry);
    throw;
  }
}

void KeyBatches::send_due() {
  for (const Batches::iterator entry : std::exchange(due_, {})) {
    Batch& batch = entry->second;
    if (batch.is_open() && !batch.waiting.empty()) {
      resume_(batch.waiting.front());
      batch.waiting.pop_front();
      due_.push_back(entry);
      continue;
    }
    if (const std::optional<Draft> draft = std::exchange(batch.draft, std::nullopt)) {
      try {
        send(entry, *draft);
      } catch (const std::exception&) {
        on_answer(entry, {.outcome = Decided::Outcome::unreachable});
      }
      continue;
    }
    keyspace_.end_reservation(entry->first, batch.turn);
    batches_.erase(entry);
  }
}

void KeyBatches::send(Batches::iterator batch, const Draft& draft) {
  const std::string key = batch->first;  // An immediate answer may erase the batch.
  batch->second.is_sent = true;
  auto [change, options] = keyspace_.swap_for(key, draft);
  change.turn = batch->second.turn;
  options.confirm = batch->second.confirms;
  cache_.swap_async(
      key, draft.seen(), change, [this, batch](Swapped answer) { on_answer(batch, std::move(answer)); },
      options);
}

void KeyBatches::on_answer(Batches::iterator batch, Swapped answer) {
  Batch ended = std::exchange(batch->second, {});
  batch->second.waiting = std::move(ended.waiting);
  batch->second.turn = std::exchange(answer.turn, 0);
  if (batch->second.turn != 0 || ended.members.size() + batch->second.waiting.size() > 1) {
    due_.push_back(batch);
  } else {
    batches_.erase(batch);
  }
  for (const SwappedCallback& done : ended.members) done(answer);
}

}  // namespace geolru::server
