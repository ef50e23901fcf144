// gossip/replication/resume_token.hpp – how a node writes down how far its walk has got, for the receiver to keep and give back. Pure
// functions.
// The sender's life and, of each shard up to the last that the walk has entered, the head of its change ring then; and how
// far it has got in the last. So the sender remembers nothing of the peer.
#pragma once

#include "crdt/store/scan.hpp"
#include "gossip/wire/message.hpp"

namespace geolru::gossip {

[[nodiscard]] ResumeToken make_resume_token(Origin incarnation, const crdt::Visited& visited);

/// Empty if the mark is of another life, of no shard, or makes no sense: a peer may have made it up.
[[nodiscard]] crdt::Visited read_resume_token(const ResumeToken& resume_token, Origin incarnation);

}  // namespace geolru::gossip
