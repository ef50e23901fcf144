// server/script/values.hpp – converts between Lua's values and the Redis protocol, by Redis' rules. All
// functions may raise Lua errors. Not thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "server/resp/reply.hpp"

struct lua_State;

namespace geolru::server {

/// Returns a function's argument, which must be a string or a number. A number is replaced by the text that
/// Lua 5.1 gives it.
std::string_view checked_text(lua_State* lua, int index);

/// Cuts off the fractions of those arguments that are numbers, as Lua 5.1 does where it needs an integer.
void truncate_arguments(lua_State* lua, int first, int last);

/// Pushes a field of the table at `index` if that field has the Lua type `type`, without metamethods.
[[nodiscard]] bool push_field(lua_State* lua, int index, const char* name, int type);

/// Pushes a table such as {err = text}.
void push_tagged(lua_State* lua, const char* tag, std::string_view text);

/// Formats the number at `index`. A whole number gets all its digits. Any other number gets the shortest form
/// of printf's %g that loses no precision.
[[nodiscard]] std::string number_as_argument(lua_State* lua, int index);

/// Pushes the RESP2 reply that `reply` begins with, and removes it there. The reply must be well-formed.
void push_reply(lua_State* lua, std::string_view& reply);

/// Pops a script's result, and appends it to `out`.
void pop_result(lua_State* lua, Buffer& out, Protocol protocol);

}  // namespace geolru::server
