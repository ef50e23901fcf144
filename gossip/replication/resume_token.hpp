// gossip/replication/resume_token.hpp – encodes the position of a catch-up scan, which the receiver returns
// on a new link, so that the sender keeps no state. A token holds the sender's origin, the head of each
// shard's change ring when the scan entered that shard, and the position in the last shard. No token is sent
// while records are held back, since it would cover unsent records, nor with a catch-up's last records.
#pragma once

#include "crdt/store/scan.hpp"
#include "gossip/wire/message.hpp"

namespace geolru::gossip {

[[nodiscard]] ResumeToken make_resume_token(Origin incarnation, const crdt::Visited& visited);

/// Returns an empty position if the token is of another incarnation or malformed (peers can forge it).
[[nodiscard]] crdt::Visited read_resume_token(const ResumeToken& token, Origin incarnation);

}  // namespace geolru::gossip
