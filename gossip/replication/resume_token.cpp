// gossip/replication/resume_token.cpp – see mark.hpp. All numbers are little-endian.
#include "gossip/replication/resume_token.hpp"

#include "crdt/limits.hpp"

namespace geolru::gossip {
namespace {

using crdt::Visited;
using Last = Visited::Last;

constexpr std::size_t incarnation_at = 0, next_at = 8, last_at = 16, heads_at = 17;
/// No ring comes to have more events than these can tell.
constexpr std::size_t head_bytes = 7;
static_assert(heads_at + crdt::limits::shards_max * head_bytes <= crdt::limits::resume_token_bytes_max);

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
  ResumeToken resume_token;
  append(resume_token, static_cast<std::uint64_t>(incarnation), next_at - incarnation_at);
  append(resume_token, static_cast<std::uint64_t>(visited.next), last_at - next_at);
  append(resume_token, static_cast<std::uint64_t>(visited.last), heads_at - last_at);
  for (const std::uint64_t head : visited.heads) append(resume_token, head, head_bytes);
  return resume_token;
}

Visited read_resume_token(const ResumeToken& resume_token, Origin incarnation) {
  if (resume_token.size() <= heads_at || (resume_token.size() - heads_at) % head_bytes != 0) return {};
  const std::uint64_t last = number_at(resume_token, last_at, heads_at - last_at);
  if (number_at(resume_token, incarnation_at, next_at - incarnation_at) !=
      static_cast<std::uint64_t>(incarnation))
    return {};
  if (last > static_cast<std::uint64_t>(Last::changes)) return {};
  Visited visited;
  visited.last = Last{static_cast<std::uint8_t>(last)};
  visited.next = crdt::KeyHash{number_at(resume_token, next_at, last_at - next_at)};
  for (std::size_t at = heads_at; at < resume_token.size(); at += head_bytes)
    visited.heads.push_back(number_at(resume_token, at, head_bytes));
  return visited;
}

}  // namespace geolru::gossip
