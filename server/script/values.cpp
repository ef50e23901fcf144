#include "server/script/values.hpp"

#include <lua.hpp>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <limits>

#include "server/resp/words.hpp"
#include "server/script/budget.hpp"

namespace geolru::server {
namespace {

constexpr int result_depth_max = 64;

/// Cuts off the fraction. Like Redis, it turns a number beyond 64 bits into the least one.
std::int64_t truncated(lua_State* lua, int index) {
  if (const lua_Integer whole = lua_tointeger(lua, index); whole != 0) return whole;
  const double number = lua_tonumber(lua, index);
  return number > -0x1p63 && number < 0x1p63 ? static_cast<std::int64_t>(number)
                                             : std::numeric_limits<std::int64_t>::min();
}

/// Prints a number as printf's %g does.
std::string printed(double number, int digits) {
  std::array<char, 32> text{};
  return {
      text.data(),
      std::to_chars(text.data(), text.data() + text.size(), number, std::chars_format::general, digits).ptr};
}

class ResultWriter {
 public:
  ResultWriter(lua_State* lua, Buffer& out, Protocol protocol)
      : lua_{lua}, out_{out}, size_before_{out.size()}, reply_{out, protocol} {}

  void pop(int depth) {
    Budget& budget = Budget::of(lua_);
    if (depth > result_depth_max)
      budget.fail(lua_,
                  "ERR the script's reply has more than " + std::to_string(result_depth_max) + " levels");
    if (out_.size() - size_before_ > budget.limits().reply_bytes)
      budget.fail(lua_, "ERR the script's reply would exceed max_buffer_bytes");
    const int type = lua_type(lua_, -1);
    if (type == LUA_TSTRING) {
      reply_.bulk(checked_text(lua_, -1));
    } else if (type == LUA_TNUMBER) {
      reply_.integer(truncated(lua_, -1));
    } else if (type == LUA_TTABLE) {
      budget.check(lua_);
      write_table(depth);
    } else {
      type == LUA_TBOOLEAN&& lua_toboolean(lua_, -1) != 0 ? reply_.integer(1) : reply_.null();
    }
    lua_pop(lua_, 1);
  }

 private:
  void write_table(int depth) {
    luaL_checkstack(lua_, 8, nullptr);
    const bool is_error = push_field(lua_, -1, "err", LUA_TSTRING);
    if (is_error || push_field(lua_, -1, "ok", LUA_TSTRING)) {
      is_error ? reply_.error(checked_text(lua_, -1)) : reply_.status(checked_text(lua_, -1));
      return lua_pop(lua_, 1);
    }
    if (push_field(lua_, -1, "double", LUA_TNUMBER)) {
      reply_.real(number_as_argument(lua_, -1));
      return lua_pop(lua_, 1);
    }
    const bool is_map = push_field(lua_, -1, "map", LUA_TTABLE);
    if (is_map || push_field(lua_, -1, "set", LUA_TTABLE)) return pop_members(is_map, depth);
    lua_Integer size = 0;  // The array ends at the first nil.
    for (; lua_rawgeti(lua_, -1, size + 1) != LUA_TNIL; ++size) lua_pop(lua_, 1);
    lua_pop(lua_, 1);
    reply_.array(static_cast<std::size_t>(size));
    for (lua_Integer i = 1; i <= size; ++i) {
      lua_rawgeti(lua_, -1, i);
      pop(depth + 1);
    }
  }

  /// Pops a table, and writes its pairs or only its keys.
  void pop_members(bool has_values, int depth) {
    std::size_t size = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; ++size) lua_pop(lua_, 1);
    has_values ? reply_.map(size) : reply_.set(size);
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0;) {
      lua_pushvalue(lua_, -2);
      pop(depth + 1);
      has_values ? pop(depth + 1) : lua_pop(lua_, 1);
    }
    lua_pop(lua_, 1);
  }

  lua_State* lua_;
  Buffer& out_;
  const std::size_t size_before_;
  Reply reply_;
};

}  // namespace

std::string_view checked_text(lua_State* lua, int index) {
  if (lua_type(lua, index) == LUA_TNUMBER && lua_isinteger(lua, index) == 0) {
    const int argument = lua_absindex(lua, index);
    lua_pushstring(lua, printed(lua_tonumber(lua, index), 14).c_str());
    lua_replace(lua, argument);
  }
  std::size_t size = 0;
  const char* const text = luaL_checklstring(lua, index, &size);
  return {text, size};
}

void truncate_arguments(lua_State* lua, int first, int last) {
  for (int index = first; index <= std::min(last, lua_gettop(lua)); ++index) {
    if (lua_isnumber(lua, index) == 0) continue;
    lua_pushinteger(lua, truncated(lua, index));
    lua_replace(lua, index);
  }
}

bool push_field(lua_State* lua, int index, const char* name, int type) {
  const int table = lua_absindex(lua, index);
  lua_pushstring(lua, name);
  if (lua_rawget(lua, table) == type) return true;
  lua_pop(lua, 1);
  return false;
}

void push_tagged(lua_State* lua, const char* tag, std::string_view text) {
  lua_createtable(lua, 0, 1);
  lua_pushlstring(lua, text.data(), text.size());
  lua_setfield(lua, -2, tag);
}

std::string number_as_argument(lua_State* lua, int index) {
  int is_whole = 0;
  const lua_Integer whole = lua_tointegerx(lua, index, &is_whole);
  if (is_whole != 0) return std::to_string(whole);
  const double number = lua_tonumber(lua, index);
  for (const int digits : {15, 16}) {
    if (std::string text = printed(number, digits); std::strtod(text.c_str(), nullptr) == number) return text;
  }
  return printed(number, 17);
}

void push_reply(lua_State* lua, std::string_view& reply) {
  luaL_checkstack(lua, 4, nullptr);
  const char type = reply.front();
  const std::string_view line = reply.substr(1, reply.find('\r') - 1);
  reply.remove_prefix(line.size() + 3);
  if (type == '+' || type == '-') return push_tagged(lua, type == '+' ? "ok" : "err", line);
  const std::int64_t number = to_integer(line).value_or(0);
  if (type == ':') return lua_pushinteger(lua, number);
  if (number < 0) return lua_pushboolean(lua, 0);
  if (type == '$') {
    lua_pushlstring(lua, reply.data(), static_cast<std::size_t>(number));
    return reply.remove_prefix(static_cast<std::size_t>(number) + 2);
  }
  lua_createtable(lua, static_cast<int>(number), 0);
  for (std::int64_t i = 1; i <= number; ++i) {
    push_reply(lua, reply);
    lua_rawseti(lua, -2, i);
  }
}

void pop_result(lua_State* lua, Buffer& out, Protocol protocol) { ResultWriter{lua, out, protocol}.pop(0); }

}  // namespace geolru::server
