#include "lib/observe/metric_table.hpp"

#include <type_traits>
#include <utility>

namespace geolru {
namespace {

template <auto member>
constexpr GaugeInfo gauge(const char* name, std::string_view metric, std::string_view help) {
  using Field = std::remove_cvref_t<decltype(std::declval<Stats>().*member)>;
  if constexpr (std::is_arithmetic_v<Field>) {
    return {name, metric, help,
            std::is_same_v<Field, bool> ? GaugeInfo::Type::boolean : GaugeInfo::Type::number,
            [](const Stats& stats) { return static_cast<std::int64_t>(stats.*member); }};
  } else {
    return {name, metric, help, GaugeInfo::Type::milliseconds,
            [](const Stats& stats) -> std::int64_t { return (stats.*member).count(); }};
  }
}

constexpr GaugeInfo gauges[] = {
    gauge<&Stats::entries>("entries", "geolru_entries", "Keys whose value this node holds."),
    gauge<&Stats::stubs>("stubs", "geolru_stubs", "Keys whose version this node holds without a value."),
    gauge<&Stats::bytes>("bytes", "geolru_used_bytes", "Memory in use, bookkeeping included."),
    gauge<&Stats::capacity_bytes>("capacity_bytes", "geolru_capacity_bytes", "The configured memory limit."),
    gauge<&Stats::resident_bytes>("resident_bytes", "geolru_resident_bytes",
                                  "Memory that the cache has taken from the operating system."),
    gauge<&Stats::pinned_bytes>("pinned_bytes", "geolru_pinned_bytes",
                                "Memory that cannot be freed while callers hold values."),
    gauge<&Stats::reserve_bytes>("reserve_bytes", "geolru_reserve_bytes",
                                 "Extra memory that holds writes which other nodes have not received yet."),
    gauge<&Stats::stub_horizon>("stub_horizon_ms", "geolru_stub_horizon_seconds",
                                "Age of the oldest stub, or 0 if there is none."),
    gauge<&Stats::members>("members", "geolru_members", "Live nodes, this one included."),
    gauge<&Stats::members_linked>("members_linked", "geolru_members_linked",
                                  "Nodes that are connected to this node."),
    gauge<&Stats::clock_offset>("clock_offset_ms", "geolru_clock_offset_seconds",
                                "How far the other nodes' clocks are ahead of this node's (the median)."),
    gauge<&Stats::clock_is_wrong>("clock_is_wrong", "geolru_clock_is_wrong",
                                  "1 if this node has stopped sending writes because its clock is wrong."),
    gauge<&Stats::clocks_apart>("clocks_apart", "geolru_clocks_apart",
                                "Peers whose clocks differ from this node's by more than max_drift."),
    gauge<&Stats::followers>("followers", "geolru_followers", "Followers connected to this member."),
    gauge<&Stats::cut_tolerance>("cut_tolerance_ms", "geolru_cut_tolerance_seconds",
                                 "How long a network partition can last before cached values are lost."),
    gauge<&Stats::kept_percent>("kept_percent", "geolru_kept_percent",
                                "Space used by kept_keys, in percent of their limit (half the capacity)."),
    gauge<&Stats::copy_percent>("copy_percent", "geolru_copy_percent",
                                "Progress of the bootstrap; 100 once the member is ready."),
};

constexpr std::pair<std::string_view, std::string_view> counter_helps[] = {
    {"hits", "Reads that found a value on this node."},
    {"misses", "Reads that found no value on this node."},
    {"evictions", "Values dropped to stay within the capacity."},
    {"turned_away", "Replicated values that were not stored because this node's memory was full."},
    {"too_large", "Values that exceed the capacity of this cache."},
    {"writes_delayed", "Writes that waited for memory."},
    {"expirations", "Values dropped because they had expired."},
    {"stubs_dropped", "Stubs dropped early for lack of memory."},
    {"shards_walked", "Shards of the store that were scanned to find the writes that a peer had missed."},
    {"session_sets_dropped", "Sets that were dropped because their session had just been erased."},
    {"tag_erases_folded", "Erases of tags that came too fast, and may have removed entries with other tags."},
    {"unmerged_values_dropped", "Counters and hashes that left a full reserve before all members had them."},
    {"loads", "Keys passed to a loader."},
    {"loads_empty", "Loads that found no value."},
    {"loads_failed", "Loads that failed or returned a value that is too long."},
    {"loads_shared", "Reads that waited for another caller's load instead of starting their own."},
    {"decode_misses", "Values that a TypedCache could not decode."},
    {"loads_not_stored", "Loaded values that were returned but not stored."},
    {"loads_refreshing", "Loads that refreshed a value that was still cached."},
    {"stale_served", "Expired values that were returned because a load failed or was too slow."},
    {"fetch_wait_us", "Time that calls waited for other nodes."},
    {"loads_behind", "Loaded values not cached because the database lagged behind the key's last write."},
    {"verifications", "Loads that checked a cached value against its source."},
    {"verify_mismatches", "Entries that were erased because they differed from their source."},
    {"ttls_cut", "TTLs that were shortened to max_ttl."},
    {"frames_in", "Messages received."},
    {"frames_out", "Messages sent."},
    {"bytes_in", "Bytes received."},
    {"bytes_out", "Bytes sent."},
    {"records_in", "Writes received, with or without a value."},
    {"records_out", "Writes sent, with or without a value."},
    {"values_in", "Writes received with a value."},
    {"values_out", "Writes sent with a value."},
    {"records_stored", "Received writes that were newer than this node's version of the key."},
    {"records_unchanged", "Received writes ignored because this node had the same or a newer version."},
    {"records_stubbed", "Received writes of which this node kept only a stub."},
    {"records_forgettable", "Received writes that were older than anything this node still remembers."},
    {"values_out_by_anti_entropy", "Values sent by background repair (anti-entropy) or by a new relay."},
    {"rejected_frames", "Connections closed because the peer violated the protocol."},
    {"rejected_garbled", "Connections closed because the received bytes were not a valid frame."},
    {"rejected_nonsense", "Connections closed because a frame held no valid message."},
    {"rejected_out_of_turn", "Connections closed because of an unexpected type of message."},
    {"rejected_slow", "Connections closed because one message took more than a minute to arrive."},
    {"skipped_messages", "Messages ignored because only a newer release understands them."},
    {"skipped_fields", "Received messages with fields that only a newer release understands."},
    {"refused_stamps", "Writes and membership updates postponed for a future timestamp or too many writers."},
    {"refused_by_peers", "Writes of this node that a peer postponed, for example for a future timestamp."},
    {"records_held_back", "Writes sent late because their timestamps were too far ahead of a peer's clock."},
    {"refused_handshakes", "Peers refused because their cluster, protocol or max_drift differs."},
    {"catch_ups", "Times that this node sent a newly connected peer the writes that it had missed."},
    {"resyncs", "Times that this node compared all its keys with a peer that had been away for long."},
    {"streams_lost", "Times that a peer was too slow for live replication and had to catch up."},
    {"closes_withheld", "Times that a peer was not declared up to date, as it might have missed writes."},
    {"links_opened", "Connections established with other nodes."},
    {"links_lost", "Connections with other nodes that ended."},
    {"lives", "Node ids that this cache has used: 1, plus one for each time it had to take a new id."},
    {"lives_from_nothing", "Times that a wrong clock made this node drop its entries and bootstrap again."},
    {"ingress_failovers", "Times that this node lost its relay in another region and chose a new one."},
    {"ingress_hedges", "Times that this node used a second relay because the first one was stuck."},
    {"fetches", "Local misses for which this node asked other nodes."},
    {"fetches_found", "Fetches that found a value."},
    {"values_out_by_fetch", "Values sent in reply to the fetches of other nodes."},
    {"rights_given", "Leases granted, each of which lets one node load a key for its region."},
    {"rights_waited", "Times that this node waited for the load of another node."},
    {"rights_timed_out", "Leases to load a key, and waits for such a lease, that timed out (load_wait)."},
    {"audits", "Times that this node compared checksums of its data with another node."},
    {"audit_repairs", "Lost writes that an audit repaired. Above 0 only after a bug."},
    {"audit_orphans", "Writes that an audit recovered because their writer died while replicating them."},
    {"clock_outlier_times", "Times that this node stopped sending writes because its clock was wrong."},
    {"clock_steps_followed", "Jumps of the system clock that this node adopted."},
    {"values_dropped_by_resync", "Values dropped as possibly stale, because a peer had lost stubs."},
    {"writes_unsent_at_close", "Keys that no other node had acknowledged when the cache closed."},
    {"entries_handed_over", "Values moved to another member because a member joined, left or died."},
    {"entries_restored", "Entries loaded from a snapshot at the start."},
    {"remote_fetches", "Requests for a value that were sent to another region."},
    {"remote_fetches_found", "Requests to another region that found a value."},
    {"decisions", "Atomic calls that this node executed, for any node."},
    {"atomic_calls_unanswered", "Atomic calls of this node that the responsible member did not answer."},
    {"confirmations_skipped", "Writes that were confirmed without a reply from every member of the region."},
    {"scans_unanswered", "Times that a scan of the cluster skipped a member that did not answer."},
    {"follower_writes_lost", "Writes that a follower dropped because its retry queue was full."},
    {"late_neighbours_passed",
     "Times that a miss or a load stopped waiting for a late member of the region."},
    {"hedges", "Reads and loads that a follower also sent to a second member, because its own was late."},
    {"hedges_won", "Hedged reads and loads that the second member answered first."},
    {"tls_handshakes", "Peers that were authenticated."},
    {"tls_wrong_secret", "Peers refused because they had the wrong secret or cluster name."},
    {"tls_wrong_certificate", "Peers refused because their certificate was missing or not accepted."},
    {"tls_malformed", "Connections ended for invalid TLS."},
    {"tls_refused_by_peers", "Peers that refused this node."},
    {"tls_unfinished", "Connections that ended during the handshake."},
};

}  // namespace

std::span<const GaugeInfo> gauge_table() { return gauges; }

std::string_view counter_help(std::string_view name) {
  for (const auto& [counter, help] : counter_helps) {
    if (counter == name) return help;
  }
  return "A counter of geolru::Stats, which docs/reference/statistics.md describes.";
}

}  // namespace geolru
