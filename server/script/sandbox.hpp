// server/script/sandbox.hpp – the Lua 5.1 that scripts see: its globals and its syntax. Not thread-safe.
#pragma once

#include <string>
#include <string_view>

struct lua_State;

namespace geolru::server {

/// Pops the table `redis`, and pushes two tables: the environment for scripts, and the table behind it. The
/// environment and its libraries are read-only, so that no script affects a later one. They offer what Lua 5.1
/// does, but no files, modules, bytecode, coroutines or debug library. The state's allocator must be a Budget.
void open_sandbox(lua_State* lua);

/// Replaces find, match, gmatch and gsub in the global table `string`. Lua's own matcher backtracks, can take
/// exponential time, and cannot be interrupted. The replacements check the script's Budget regularly.
void open_patterns(lua_State* lua);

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
