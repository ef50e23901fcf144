// crdt/lineage/spelling.hpp – reads and writes an integer in the forms in which callers store counters.
// Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "lib/include/geolru/spelling.hpp"

namespace geolru::crdt {

/// Returns the number that `text` spells, if `std::to_string` would spell it in the same way.
[[nodiscard]] std::optional<std::int64_t> parse_decimal(std::string_view text);

/// Returns the number that `value` holds in this spelling, if it is one that fits into 64 signed bits.
[[nodiscard]] std::optional<std::int64_t> parse_number(std::string_view value, Spelling spelling);

/// Returns nullopt if the spelling has no room for the number.
[[nodiscard]] std::optional<std::string> spell_number(std::int64_t number, Spelling spelling);

/// Returns whether the value is a number in decimal text, msgpack or pickle. The binary spellings do not count, because
/// any bytes of the right size would pass for them.
[[nodiscard]] bool looks_like_number(std::string_view value);

}  // namespace geolru::crdt
