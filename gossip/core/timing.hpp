// gossip/core/timing.hpp – the engine's intervals and timeouts.
#pragma once

#include <cstddef>

#include "gossip/core/backoff.hpp"

namespace geolru::gossip {

namespace timing {

// Links.
inline constexpr Ms round_interval{200};           ///< Interval between heartbeats during writes.
inline constexpr Ms near_heartbeat_idle{600};      ///< Heartbeat interval of an idle link within a region.
inline constexpr Ms remote_heartbeat_idle{1'000};  ///< Heartbeat interval of an idle link between regions.
inline constexpr Ms link_timeout{10'000};    ///< A link closes after this long without an incoming byte.
inline constexpr Ms unread_max{30'000};      ///< A link closes if the peer reads nothing for this long.
inline constexpr Ms frame_max{60'000};       ///< A link closes after this long without a complete frame.
inline constexpr Ms unneeded_max{5'000};     ///< A link closes after this long without a stream.
inline constexpr Ms round_trip_max{60'000};  ///< Measured round trips are capped at this value.

// Liveness, which is derived from the progress of watermarks and from received bytes.
inline constexpr Ms suspect_after{3'000};
inline constexpr Ms unreachable_after{10'000};
inline constexpr Ms acknowledged_within{3'000};  ///< An ingress is stuck if its acknowledgement is older.
/// Timeout for the receipt of an ingress, on top of the round trip: one round and a scheduling margin.
inline constexpr Ms receipt_wait = round_interval + Ms{100};
inline constexpr Ms store_update_interval{1'000};  ///< Interval for passing watermarks to the store.
inline constexpr Ms rows_linger{10'000};  ///< Watermarks outlive their writes by this margin for clock skew.

// Catching up.
inline constexpr Ms behind_before_resync{5'000};  ///< Wait for a normal catch-up before starting a resync.
inline constexpr Ms catch_up_stall{1'000};        ///< If a catch-up stalls this long, another peer is asked.
inline constexpr Ms lag_worth_pushing{3'000};  ///< Watermark lag from which anti-entropy pushes a catch-up.
inline constexpr Ms report_wait{1'000};        ///< Timeout for a digest that was requested from a peer.
inline constexpr Ms stops_apart{50};  ///< A stream that stops twice within this time counts as failing.
inline constexpr Backoff refusal_retry{Ms{100}, Ms{12'800}};  ///< Pause before a refused stream restarts.
inline constexpr Backoff request_retry{Ms{200}, Ms{51'200}};  ///< Pause after a failed catch-up or resync.
inline constexpr Ms defer_max{10'000};    ///< A catch-up request waits this long while another peer sends.
inline constexpr Ms cut_off_wait{2'000};  ///< Wait for the sender of a broken catch-up to reconnect.
/// Bounds on how long an interrupted resync waits for its peer to reconnect before it is abandoned.
inline constexpr Ms resync_kept{10'000}, resync_kept_most{60'000};

// Clocks.
inline constexpr Ms offset_warning_interval{
    60'000};                                 ///< Interval between warnings about one peer's clock offset.
inline constexpr Ms clock_right_for{2'000};  ///< Clocks must agree this long before sending resumes.
inline constexpr Ms rounding{1};  ///< Error of comparing two clocks that are read in whole milliseconds.

// Members and their addresses.
inline constexpr Ms member_lifetime{300'000};  ///< A membership record expires this long after its stamp.
inline constexpr Ms member_rewrite{100'000};   ///< Interval at which a node renews its own record.
/// Pause before a node rewrites its membership record, if an earlier incarnation seems to hold its address.
inline constexpr Backoff reclaim_retry{Ms{1'000}, Ms{64'000}};
inline constexpr Ms dial_again{1'000};          ///< Delay before a postponed dial is considered again.
inline constexpr Ms gone_dial_again{3'000};     ///< Interval for rechecking a member that is presumed dead.
inline constexpr Ms shared_dial_again{60'000};  ///< Redial interval of a linked seed that may be a balancer.
inline constexpr Ms unwanted_wait{5'000};       ///< Interval for rechecking a member that needs no link.
inline constexpr Ms ranking_wait{2'000};        ///< Longest wait for a stable membership to rank ingresses.
inline constexpr Ms long_list_wait{50};         ///< Minimum interval between two long member lists.

// Fetches and large values.
/// Bounds on the wait before a fetch also asks the next peer. The wait is twice the round trip.
inline constexpr Ms hedge_after_min{10}, hedge_after_max{200};
inline constexpr Ms chunk_wait{30'000};          ///< Timeout of a chunk request; another peer is asked next.
inline constexpr Ms chunk_request_wait{500};     ///< A leaving node waits this long for a chunk request.
inline constexpr Ms lost_transfer_max{600'000};  ///< A transfer is dropped after this long without a chunk.

// Audits.
inline constexpr int audit_rounds = 10;   ///< Number of anti-entropy rounds between two audits.
inline constexpr int audit_share = 50;    ///< Audits take at most 1 / audit_share of the time.
inline constexpr Ms audit_settle{2'000};  ///< Audits skip younger writes, which may still be in flight.
inline constexpr Ms repair_wait{10'000};  ///< Timeout for the missing writes that an audit has requested.
inline constexpr Ms audits_apart{200};    ///< Minimum interval between audits accepted from one peer.

}  // namespace timing

/// Clusters up to this size rank ingresses and send member lists at once. Larger clusters pace that work.
inline constexpr std::size_t members_short = 64;

}  // namespace geolru::gossip
