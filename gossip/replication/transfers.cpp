// gossip/replication/transfers.cpp – large values: their registers come in streams and fetches, marked; the values are asked for in
// pieces, of whoever holds exactly that version. Serialised.
//
//   a: records, one of them marked     b: stores a stub, and notes that a holds the value
//   b: asks for a piece                a: the piece, from what it holds at that moment
//   …                                  b: gives the stub its value
//
// Pieces that came are kept when their link is lost, and whoever holds the value goes on from there.
#include <algorithm>
#include <tuple>
#include <utility>

#include "gossip/core/timing.hpp"
#include "gossip/replication/transfers.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

namespace {

/// Pieces are given while no more than this waits for the network, so that what is written goes out soon.
constexpr std::size_t given_ahead_bytes = 2 * limits::chunk_bytes_max;

}  // namespace

void Transfers::await_value(Now now, Link& link, const crdt::Incoming& record, const Awaited& awaited) {
  const crdt::KeyHash hash = record.meta.hash;
  const crdt::Version version = record.meta.version();
  const bool is_awaited =
      awaited.is_missed ? store_.wanted(hash, now.wall) == version : store_.awaits(hash, version, now.wall);
  if (!is_awaited || !store_.may_fit(0, record.large_bytes)) return;
  if (version.as_of <= replica_.unsafe_for(link)) return;
  const auto found = transfers_.find(hash);
  if (found == transfers_.end() && transfers_.size() >= limits::transfers_waiting_max) return;
  if (found != transfers_.end() && found->second.version != version) drop(found);
  const auto [it, is_new] = transfers_.try_emplace(hash);
  Transfer& transfer = it->second;
  if (is_new) {
    transfer.version = version;
    transfer.value_bytes = record.large_bytes;
    transfer.moved_at = now.steady;
  }
  transfer.is_relayed = transfer.is_relayed || awaited.is_relayed;
  std::erase(transfer.without, link.id);
  if (transfer.is_running()) return;
  // The first that told of it is asked, unless a neighbour can be: then the value crosses no boundary again.
  const Link* const before = links_.find(transfer.told_by);
  if (before != nullptr && (before->is_near() || !link.is_near())) return;
  transfer.told_by = link.id;
  wait_for_turn(queues_[link].waiting, it);
  start(now, link);
}

Transfers::Turn Transfers::note_miss(crdt::KeyHash hash) {
  const auto it = transfers_.find(hash);
  if (it == transfers_.end()) return Turn::none;
  const bool was_missed = std::exchange(it->second.is_missed, true);
  if (it->second.is_running()) return Turn::now;
  Link* const link = links_.find(it->second.told_by);
  if (link == nullptr) return Turn::none;
  if (!was_missed) wait_for_turn(queues_[*link].waiting, it);
  return Turn::later;
}

/// A transfer that a reader waits for goes first. So does one of which pieces came, as these would have to make room for
/// another. Entries of transfers that are over, begun, or wait elsewhere by now are left in the queue until their turn.
void Transfers::wait_for_turn(std::deque<crdt::KeyHash>& queue, Map::iterator it) {
  if (queue.size() >= 2 * limits::transfers_waiting_max)
    std::erase_if(queue, [&](crdt::KeyHash one) { return !transfers_.contains(one); });
  if (queue.size() >= 2 * limits::transfers_waiting_max) return drop(it);
  if (it->second.has_begun() || it->second.is_missed) {
    queue.push_front(it->first);
  } else {
    queue.push_back(it->first);
  }
}

/// It takes too long, or a newer write has taken its stub's place.
bool Transfers::is_over(Now now, Map::iterator it) const {
  return now.steady - it->second.moved_at >= timing::lost_transfer_max ||
         store_.wanted(it->first, now.wall) != it->second.version;
}

/// Begins the next that waits for this peer, or for anybody, if the peer has no other under way.
void Transfers::start(Now now, Link& link) {
  if (!link.is_established() || link.progress.is_quarantined()) return;
  start_lost(now, link, true);
  while (!queues_[link].running && !queues_[link].waiting.empty()) {
    const auto it = transfers_.find(queues_[link].waiting.front());
    if (it != transfers_.end() && it->second.told_by == link.id && !it->second.is_running()) {
      if (is_over(now, it)) {
        drop(it);
      } else if (!begin(now, link, it)) {
        return;
      }
    }
    queues_[link].waiting.pop_front();
  }
  start_lost(now, link, false);
}

/// Of the transfers that wait for anybody: first those of which pieces came (`begun`), which stand at the front.
void Transfers::start_lost(Now now, Link& link, bool begun) {
  for (std::size_t i = 0; !queues_[link].running && i < lost_.size();) {
    const auto it = transfers_.find(lost_[i]);
    const bool is_lost = it != transfers_.end() && !it->second.is_running() && it->second.told_by == LinkId{};
    if (begun && is_lost && !it->second.has_begun()) return;
    if (is_lost && is_over(now, it)) {
      drop(it);
    } else if (is_lost) {
      if (it->second.lacks(link.id) || it->second.version.as_of <= replica_.unsafe_for(link)) {
        ++i;
        continue;
      }
      if (!begin(now, link, it)) return;
    }
    lost_.erase(lost_.begin() + static_cast<std::ptrdiff_t>(i));
  }
}

/// False if too many are under way.
bool Transfers::begin(Now now, Link& link, Map::iterator it) {
  Transfer& transfer = it->second;
  if (!transfer.has_begun() && !has_room_for(transfer.value_bytes)) {
    lacks_room_ = true;
    return false;
  }
  transfer.source = link.id;
  transfer.asked = transfer.content.size();
  queues_[link].running = it->first;
  queues_[link].has_first = false;
  request_chunks(now, link, it);
  return true;
}

/// Of transfers that lost their source the pieces go, the oldest first, if that makes room.
bool Transfers::has_room_for(std::size_t value_bytes) {
  const std::size_t most = store_.options().capacity_bytes / limits::transfers_share;
  std::size_t count = 0;
  std::size_t bytes = 0;
  for (const auto& [hash, transfer] : transfers_) {
    if (!transfer.is_running() && !transfer.has_begun()) continue;
    ++count;
    bytes += transfer.value_bytes;
  }
  const auto has_room = [&] {
    return count == 0 || (count < limits::transfers_max && bytes + value_bytes <= most);
  };
  for (auto next = lost_.begin(); !has_room() && next != lost_.end(); ++next) {
    const auto lost = transfers_.find(*next);
    if (lost == transfers_.end() || lost->second.is_running() || !lost->second.has_begun()) continue;
    --count;
    bytes -= lost->second.value_bytes;
    lost->second.start_over();
  }
  return has_room();
}

/// How long a key is comes with the first piece; until then no other is asked for.
void Transfers::request_chunks(Now now, Link& link, Map::iterator it) {
  Transfer& transfer = it->second;
  const KeyVersion wanted{it->first, transfer.version};
  while (queues_[link].requested.size() < queues_[link].window.chunks() &&
         outbox_.can_send(link, Priority::control)) {
    const bool begins = transfer.asked == transfer.content.size() && !queues_[link].has_first;
    if (!begins && (!queues_[link].has_first || transfer.asked >= transfer.content_bytes())) return;
    if (begins && !queues_[link].requested.empty()) return;
    outbox_.send(link, ChunkRequest{wanted, static_cast<std::uint32_t>(transfer.asked), begins});
    queues_[link].requested.push_back({wanted, transfer.asked, now.steady});
    transfer.asked += limits::chunk_bytes_max;
  }
}

std::optional<Transfers::Ended> Transfers::on_chunk(Now now, Link& link, const ReceivedChunk& chunk) {
  // A piece that nobody asked this peer for is ignored.
  const auto asked = std::ranges::find_if(queues_[link].requested, [&](const RequestedChunk& one) {
    return one.wanted == chunk.wanted && one.offset == chunk.offset;
  });
  if (asked == queues_[link].requested.end()) return std::nullopt;
  queues_[link].window.note(now.steady - asked->at);
  queues_[link].requested.erase(asked);
  ++stats_.chunks_in;
  const auto it = transfers_.find(chunk.wanted.hash);
  const bool is_for_it = it != transfers_.end() && it->second.source == link.id &&
                         it->second.version == chunk.wanted.version &&
                         it->second.content.size() == chunk.offset;
  if (is_for_it) {
    if (const auto ended = take_next(now, link, it, chunk)) return ended;
  }
  resume(now, link);
  return std::nullopt;
}

/// The piece that is next. The transfer, if it ends with it.
std::optional<Transfers::Ended> Transfers::take_next(Now now, Link& link, Map::iterator it,
                                                     const ReceivedChunk& chunk) {
  Transfer& transfer = it->second;
  if (store_.wanted(it->first, now.wall) != transfer.version) {
    drop(it);  // a newer write has taken its stub's place
  } else if (chunk.bytes.empty() || chunk.value_bytes != transfer.value_bytes) {
    give_up_source(link, it);
  } else if (take(link, transfer, chunk)) {
    transfer.moved_at = now.steady;
    if (transfer.content.size() == transfer.content_bytes()) return end(now, link, it);
  }
  return std::nullopt;
}

/// False if it is of another content than those before.
bool Transfers::take(Link& link, Transfer& transfer, const ReceivedChunk& chunk) {
  const bool begins = !std::exchange(queues_[link].has_first, true);
  if (begins && !transfer.has_begun()) {
    transfer.content_hash = std::max<std::uint64_t>(chunk.content_hash, 1);
    transfer.key_bytes = chunk.key_bytes;
    transfer.content.reserve(transfer.content_bytes());
  }
  const bool is_same = transfer.key_bytes == chunk.key_bytes &&
                       (!begins || transfer.content_hash == std::max<std::uint64_t>(chunk.content_hash, 1));
  if (!is_same) {
    // Two values under one version, as a cloned node makes them: pieces of both would be neither.
    transfer.start_over();
    queues_[link].has_first = false;
    return false;
  }
  transfer.content.append(chunk.bytes);
  return true;
}

void Transfers::resume(Now now, Link& link) {
  if (queues_[link].running) request_chunks(now, link, transfers_.find(*queues_[link].running));
  if (std::exchange(has_left_room_, false)) {
    share_room(now, link.id);
  } else {
    start(now, link);
  }
}

/// Room that was waited for is given to the links in turn, to those after `last` first.
void Transfers::share_room(Now now, LinkId last) {
  lacks_room_ = false;
  for (const bool is_after : {true, false}) {
    for (Link& link : links_) {
      if (lacks_room_) return;
      if ((link.id > last) == is_after) start(now, link);
    }
  }
}

/// Its source gives it no longer. Others may have waited for its room.
void Transfers::leave_source(Transfer& transfer) {
  if (!transfer.is_running()) return;
  if (Link* source = links_.find(transfer.source)) queues_[*source].running.reset();
  transfer.source = LinkId{};
  has_left_room_ = lacks_room_;
}

std::optional<Transfers::Ended> Transfers::end(Now now, Link& link, Map::iterator it) {
  const crdt::KeyHash hash = it->first;
  Transfer& transfer = it->second;
  const std::string_view content = transfer.content;
  crdt::Incoming record{.has_value = true,
                        .key = content.substr(0, transfer.key_bytes),
                        .value = content.substr(transfer.key_bytes)};
  record.meta.hash = store_.hash(record.key);
  record.meta.as_of = transfer.version.as_of;
  record.meta.stamp = {transfer.version.as_of, transfer.version.origin};
  const bool is_whole = record.meta.hash == hash && crdt::hash_content(content) == transfer.content_hash;
  if (!is_whole) {
    transfer.start_over();
    give_up_source(link, it);
    return std::nullopt;
  }
  const bool is_revived =
      replica_.revive(now, link, record, {.is_missed = transfer.is_missed, .relays = transfer.is_relayed});
  if (is_revived) ++stats_.large_values_in;
  const Ended ended{.hash = hash, .is_here = is_revived, .is_relayed = transfer.is_relayed};
  drop(it);
  return ended;
}

/// It does not hold it, or gives something else.
void Transfers::give_up_source(const Link& link, Map::iterator it) {
  it->second.without.push_back(link.id);
  lose_source(it);
}

/// It goes on with whoever else holds it.
void Transfers::lose_source(Map::iterator it) {
  leave_source(it->second);
  it->second.told_by = LinkId{};
  wait_for_turn(lost_, it);
}

void Transfers::drop(Map::iterator it) {
  leave_source(it->second);
  over_(it->first);
  transfers_.erase(it);
}

/// A link that is gone gives nothing more.
void Transfers::forget(const Link& gone) {
  for (auto it = transfers_.begin(); it != transfers_.end();) {
    const auto next = std::next(it);
    std::erase(it->second.without, gone.id);
    if (it->second.source == gone.id || it->second.told_by == gone.id) lose_source(it);
    it = next;
  }
}

void Transfers::on_tick(Now now) {
  if (transfers_.empty()) return;
  for (Link& link : links_) {
    const bool is_mute = !queues_[link].requested.empty() &&
                         now.steady - queues_[link].requested.front().at >= timing::chunk_wait;
    if (is_mute) {
      queues_[link].requested.clear();
      if (queues_[link].running) give_up_source(link, transfers_.find(*queues_[link].running));
    }
    resume(now, link);
  }
}

// -- The other side ------------------------------------------------------------------------------------------

void Transfers::on_chunk_request(Now now, Link& link, const ChunkRequest& ask) {
  link.activity.on_chunks_expected(now.steady);
  // No peer that keeps to the protocol asks for more at a time.
  if (queues_[link].to_answer.size() >= limits::chunks_requested_max) return;
  queues_[link].to_answer.push_back(ask);
  send_chunks(now, link);
}

void Transfers::send_chunks(Now now, Link& link) {
  // Beside a catch-up, which fills the window, pieces take their share of it.
  const bool is_scanning = link.streams.out() == Link::Out::scanning;
  while (!queues_[link].to_answer.empty() && (is_scanning || link.window.unsent() < given_ahead_bytes) &&
         outbox_.can_send(link, Priority::data)) {
    const ChunkRequest ask = queues_[link].to_answer.front();
    queues_[link].to_answer.erase(queues_[link].to_answer.begin());
    outbox_.send(link, chunk_of(now, ask));
    ++stats_.chunks_out;
  }
}

Chunk Transfers::chunk_of(Now now, const ChunkRequest& ask) {
  Chunk chunk{.wanted = ask.wanted, .offset = ask.offset};
  auto held = replica_.show(ask.wanted.hash);
  const bool is_it = held && held->meta.version() == ask.wanted.version && store_.serves(*held, now.wall);
  if (!is_it || !crdt::is_large(*held->block) || ask.offset >= held->block->content().size()) return chunk;
  if (ask.begins) chunk.content_hash = content_hash_of(ask.wanted, *held->block);
  chunk.block = std::move(held->block);
  return chunk;
}

/// The last few are remembered: several peers ask for one value.
std::uint64_t Transfers::content_hash_of(const KeyVersion& wanted, const crdt::Block& block) {
  const auto known = std::ranges::find(content_hashes_, wanted, &ContentHash::wanted);
  if (known != content_hashes_.end()) return known->hash;
  const std::uint64_t hash = crdt::hash_content(block.content());
  if (content_hashes_.size() >= limits::content_hashes_max) content_hashes_.pop_front();
  content_hashes_.push_back({wanted, hash});
  return hash;
}

}  // namespace geolru::gossip
