// server/script/source.hpp – adapts the text of a script for Lua 5.1 to Lua 5.4. Thread-safe.
#pragma once

#include <string>
#include <string_view>

namespace geolru::server {

/// The global whose metamethods join two strings or numbers as Lua 5.1 does.
inline constexpr const char* joiner_name = "__joiner";

/// In Lua 5.4, `"n:" .. 10 / 2` is "n:5.0", whereas scripts for Redis expect "n:5". Lua has no hook for that
/// conversion, so this function turns each `a .. b` into `a & __joiner >> b`. Lua 5.1 lacks these operators,
/// and like `..` they bind between comparisons and sums. The function also removes the backslash of escapes
/// that Lua 5.1 does not know. Lines keep their numbers.
[[nodiscard]] std::string adapt_source(std::string_view source);

}  // namespace geolru::server
