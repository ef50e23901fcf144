// gossip/core/timing.hpp – how long the engine waits for what. Values.
#pragma once

#include <cstddef>

#include "gossip/core/backoff.hpp"

namespace geolru::gossip {

namespace timing {

// Links.
inline constexpr Ms round_interval{200};           // between closes
inline constexpr Ms near_heartbeat_idle{600};      // the same inside a region when nothing is written
inline constexpr Ms remote_heartbeat_idle{1'000};  // and to other regions
inline constexpr Ms link_timeout{10'000};          // without a byte: then the link is given up
inline constexpr Ms unread_max{30'000};            // a peer that takes no bytes for so long is given up
inline constexpr Ms frame_max{60'000};             // and one whose bytes make no frame
inline constexpr Ms unneeded_max{5'000};           // then a link that nobody streams on is given up
inline constexpr Ms round_trip_max{60'000};        // longer ones count as this

// Liveness, by closed stamps and bytes.
inline constexpr Ms suspect_after{3'000};
inline constexpr Ms unreachable_after{10'000};
inline constexpr Ms acknowledged_within{3'000};
/// Wait for the receipt of an ingress, on top of the round trip: one round, and a margin for scheduling.
inline constexpr Ms receipt_wait = round_interval + Ms{100};
inline constexpr Ms store_update_interval{1'000};  // between two tellings of closes to the store
inline constexpr Ms rows_linger{10'000};  // rows outlive the writes they are about, whatever the clocks

// Catching up.
inline constexpr Ms behind_before_resync{5'000};
inline constexpr Ms catch_up_stall{1'000};  // without a record: then the next peer is asked, too
inline constexpr Ms lag_worth_pushing{3'000};
inline constexpr Ms report_wait{1'000};
inline constexpr Ms stopped_wait{200};  // before a peer is asked again whose catch-up ended as it began
inline constexpr Ms stops_apart{50};    // the same wait follows a stream that stops so soon after the last
inline constexpr Backoff refusal_retry{Ms{100}, Ms{12'800}};  // Pause before a refused stream restarts.
inline constexpr Backoff resync_retry{Ms{200}, Ms{51'200}};   // Pause between resyncs with the same peer.
inline constexpr Ms defer_max{5'000};     // for a peer that is not asked, as another sends the same
inline constexpr Ms cut_off_wait{2'000};  // for a peer whose catch-up was cut off, before others are asked
inline constexpr Ms resync_kept{10'000}, resync_kept_most{60'000};  // the same for a resync

// Clocks.
inline constexpr Ms apart_told{60'000};      // between two lines about the same two clocks
inline constexpr Ms clock_right_for{2'000};  // before a node whose clock was wrong begins anew
inline constexpr Ms rounding{1};             // of two clocks that are read in whole milliseconds

// Members and their addresses.
inline constexpr Ms member_lifetime{300'000};  // of a register: then a member that left or died is forgotten
inline constexpr Ms member_rewrite{100'000};
/// Pause before a node rewrites its member entry, when an earlier incarnation seems to hold its address.
inline constexpr Backoff reclaim_retry{Ms{1'000}, Ms{64'000}};
inline constexpr Ms dial_again{1'000};       // an address whose node is linked, or cut off
inline constexpr Ms gone_dial_again{3'000};  // one whose node seems to be gone, if news of it came meanwhile
inline constexpr Ms shared_dial_again{60'000};  // a seed that may be a balancer's, though its node is linked
inline constexpr Ms unwanted_wait{5'000};       // before an address is looked at again
inline constexpr Ms ranking_wait{2'000};        // for members to stop changing, before ingresses are ranked
inline constexpr Ms long_list_wait{50};         // between two tellings of many members

// Values that readers miss.
inline constexpr Ms hedge_after_min{10};   // before a second peer is asked for a value: twice the round trip,
inline constexpr Ms hedge_after_max{200};  // within these bounds
inline constexpr Ms chunk_wait{30'000};    // then another peer is asked for the rest of a large value
inline constexpr Ms chunk_request_wait{500};     // for the next ask, before a node that leaves hangs up
inline constexpr Ms lost_transfer_max{600'000};  // then a large value of which no piece came is given up

// Audits.
inline constexpr int audit_rounds = 10;   // rounds of gossip between two audits
inline constexpr int audit_share = 50;    // of the time, no more than one part goes into them
inline constexpr Ms audit_settle{2'000};  // younger writes may yet be under way
inline constexpr Ms repair_wait{
    10'000};  // for writes that an audit found missing, before they are asked for again
inline constexpr Ms audits_apart{200};  // as often a peer's are answered

}  // namespace timing

/// Clusters of so many start, and are told of, at once.
inline constexpr std::size_t members_short = 64;

}  // namespace geolru::gossip
