// server/script/patterns.hpp – Lua 5.1 pattern matching that obeys a script's time limit. Not thread-safe.
#pragma once

struct lua_State;

namespace geolru::server {

/// Replaces find, match, gmatch and gsub in the global table `string`. Lua's own matcher backtracks, can take
/// exponential time, and cannot be interrupted. The replacements check the script's Budget regularly.
void open_patterns(lua_State* lua);

}  // namespace geolru::server
