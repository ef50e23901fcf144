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
    gauge<&Stats::stubs>("stubs", "geolru_stubs", "Keys of which this node holds only the version."),
    gauge<&Stats::bytes>("bytes", "geolru_used_bytes", "Memory in use, bookkeeping included."),
    gauge<&Stats::capacity_bytes>("capacity_bytes", "geolru_capacity_bytes", "Limit of the memory in use."),
    gauge<&Stats::resident_bytes>("resident_bytes", "geolru_resident_bytes",
                                  "Memory that the cache holds from the system."),
    gauge<&Stats::pinned_bytes>("pinned_bytes", "geolru_pinned_bytes",
                                "Memory that cannot be freed while callers hold values."),
    gauge<&Stats::reserve_bytes>("reserve_bytes", "geolru_reserve_bytes",
                                 "Memory beyond the capacity for writes that peers lack."),
    gauge<&Stats::stub_horizon>("stub_horizon_ms", "geolru_stub_horizon_seconds",
                                "Age of the oldest stub, or 0 without one."),
    gauge<&Stats::members>("members", "geolru_members", "Live nodes, this one included."),
    gauge<&Stats::members_linked>("members_linked", "geolru_members_linked",
                                  "Nodes with a link to this one."),
    gauge<&Stats::clock_offset>("clock_offset_ms", "geolru_clock_offset_seconds",
                                "Median lead of the peers' clocks over this node's."),
    gauge<&Stats::clock_is_wrong>("clock_is_wrong", "geolru_clock_is_wrong",
                                  "1 if this node is quarantined for a wrong clock."),
    gauge<&Stats::clocks_apart>("clocks_apart", "geolru_clocks_apart",
                                "Peers whose clocks are more than max_drift away."),
    gauge<&Stats::followers>("followers", "geolru_followers", "Followers that are linked to this member."),
    gauge<&Stats::cut_tolerance>("cut_tolerance_ms", "geolru_cut_tolerance_seconds",
                                 "How long a cut may last before it costs values."),
    gauge<&Stats::kept_percent>("kept_percent", "geolru_kept_percent",
                                "How full the half of the capacity for kept keys is."),
    gauge<&Stats::copy_percent>("copy_percent", "geolru_copy_percent",
                                "How far a starting member has copied the data; 100 once it is ready."),
};

constexpr std::pair<std::string_view, std::string_view> counter_helps[] = {
    {"hits", "Reads that found a value on this node."},
    {"misses", "Reads that found no value on this node."},
    {"evictions", "Values dropped to stay within the capacity."},
    {"turned_away", "Values from other nodes that found no space."},
    {"too_large", "Values that exceed the capacity of this cache."},
    {"writes_delayed", "Writes that waited for memory."},
    {"expirations", "Values dropped because they had expired."},
    {"stubs_dropped", "Stubs forgotten early for lack of memory."},
    {"shards_walked", "Shards scanned for catch-ups."},
    {"session_sets_dropped", "Sets that were dropped because their session had just been erased."},
    {"loads", "Keys passed to a loader."},
    {"loads_empty", "Loads that found no value."},
    {"loads_failed", "Loads that failed or returned a value that is too long."},
    {"loads_shared", "Reads that joined a running load."},
    {"decode_misses", "Values that a TypedCache could not decode."},
    {"loads_not_stored", "Loaded values that were returned but not stored."},
    {"loads_refreshing", "Loads that refreshed a held value."},
    {"stale_served", "Values that were returned in place of a failed or slow load."},
    {"fetch_wait_us", "Time that calls waited for other nodes."},
    {"loads_behind", "Loads whose source was older than the last write of their key."},
    {"verifications", "Loads that checked a cached value against its source."},
    {"verify_mismatches", "Entries that were erased because they differed from their source."},
    {"ttls_cut", "TTLs that were cut to max_ttl."},
    {"frames_in", "Messages received."},
    {"frames_out", "Messages sent."},
    {"bytes_in", "Bytes received."},
    {"bytes_out", "Bytes sent."},
    {"records_in", "Writes received, with or without a value."},
    {"records_out", "Writes sent, with or without a value."},
    {"values_in", "Writes received with a value."},
    {"values_out", "Writes sent with a value."},
    {"records_stored", "Received writes that were newer than the held ones."},
    {"records_unchanged", "Received writes that were not newer than the held ones."},
    {"records_stubbed", "Received writes that were kept without their value."},
    {"records_forgettable", "Received writes that were older than anything remembered."},
    {"values_out_by_anti_entropy", "Values sent by anti-entropy or by a new ingress."},
    {"rejected_frames", "Protocol violations, each of which ended its link."},
    {"rejected_garbled", "Links ended for bytes that are not a frame."},
    {"rejected_nonsense", "Links ended for a frame without a valid message."},
    {"rejected_out_of_turn", "Links ended for a message that their state does not allow."},
    {"rejected_slow", "Links ended for a message that took more than a minute."},
    {"skipped_messages", "Messages of newer versions that were ignored."},
    {"skipped_fields", "Messages with fields of newer versions that were ignored."},
    {"refused_stamps", "Writes and membership records that this node postponed."},
    {"refused_by_peers", "Writes of this node that a peer postponed."},
    {"records_held_back", "Writes held back until the clock of a peer could accept them."},
    {"refused_handshakes", "Peers refused for another cluster, protocol, max_ttl or max_drift."},
    {"catch_ups", "Catch-ups, in which a new link sent the writes that the peer lacked."},
    {"resyncs", "Full comparisons with a peer after a long absence."},
    {"streams_lost", "Times that a slow peer fell back to a catch-up."},
    {"closes_withheld", "Watermarks withheld because the peer might have missed writes."},
    {"links_opened", "Links established."},
    {"links_lost", "Links ended."},
    {"lives", "Incarnations of this node, starting at 1."},
    {"lives_from_nothing", "Incarnations that emptied the store after a wrong clock."},
    {"ingress_failovers", "Replacements of a lost ingress into another region."},
    {"ingress_hedges", "Times that a second ingress was used beside a stuck one."},
    {"fetches", "Misses that were asked of other nodes."},
    {"fetches_found", "Fetches that found a value."},
    {"values_out_by_fetch", "Values given to nodes that missed them."},
    {"rights_given", "Leases granted, each of which lets one node load a key for its region."},
    {"rights_waited", "Times that this node waited for the load of another node."},
    {"rights_timed_out", "Leases, and waits for a lease, that lasted for load_wait."},
    {"audits", "Comparisons with another node by checksums."},
    {"audit_repairs", "Lost writes that an audit repaired. Above 0 only after a bug."},
    {"audit_orphans", "Last writes of dead nodes that an audit brought here."},
    {"clock_outlier_times", "Times that this node was quarantined for a wrong clock."},
    {"clock_steps_followed", "Jumps of the system clock that this node adopted."},
    {"values_dropped_by_resync", "Values dropped because a peer had forgotten later writes."},
    {"writes_unsent_at_close", "Keys that no other node had acknowledged when the cache closed."},
    {"entries_handed_over", "Values sent to a new owner of their key."},
    {"entries_restored", "Entries loaded from a snapshot at the start."},
    {"remote_fetches", "Requests for a value that were sent to another region."},
    {"remote_fetches_found", "Requests to another region that found a value."},
    {"decisions", "Atomic calls that this node executed, for any node."},
    {"atomic_calls_unanswered", "Atomic calls of this node that no decider answered."},
    {"confirmations_skipped", "Confirmations of writes that left out a neighbour."},
    {"scans_unanswered", "Times that a scan of the cluster went on without a member."},
    {"follower_writes_lost", "Writes that a follower dropped from its full list of writes to repeat."},
    {"tls_handshakes", "Peers that were authenticated."},
    {"tls_wrong_secret", "Peers refused for their secret."},
    {"tls_wrong_certificate", "Peers refused for their certificate."},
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
  return "A counter of geolru::Stats, which the manual describes under Operations.";
}

}  // namespace geolru
