// server/script/sandbox.hpp – the globals that scripts see. Not thread-safe.
#pragma once

struct lua_State;

namespace geolru::server {

/// Pops the table `redis`, and pushes two tables: the environment for scripts, and the table behind it. The
/// environment and its libraries are read-only, so that no script affects a later one. They offer what Lua 5.1
/// does, but no files, modules, bytecode, coroutines or debug library. The state's allocator must be a Budget.
void open_sandbox(lua_State* lua);

}  // namespace geolru::server
