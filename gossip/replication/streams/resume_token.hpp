// gossip/replication/streams/resume_token.hpp – encodes how far a catch-up has scanned the sender's store. After a
// reconnect, the receiver sends the token back, so the sender can resume without having kept any state.
// A token holds the sender's origin, the position in the shard being scanned, and, for each shard reached so
// far, the head of its change ring at the time when the scan entered the shard.
#pragma once

#include "crdt/shard/scan.hpp"
#include "gossip/wire/message.hpp"

namespace geolru::gossip {

[[nodiscard]] ResumeToken make_resume_token(Origin incarnation, const crdt::Visited& visited);

/// Returns an empty position if another run of this node made the token, or if the peer sent a malformed one.
[[nodiscard]] crdt::Visited read_resume_token(const ResumeToken& token, Origin incarnation);

}  // namespace geolru::gossip
