// server/script/source.hpp – adapts the text of a script for Lua 5.1 to Lua 5.4. Thread-safe.
#pragma once

#include <string>
#include <string_view>

namespace geolru::server {

/// The global whose metamethods implement `..` and `%` as Lua 5.1 does.
inline constexpr const char* joiner_name = "__joiner";

/// Rewrites a Lua 5.1 script to run on Lua 5.4, keeping its line numbers.
///
/// In Lua 5.4, `"n:" .. 10 / 2` is "n:5.0", whereas scripts for Redis expect "n:5". Lua has no hook for that
/// conversion, so each `a .. b` becomes `a & __joiner >> b`. No Lua 5.1 script uses `&` or `>>`, and their
/// precedence, like that of `..`, lies between comparisons and sums. Likewise `a % b` becomes
/// `a // __joiner ^ b`, because the two versions round a remainder of fractions differently. The function also
/// removes the backslash from escape sequences that Lua 5.1 does not know.
[[nodiscard]] std::string adapt_source(std::string_view source);

}  // namespace geolru::server
