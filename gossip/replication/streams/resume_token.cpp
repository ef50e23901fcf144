#include "gossip/replication/streams/resume_token.hpp"

namespace geolru::gossip {
namespace {

using crdt::Visited;
using Last = Visited::Last;

constexpr std::size_t origin_at = 0, next_at = 8, last_at = 16, heads_at = 17;
/// Size of an encoded ring head. No change ring ever reaches 2^56 events.
constexpr std::size_t head_bytes = 7;
static_assert(heads_at + limits::shards_max * head_bytes <= limits::resume_token_bytes_max);

void append(ResumeToken& to, std::uint64_t number, std::size_t bytes) {
  for (std::size_t i = 0; i < bytes; ++i) to.push_back(static_cast<std::byte>(number >> 8 * i));
}

std::uint64_t number_at(const ResumeToken& from, std::size_t place, std::size_t bytes) {
  std::uint64_t number = 0;
  for (std::size_t i = 0; i < bytes; ++i) number |= std::to_integer<std::uint64_t>(from[place + i]) << 8 * i;
  return number;
}

}  // namespace

ResumeToken make_resume_token(Origin incarnation, const Visited& visited) {
  if (visited.heads.empty()) return {};
  ResumeToken token;
  append(token, static_cast<std::uint64_t>(incarnation), next_at - origin_at);
  append(token, static_cast<std::uint64_t>(visited.next), last_at - next_at);
  append(token, static_cast<std::uint64_t>(visited.last), heads_at - last_at);
  for (const std::uint64_t head : visited.heads) append(token, head, head_bytes);
  return token;
}

Visited read_resume_token(const ResumeToken& token, Origin incarnation) {
  if (token.size() <= heads_at || (token.size() - heads_at) % head_bytes != 0) return {};
  const std::uint64_t last = number_at(token, last_at, heads_at - last_at);
  const Origin sender{number_at(token, origin_at, next_at - origin_at)};
  if (sender != incarnation || last > static_cast<std::uint64_t>(Last::changes)) return {};
  const crdt::KeyHash next{number_at(token, next_at, last_at - next_at)};
  Visited visited{.last = static_cast<Last>(last), .next = next};
  for (std::size_t at = heads_at; at < token.size(); at += head_bytes)
    visited.heads.push_back(number_at(token, at, head_bytes));
  return visited;
}

}  // namespace geolru::gossip
