// gossip/transport/bounds.hpp – how much the driver does at a time and how long it waits. Constants.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "crdt/limits.hpp"

namespace geolru::gossip::transport {

using crdt::Ms;

inline constexpr std::size_t read_buffer_bytes = 64 * 1024;
/// Reads of one link in one turn of the loop; the next link is then served first.
inline constexpr int reads_per_turn_max = 4;
/// Bytes of one link handed to the network in one turn, and in one system call.
inline constexpr std::size_t written_per_turn_max = 1024 * 1024;
inline constexpr std::size_t write_bytes_max = 256 * 1024;
inline constexpr std::size_t write_pieces_max = 64;
/// How often one turn goes from the engine to the network and back, before it looks at the sockets again.
inline constexpr int rounds_per_turn_max = 4;
inline constexpr int accepts_per_turn_max = 64;

/// Before a peer has proven itself: bytes taken from it in all, and at a time; and steps of handshakes in one turn, each of
/// which may cost a signature.
inline constexpr std::size_t handshake_bytes_max = 64 * 1024;
inline constexpr std::size_t handshake_read_bytes = 8 * 1024;
/// Of a message that is not encrypted. A ClientHello has less than 2 KiB, also with a share of a key that withstands
/// quantum computers.
inline constexpr std::size_t clear_message_bytes_max = 16 * 1024;
inline constexpr int handshake_steps_per_turn_max = 8;
/// Of the name in a peer's certificate, as many bytes are kept for the log.
inline constexpr std::size_t subject_bytes_max = 128;

/// Plain bytes of a full TLS record, and records that are sealed with one key. AES-GCM allows 2^24.5 of them (RFC 8446,
/// 5.5).
inline constexpr std::size_t record_bytes = 16 * 1024;
inline constexpr std::uint64_t records_per_key_max = std::uint64_t{1} << 22;
/// Room for all that one read may hold: the rest of a record that began in an earlier one comes on top.
inline constexpr std::size_t opened_bytes_max = read_buffer_bytes + 2 * record_bytes;

/// Out of file descriptors, or whatever else keeps connections from being accepted: accepting pauses this long.
inline constexpr Ms accept_pause{100};
/// TLS files that could not be read are tried again after this long, though they have not changed.
inline constexpr Ms reread_pause{60'000};
/// A link that was hung up has this long to deliver what was sent on it, and is looked at this often.
inline constexpr Ms disconnect_max{1'000};
inline constexpr Ms disconnect_check{20};

/// The round trip from which a connection is one over a distance; the system's way to say that it does not know; and how
/// often connections are looked at for that.
inline constexpr std::chrono::microseconds distance_min{5'000};
inline constexpr std::chrono::microseconds unknown_round_trip{0xffffffff};
inline constexpr Ms distance_check{2'000};

inline constexpr std::size_t lookups_at_once_max = 4;
/// A lookup that takes longer may never end, and counts no more among those at once. Its thread cannot be ended either, so all
/// threads together have a bound of their own.
inline constexpr Ms lookup_stuck{30'000};
inline constexpr std::size_t lookup_threads_max = 64;

/// A turn that found so many writes waits this long before the next: who writes a lot wakes the loop seldom, then.
inline constexpr std::uint64_t busy_writes = 8;
inline constexpr std::chrono::microseconds busy_pause{200};

/// The store's upkeep: a pass over all slots takes `sweep_pass`, in steps, as long as a step is no longer than
/// `sweep_slots_max`. The size of the store, which costs every lock to ask, is asked far less often.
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
