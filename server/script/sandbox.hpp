// server/script/sandbox.hpp – the globals that scripts see. Not thread-safe.
#pragma once

struct lua_State;

namespace geolru::server {

/// Pops the table `redis`, and pushes two tables: the environment for scripts, and the table behind it. The
/// environment and its libraries are read-only, so that no script affects a later one. They offer what Lua 5.1
/// does, but no files, modules, bytecode, coroutines or debug library. The state's allocator must be a Budget.
void open_sandbox(lua_State* lua);

/// Replaces find, match, gmatch and gsub in the global table `string`. Lua's own matcher backtracks, can take
/// exponential time, and cannot be interrupted. The replacements check the script's Budget regularly.
void open_patterns(lua_State* lua);

}  // namespace geolru::server
