// gossip/transport/bounds.hpp – limits on the work of one turn of the event loop, and timeouts.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "crdt/limits.hpp"

namespace geolru::gossip::transport {

using crdt::Ms;

inline constexpr std::size_t read_buffer_bytes = 64 * 1024;
/// Maximum number of reads from one link per turn of the event loop, so that no link starves the others.
inline constexpr int reads_per_turn_max = 4;
/// Maximum number of bytes written to one link per turn of the event loop, and per system call.
inline constexpr std::size_t written_per_turn_max = 1024 * 1024;
inline constexpr std::size_t write_bytes_max = 256 * 1024;
inline constexpr std::size_t write_buffers_max = 64;
/// Maximum number of times that one turn performs the engine's outputs before it polls the sockets again.
inline constexpr int rounds_per_turn_max = 4;
inline constexpr int accepts_per_turn_max = 64;

/// Maximum number of bytes accepted from a peer during the TLS handshake, in total and per read.
inline constexpr std::size_t handshake_bytes_max = 64 * 1024;
inline constexpr std::size_t handshake_read_bytes = 8 * 1024;
/// Maximum size of an unencrypted handshake message. Even a post-quantum ClientHello is below 2 KiB.
inline constexpr std::size_t clear_message_bytes_max = 16 * 1024;
inline constexpr int handshake_steps_per_turn_max = 8;  ///< Each step may compute a signature.
/// Maximum length of the common name of a peer's certificate in a log line.
inline constexpr std::size_t subject_bytes_max = 128;

inline constexpr std::size_t record_bytes = 16 * 1024;  ///< Plaintext size of a full TLS record.
/// Maximum number of TLS records encrypted with one key. AES-GCM allows 2^24.5 (RFC 8446, 5.5).
inline constexpr std::uint64_t records_per_key_max = std::uint64_t{1} << 22;
/// Buffer size for the plaintext of one read, which may also complete a TLS record from an earlier read.
inline constexpr std::size_t opened_bytes_max = read_buffer_bytes + 2 * record_bytes;

/// How long the listener pauses when accept() keeps failing, for example for lack of descriptors.
inline constexpr Ms accept_pause{100};
/// Delay before TLS or secret files that failed to load are read again although they have not changed.
inline constexpr Ms reread_pause{60'000};
/// How long a disconnected link may take to deliver its remaining output, and how often delivery is checked.
inline constexpr Ms disconnect_max{1'000};
inline constexpr Ms disconnect_check{20};

/// A connection switches to BBR congestion control if its shortest round trip is at least this long.
inline constexpr std::chrono::microseconds bbr_round_trip_min{5'000};
/// Interval at which the round trips of connections are compared with `bbr_round_trip_min`.
inline constexpr Ms round_trip_check{2'000};

inline constexpr std::size_t lookups_at_once_max = 4;
/// A DNS lookup that takes this long may never end, and stops counting against `lookups_at_once_max`. Its
/// thread cannot be cancelled, so `lookup_threads_max` limits all resolver threads, stuck or not.
inline constexpr Ms lookup_stuck{30'000};
inline constexpr std::size_t lookup_threads_max = 64;

/// After a turn with `busy_writes` or more changes, the loop sleeps for `busy_pause` to batch wake-ups.
inline constexpr std::uint64_t busy_writes = 8;
inline constexpr std::chrono::microseconds busy_pause{200};

/// The store is swept in one step per `sweep_period`. A full pass takes `sweep_pass`, or longer if a step
/// would exceed `sweep_slots_max`. Counting the slots takes every lock, so it runs once per `census_period`.
inline constexpr Ms sweep_period{100};
inline constexpr Ms sweep_pass{2'000};
inline constexpr Ms census_period{2'000};
inline constexpr std::size_t sweep_slots_min = 1024;
inline constexpr std::size_t sweep_slots_max = 65'536;

static_assert(lookups_at_once_max <= lookup_threads_max);
static_assert(written_per_turn_max >= write_bytes_max);
static_assert(write_bytes_max % record_bytes == 0);
static_assert(handshake_read_bytes <= read_buffer_bytes && handshake_read_bytes < handshake_bytes_max);
static_assert(clear_message_bytes_max < handshake_bytes_max);
static_assert(sweep_pass / sweep_period > 0);

}  // namespace geolru::gossip::transport
