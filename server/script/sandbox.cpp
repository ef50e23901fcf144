// server/script/sandbox.cpp – a hook checks the time between Lua's instructions, but not within a function of
// its libraries. So each function that could run for long is either guarded here, or left out.
#include "server/script/sandbox.hpp"

#include <lua.hpp>

#include <cmath>
#include <cstdlib>
#include <cstring>
#include <string_view>

#include "server/script/budget.hpp"
#include "server/script/patterns.hpp"
#include "server/script/source.hpp"
#include "server/script/values.hpp"

namespace geolru::server {
namespace {

constexpr std::string_view prelude = R"lua(
local redis, joiner_name, join = ...
local concat, sort, format, gmatch = table.concat, table.sort, string.format, string.gmatch
local unpack, math_type = table.unpack, math.type

local function as_text(value)
  return math_type(value) == "float" and format("%.14g", value) or value
end

local function remainder(left, other)
  local a, b = tonumber(left), tonumber(other)
  if not (a and b) then return left % other end
  if math_type(a) == "integer" and math_type(b) == "integer" and b ~= 0 then return a % b end
  return a - (a / b) // 1 * b
end

-- `joiner >> b` or `joiner ^ b` runs first, and notes b. `a & pending` or `a // pending` follows at once.
local right
local function with_right(operation)
  return function(left)
    local other = right
    right = nil
    return operation(left, other)
  end
end
local pending = setmetatable({}, {__metatable = false, __band = with_right(join), __idiv = with_right(remainder)})
local function note_right(_, value)
  right = value
  return pending
end
local joiner = setmetatable({}, {__metatable = false, __shr = note_right, __pow = note_right})

function string.format(form, ...)
  local values, index = {...}, 0
  for kind in gmatch(form, "%%[-+ #%d.]*(.?)") do
    if kind ~= "%" then
      index = index + 1
      local value = values[index]
      if kind == "s" or kind == "q" then
        values[index] = as_text(value)
      elseif kind:find("[cdiouxX]") and tonumber(value) then
        values[index] = math.modf(tonumber(value))
      end
    end
  end
  return format(form, unpack(values, 1, select("#", ...)))
end

function table.concat(list, separator, first, last)
  local texts = {}
  first, last = first or 1, last or #list
  for i = first, last do
    texts[i] = as_text(list[i])
    if texts[i] == nil then break end
  end
  return concat(texts, as_text(separator), first, last)
end

-- The time is checked only while a function in Lua compares.
function table.sort(list, is_less)
  sort(list, is_less and function(a, b) return (is_less(a, b)) end or function(a, b) return a < b end)
end

function table.getn(list) return #list end
function table.maxn(list)
  local most = 0
  for key in next, list do
    if type(key) == "number" and key > most then most = key end
  end
  return most
end
for _, name in ipairs({"max", "min"}) do
  local choose = math[name]
  math[name] = function(...)
    local numbers = {...}
    for i, value in ipairs(numbers) do
      numbers[i] = tonumber(value) or error("bad argument #" .. i .. " to '" .. name .. "' (number expected)", 2)
    end
    return choose(unpack(numbers, 1, select("#", ...)))
  end
end
function math.pow(base, exponent) return base ^ exponent end
function math.log10(number) return math.log(number, 10) end
function math.ldexp(number, exponent) return number * 2 ^ exponent end
local random = math.random
function math.random(...)
  local bounds = {...}
  for i, bound in ipairs(bounds) do bounds[i] = math.modf(bound) end
  return random(unpack(bounds))
end
math.mod, string.gfind = math.fmod, gmatch
table.move, string.dump, string.pack, string.packsize, string.unpack = nil
getmetatable("").__metatable = false

local is_read_only = {[joiner] = true, [pending] = true}
local function refuse_change() error("Attempt to modify a readonly table", 2) end
local function read_only(contents)
  local view = setmetatable({}, {__index = contents, __newindex = refuse_change, __metatable = false})
  is_read_only[view] = true
  return view
end

local function handled(handler, is_ok, ...)
  if is_ok then return true, ... end
  return false, (select(2, pcall(handler, (...))))
end

local globals = {
  _VERSION = _VERSION, assert = assert, error = error, getmetatable = getmetatable, ipairs = ipairs, next = next,
  pairs = pairs, pcall = pcall, rawequal = rawequal, rawget = rawget, select = select, tonumber = tonumber,
  type = type, unpack = unpack, [joiner_name] = joiner,
  math = read_only(math), redis = read_only(redis), string = read_only(string), table = read_only(table),
  tostring = function(value) return tostring(as_text(value)) end,
  -- Lua's own xpcall would run the handler inside the hook, and a finalizer runs without hooks too.
  xpcall = function(body, handler, ...) return handled(handler, pcall(body, ...)) end,
  setmetatable = function(object, meta)
    if type(meta) == "table" and rawget(meta, "__gc") ~= nil then error("scripts may not use __gc", 2) end
    return setmetatable(object, meta)
  end,
  rawset = function(object, key, value)
    if is_read_only[object] then refuse_change() end
    return rawset(object, key, value)
  end,
}
globals._G, globals.server = read_only(globals), globals.redis
local is_library_of_redis = {bit = true, cjson = true, cmsgpack = true, os = true, struct = true}
setmetatable(globals, {__index = function(_, name)
  local hint = is_library_of_redis[name] and ": geolru-server lacks this Lua library" or ""
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'" .. hint, 2)
end})
return globals._G, globals
)lua";

/// Runs the library's function that the current closure guards. Those functions have no upvalues.
int call_guarded(lua_State* lua) {
  Budget::of(lua).check(lua);
  return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

/// Implements `a .. b`. Calls a __concat metamethod directly instead of through lua_concat, because Debian
/// 12's build of Lua writes to freed memory there if the metamethod reallocates the stack.
int join(lua_State* lua) {
  if (lua_isstring(lua, 1) != 0 && lua_isstring(lua, 2) != 0) {
    for (const int index : {1, 2}) checked_text(lua, index);
    lua_concat(lua, 2);
    return 1;
  }
  if (luaL_getmetafield(lua, 1, "__concat") == LUA_TNIL && luaL_getmetafield(lua, 2, "__concat") == LUA_TNIL)
    return luaL_error(lua, "attempt to concatenate a %s value", luaL_typename(lua, 1 + lua_isstring(lua, 1)));
  lua_insert(lua, 1);
  lua_call(lua, 2, 1);
  return 1;
}

/// Implements tonumber as Lua 5.1 does, by strtod and strtoull. Whole numbers of 64 bits stay exact.
int to_number(lua_State* lua) {
  Budget::of(lua).check(lua);
  luaL_checkany(lua, 1);
  truncate_arguments(lua, 2, 2);
  const lua_Integer base = luaL_optinteger(lua, 2, 10);
  luaL_argcheck(lua, base >= 2 && base <= 36, 2, "base out of range");
  lua_settop(lua, 1);
  if (base == 10 && lua_type(lua, 1) != LUA_TSTRING) {
    if (lua_type(lua, 1) != LUA_TNUMBER) lua_pushnil(lua);
    return 1;
  }
  const char* const text = checked_text(lua, 1).data();  // Lua ends each string with a zero byte.
  char* end = nullptr;
  const auto bits = std::strtoull(
      text, &end, base == 10 && std::strpbrk(text, "xX") != nullptr ? 16 : static_cast<int>(base));
  const char* const end_of_whole = end;
  const double number = base == 10 ? std::strtod(text, &end) : static_cast<double>(bits);
  const auto whole = static_cast<lua_Integer>(bits);
  const bool is_whole =
      end == end_of_whole && static_cast<double>(whole) == number && std::signbit(number) == (whole < 0);
  is_whole ? lua_pushinteger(lua, whole) : lua_pushnumber(lua, number);
  if (end == text || end[std::strspn(end, " \f\n\r\t\v")] != '\0') lua_pushnil(lua);
  return 1;
}

/// For a function whose arguments from `First` on are integers.
template <int First>
int with_integers(lua_State* lua) {
  truncate_arguments(lua, First, lua_gettop(lua));
  return call_guarded(lua);
}

/// For a function of a text, and perhaps of integers.
int with_text(lua_State* lua) {
  checked_text(lua, 1);
  return with_integers<2>(lua);
}

int guarded_rep(lua_State* lua) {
  truncate_arguments(lua, 2, 2);
  if (!checked_text(lua, 1).empty() || (!lua_isnoneornil(lua, 3) && !checked_text(lua, 3).empty()))
    return call_guarded(lua);
  lua_pushliteral(lua, "");
  return 1;
}

/// A table with few elements can report any length, and these functions would walk all of it.
int guarded_list(lua_State* lua) {
  constexpr lua_Unsigned length_max = 1U << 22;
  luaL_checktype(lua, 1, LUA_TTABLE);
  if (luaL_getmetafield(lua, 1, "__len") != LUA_TNIL) return luaL_argerror(lua, 1, "the table has __len");
  luaL_argcheck(lua, lua_rawlen(lua, 1) <= length_max, 1, "the table is too long");
  return call_guarded(lua);
}

int guarded_remove(lua_State* lua) {
  truncate_arguments(lua, 2, 2);
  return guarded_list(lua);
}

/// Lua 5.1 also inserts beyond the end of a list.
int guarded_insert(lua_State* lua) {
  if (lua_gettop(lua) != 3) return guarded_list(lua);
  luaL_checktype(lua, 1, LUA_TTABLE);
  truncate_arguments(lua, 2, 2);
  const lua_Integer position = luaL_checkinteger(lua, 2);
  if (position <= static_cast<lua_Integer>(lua_rawlen(lua, 1))) return guarded_list(lua);
  lua_seti(lua, 1, position);
  return 0;
}

/// Does not catch an exceeded limit. As in Redis, the error of a command is returned as its text.
int guarded_pcall(lua_State* lua) {
  const int results = call_guarded(lua);
  Budget::of(lua).check(lua);
  if (lua_toboolean(lua, -results) == 0 && lua_istable(lua, -1) && push_field(lua, -1, "err", LUA_TSTRING))
    lua_remove(lua, -2);
  return results;
}

void guard(lua_State* lua, const char* library, const char* name, lua_CFunction wrapper) {
  lua_getglobal(lua, library);
  lua_getfield(lua, -1, name);
  lua_pushcclosure(lua, wrapper, 1);
  lua_setfield(lua, -2, name);
  lua_pop(lua, 1);
}

}  // namespace

void open_sandbox(lua_State* lua) {
  for (const luaL_Reg& library : {luaL_Reg{LUA_GNAME, luaopen_base}, luaL_Reg{"math", luaopen_math},
                                  luaL_Reg{"string", luaopen_string}, luaL_Reg{"table", luaopen_table}}) {
    luaL_requiref(lua, library.name, library.func, 1);
    lua_pop(lua, 1);
  }
  open_patterns(lua);
  lua_register(lua, "tonumber", to_number);
  guard(lua, LUA_GNAME, "pcall", guarded_pcall);
  guard(lua, "string", "rep", guarded_rep);
  for (const char* name : {"byte", "len", "lower", "reverse", "sub", "upper"})
    guard(lua, "string", name, with_text);
  guard(lua, "string", "char", with_integers<1>);
  guard(lua, "table", "insert", guarded_insert);
  guard(lua, "table", "remove", guarded_remove);
  guard(lua, "table", "sort", guarded_list);
  guard(lua, "table", "unpack", with_integers<2>);

  if (luaL_loadbufferx(lua, prelude.data(), prelude.size(), "=library", "t") != LUA_OK) lua_error(lua);
  lua_insert(lua, -2);
  lua_pushstring(lua, joiner_name);
  lua_pushcfunction(lua, join);
  lua_call(lua, 3, 2);
}

}  // namespace geolru::server
