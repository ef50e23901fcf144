#include "server/keys/tracking.hpp"

#include <algorithm>

#include "server/base/databases.hpp"

namespace geolru::server {
namespace {

/// Approximate memory of a recorded read or a queued change, without its key.
constexpr std::size_t record_bytes = 112;
constexpr std::size_t queue_bytes_max = std::size_t{16} << 20;
constexpr ClientId nobody = 0;

}  // namespace

void Tracking::enable(ClientId client, std::vector<std::string> prefixes) {
  if (!is_active()) subscription_ = cache_.watch({}, [this](const Event& event) { enqueue(event); });
  std::vector<std::string>& known = clients_[client];
  for (std::string& prefix : prefixes) {
    if (std::ranges::find(known, prefix) != known.end()) continue;
    subscribers_[prefix].push_back(client);
    known.push_back(std::move(prefix));
  }
}

void Tracking::disable(ClientId client) {
  // The client's reads stay until their keys change or room is needed, since finding them takes a full pass.
  for (const std::string& prefix : prefixes_of(client)) {
    std::erase(subscribers_[prefix], client);
    if (subscribers_[prefix].empty()) subscribers_.erase(prefix);
  }
  if (clients_.erase(client) == 0 || is_active()) return;
  subscription_ = {};
  invalidate_all();
}

void Tracking::on_read(std::string_view stored_key, ClientId reader) {
  const auto [read, is_new] = reads_.try_emplace({cache_.hash(stored_key), reader}, client_key(stored_key));
  if (!is_new) return;
  read_bytes_ += record_bytes + read->second.size();
  // The next records by hash are a random choice.
  for (auto victim = std::next(read); read_bytes_ > bytes_max_ && !reads_.empty();)
    victim = forget(victim == reads_.end() ? reads_.begin() : victim, nobody);
}

void Tracking::on_write(std::string_view stored_key, const Client& writer) {
  const ClientId skipped = writer.skips_own_writes ? writer.id : nobody;
  invalidate_reads(cache_.hash(stored_key), skipped);
  broadcast(stored_key, skipped);
}

void Tracking::invalidate_all() {
  reads_.clear();
  read_bytes_ = 0;
  for (const auto& [client, prefixes] : clients_) notify_(client, std::nullopt);
}

/// Called on the thread of the watch.
void Tracking::enqueue(const Event& event) {
  using Kind = Event::Kind;
  const bool is_write = event.kind == Kind::set || event.kind == Kind::erased || event.kind == Kind::cleared;
  if (is_write && event.local) return;
  const std::lock_guard lock{queue_mutex_};
  if (queue_.empty()) mailbox_.post([this] { apply_queued(); });
  queue_bytes_ += record_bytes + event.key.size();
  if (queue_bytes_ > queue_bytes_max) {
    queue_.assign(1, {Kind::overrun, 0, std::nullopt});
    queue_bytes_ = 0;
  } else {
    queue_.push_back({event.kind, event.key_hash, event.has_key ? std::optional{event.key} : std::nullopt});
  }
}

void Tracking::apply_queued() {
  std::vector<Change> changes;
  {
    const std::lock_guard lock{queue_mutex_};
    changes.swap(queue_);
    queue_bytes_ = 0;
  }
  bool has_unknown_key = false;
  for (const Change& change : changes) {
    if (change.kind == Event::Kind::cleared || change.kind == Event::Kind::overrun) {
      invalidate_all();
      continue;
    }
    invalidate_reads(change.hash, nobody);
    if (change.stored_key) broadcast(change.stored_key, nobody);
    // An erase lacks its key only if this node held no value, and the loss of the last value was broadcast.
    has_unknown_key = has_unknown_key || (!change.stored_key && change.kind != Event::Kind::erased);
  }
  if (has_unknown_key) broadcast(std::nullopt, nobody);
}

void Tracking::invalidate_reads(std::uint64_t hash, ClientId skipped) {
  for (auto read = reads_.lower_bound({hash, nobody}); read != reads_.end() && read->first.first == hash;)
    read = forget(read, skipped);
}

/// Tells the subscribers of every prefix of the key. An unknown key may have any prefix.
void Tracking::broadcast(std::optional<std::string_view> stored_key, ClientId skipped) {
  const auto key = stored_key ? std::optional{client_key(*stored_key)} : std::nullopt;
  for (const auto& [prefix, clients] : subscribers_) {
    if (key && !key->starts_with(prefix)) continue;
    for (const ClientId client : clients)
      if (client != skipped) notify_(client, key);
  }
}

Tracking::Reads::iterator Tracking::forget(Reads::iterator read, ClientId skipped) {
  const ClientId reader = read->first.second;
  if (reader != skipped && clients_.contains(reader)) notify_(reader, read->second);
  read_bytes_ -= record_bytes + read->second.size();
  return reads_.erase(read);
}

}  // namespace geolru::server
