// gossip/wire/bounds.hpp – the bounds that encode() observes and decode() enforces, besides crdt/limits.hpp.
#pragma once

#include <cstddef>
#include <cstdint>

#include "crdt/limits.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

/// The reason of a Goodbye is truncated to this size, so that it fits the frame limit of the handshake.
inline constexpr std::size_t reason_bytes_max = 1024;
static_assert(reason_bytes_max * 2 < limits::hello_frame_bytes_max);

/// Wall times must fit the 48 bits of milliseconds in a stamp, so that their sums cannot overflow.
inline constexpr std::uint64_t wall_ms_max = (std::uint64_t{1} << 48) - 1;

/// Returns the maximum unpacked size of a payload, so that a small payload cannot demand much memory.
constexpr std::size_t unfolds_to_at_most(std::size_t packed_bytes) { return packed_bytes * 8 + 512; }

/// Records are packed only if their message has at most this many words without keys and values, and those have
/// at most this many bytes. So small a message is never too large for its packed form.
inline constexpr std::size_t packed_head_words_max = 56;
inline constexpr std::size_t packed_content_bytes_max = std::size_t{8} * 1024;
static_assert((packed_head_words_max + 8) * 8 <= unfolds_to_at_most(0));

inline constexpr std::uint8_t flag_deleted = 1;
inline constexpr std::uint8_t flag_value = 2;
inline constexpr std::uint8_t flag_large = 4;
inline constexpr std::uint8_t flag_held = 8;
inline constexpr std::uint8_t flag_attributed = 16;
/// Unlike the other flags, this one is added to `flag_value` or `flag_attributed`.
inline constexpr std::uint8_t flag_lineage = 32;

constexpr bool has_inline_value(std::uint8_t flag) { return (flag & (flag_value | flag_attributed)) != 0; }

static_assert(limits::key_bytes_max <= 0xffff, "key sizes are 16 bits");
static_assert(limits::value_bytes_max <= 0xffffffff, "value sizes are 32 bits");
static_assert(limits::records_per_frame_max <= 0xffff, "indexes of records and their origins are 16 bits");

}  // namespace geolru::gossip
