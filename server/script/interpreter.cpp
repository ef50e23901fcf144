// server/script/interpreter.cpp – Lua is built as C++ here, so its errors are exceptions and run destructors.
#include "server/script/interpreter.hpp"

#include <openssl/evp.h>
#include <openssl/sha.h>
#include <lua.hpp>

#include <algorithm>
#include <array>
#include <new>
#include <utility>
#include <vector>

#include "server/script/sandbox.hpp"
#include "server/script/source.hpp"
#include "server/script/values.hpp"

namespace geolru::server {
namespace {

constexpr const char* chunk_name = "@user_script";
constexpr int instructions_between_checks = 100;

std::string sha1_hex(std::string_view text) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::array<unsigned char, SHA_DIGEST_LENGTH> bytes{};
  static const EVP_MD* const sha1 = EVP_MD_fetch(nullptr, "SHA1", nullptr);  // It costs more than a digest.
  if (EVP_Digest(text.data(), text.size(), bytes.data(), nullptr, sha1, nullptr) != 1)
    throw CommandError{"ERR OpenSSL does not offer SHA-1, which names scripts"};
  std::string hex;
  for (const unsigned char byte : bytes) hex += {digits[byte >> 4], digits[byte & 15]};
  return hex;
}

// -- The table `redis` ---------------------------------------------------------------------------------

/// Appends the reply of the command that the arguments spell.
void run_command(lua_State* lua, Buffer& out) {
  Reply reply{out, Protocol::resp2};
  Budget& budget = Budget::of(lua);
  budget.check(lua);
  if (lua_gettop(lua) == 0)
    return reply.error("ERR Please specify at least one argument for this redis lib call");
  std::vector<std::string> numbers;
  numbers.reserve(static_cast<std::size_t>(lua_gettop(lua)));
  std::vector<std::string_view> words;
  std::size_t bytes = 0;
  for (int i = 1; i <= lua_gettop(lua); ++i) {
    if (lua_isstring(lua, i) == 0)
      return reply.error("ERR Lua redis lib command arguments must be strings or integers");
    const bool is_number = lua_type(lua, i) == LUA_TNUMBER;
    words.push_back(is_number ? numbers.emplace_back(number_as_argument(lua, i)) : checked_text(lua, i));
    bytes += words.back().size();
  }
  if (bytes > budget.limits().memory_bytes)
    budget.fail(lua, "ERR a command of the script is larger than max_script_bytes");
  const ScriptRun& run = **static_cast<const ScriptRun**>(lua_touserdata(lua, lua_upvalueindex(1)));
  try {
    run.call(words, out);
  } catch (const std::exception& problem) {
    budget.fail(lua, error_text(problem));
  }
}

template <bool Raises>
int redis_call(lua_State* lua) {
  Buffer out;
  run_command(lua, out);
  std::string_view reply = out.view();
  push_reply(lua, reply);
  return Raises && out.view().starts_with('-') ? lua_error(lua) : 1;
}

int error_reply(lua_State* lua) {
  std::string_view text = checked_text(lua, 1);
  text.remove_prefix(text.starts_with('-'));
  const bool has_code = text.contains(' ');
  push_tagged(lua, "err", (has_code ? "" : "ERR ") + std::string{text});
  return 1;
}

int status_reply(lua_State* lua) {
  push_tagged(lua, "ok", checked_text(lua, 1));
  return 1;
}

int sha1hex(lua_State* lua) {
  Budget::of(lua).check(lua);
  lua_pushstring(lua, sha1_hex(lua_isstring(lua, 1) != 0 ? checked_text(lua, 1) : "").c_str());
  return 1;
}

int set_protocol(lua_State* lua) {
  luaL_argcheck(lua, luaL_checkinteger(lua, 1) == 2, 1, "scripts get their replies in RESP2 only");
  return 0;
}

/// For functions that have no effect here, such as those that tune Redis' replication.
int succeed(lua_State* lua) {
  lua_pushboolean(lua, 1);
  return 1;
}

void push_redis(lua_State* lua, const ScriptRun** current) {
  constexpr auto functions = std::to_array<luaL_Reg>({{"call", redis_call<true>},
                                                      {"pcall", redis_call<false>},
                                                      {"error_reply", error_reply},
                                                      {"status_reply", status_reply},
                                                      {"sha1hex", sha1hex},
                                                      {"setresp", set_protocol},
                                                      {"replicate_commands", succeed},
                                                      {"set_repl", succeed},
                                                      {"log", succeed},
                                                      {nullptr, nullptr}});
  lua_newtable(lua);
  lua_pushlightuserdata(lua, static_cast<void*>(current));
  luaL_setfuncs(lua, functions.data(), 1);
  constexpr auto constants =
      std::to_array<std::pair<const char*, lua_Integer>>({{"LOG_DEBUG", 0},
                                                          {"LOG_VERBOSE", 1},
                                                          {"LOG_NOTICE", 2},
                                                          {"LOG_WARNING", 3},
                                                          {"REPL_NONE", 0},
                                                          {"REPL_AOF", 1},
                                                          {"REPL_REPLICA", 2},
                                                          {"REPL_SLAVE", 2},
                                                          {"REPL_ALL", 3},
                                                          {"REDIS_VERSION_NUM", redis_version_number}});
  for (const auto& [name, number] : constants) {
    lua_pushinteger(lua, number);
    lua_setfield(lua, -2, name);
  }
  lua_pushlstring(lua, redis_version.data(), redis_version.size());
  lua_setfield(lua, -2, "REDIS_VERSION");
}

// -- A run ---------------------------------------------------------------------------------------------

/// The message handler of a script. Returns the text of the error reply, in Redis' form.
int describe_error(lua_State* lua) {
  lua_Debug frame{};
  int line = 0;
  // Finding a frame takes a step for each level, and a stack overflow leaves very many.
  constexpr int levels_max = 16;
  for (int level = 1; line == 0 && level < levels_max && lua_getstack(lua, level, &frame) != 0; ++level)
    if (lua_getinfo(lua, "Sl", &frame) != 0 && std::string_view{frame.source} == chunk_name)
      line = frame.currentline;
  if (!lua_istable(lua, 1) || !push_field(lua, 1, "err", LUA_TSTRING))
    lua_pushfstring(lua, "ERR %s", lua_isstring(lua, 1) != 0 ? lua_tostring(lua, 1) : "unknown error");
  lua_pushfstring(lua, "%s script: %s, on %s:%d.", lua_tostring(lua, -1),
                  lua_tostring(lua, lua_upvalueindex(1)), chunk_name, line);
  return 1;
}

void set_list(lua_State* lua, const char* name, ScriptRun::Words words) {
  lua_createtable(lua, static_cast<int>(words.size()), 0);
  for (std::size_t i = 0; i < words.size(); ++i) {
    lua_pushlstring(lua, words[i].data(), words[i].size());
    lua_rawseti(lua, -2, static_cast<lua_Integer>(i) + 1);
  }
  lua_setfield(lua, -2, name);
}

}  // namespace

Interpreter::Interpreter(ScriptLimits limits)
    : budget_{limits}, lua_{lua_newstate(Budget::allocate, &budget_), lua_close} {
  lua_State* const lua = lua_.get();
  if (lua == nullptr) throw std::bad_alloc{};
  protect([&] {
    push_redis(lua, &current_);
    open_sandbox(lua);
    globals_ = luaL_ref(lua, LUA_REGISTRYINDEX);
    environment_ = luaL_ref(lua, LUA_REGISTRYINDEX);
  });
  const auto check_limits = [](lua_State* state, lua_Debug*) { Budget::of(state).check(state); };
  lua_sethook(lua, check_limits, LUA_MASKCOUNT, instructions_between_checks);
}

void Interpreter::protect(const std::function<void()>& step) {
  using Step = std::function<void()>;
  lua_State* const lua = lua_.get();
  budget_.begin_run();
  lua_pushcfunction(lua, [](lua_State* state) {
    (*static_cast<const Step*>(lua_touserdata(state, 1)))();
    return 0;
  });
  lua_pushlightuserdata(lua, const_cast<Step*>(&step));
  const int status = lua_pcall(lua, 1, 0, 0);
  std::string error = budget_.failure();
  if (error.empty() && status != LUA_OK) {
    const bool has_text = status == LUA_ERRRUN && lua_type(lua, -1) == LUA_TSTRING;
    error = has_text ? std::string{"ERR "} + lua_tostring(lua, -1) : "OOM the server is out of memory";
  }
  lua_settop(lua, 0);
  // Much garbage would raise the limit of the next run, which counts from the memory in use.
  if (budget_.bytes_of_run() > budget_.limits().memory_bytes / 16) lua_gc(lua, LUA_GCCOLLECT);
  if (!error.empty()) throw CommandError{error};
}

std::string Interpreter::load(std::string_view source) {
  check_size("script", source.size(), script_bytes_max);
  std::string digest = sha1_hex(source);
  if (const auto known = scripts_.find(digest); known != scripts_.end()) {
    known->second.last_use = ++uses_;
    return digest;
  }
  // The other flags of a first line such as "#!lua flags=no-writes" concern replicas and clusters.
  const std::string_view flags = source.substr(0, source.starts_with("#!lua") ? source.find('\n') : 0);
  source.remove_prefix(flags.size());
  const std::string adapted = adapt_source(source);
  Script script{.last_use = ++uses_, .may_write = !flags.contains("no-writes")};
  lua_State* const lua = lua_.get();
  protect([&] {
    if (luaL_loadbufferx(lua, adapted.data(), adapted.size(), chunk_name, "t") != LUA_OK)
      luaL_error(lua, "Error compiling script (new function): %s", lua_tostring(lua, -1));
    script.reference = luaL_ref(lua, LUA_REGISTRYINDEX);
    script.bytes = std::max(budget_.bytes_of_run(), source.size());
  });
  while (!scripts_.empty() &&
         (scripts_.size() == kept_scripts_max || kept_bytes_ + script.bytes > kept_bytes_max))
    forget(std::ranges::min_element(scripts_, {}, [](const auto& each) { return each.second.last_use; }));
  scripts_.emplace(digest, script);
  kept_bytes_ += script.bytes;
  return digest;
}

void Interpreter::forget(Scripts::iterator script) {
  luaL_unref(lua_.get(), LUA_REGISTRYINDEX, script->second.reference);
  kept_bytes_ -= script->second.bytes;
  scripts_.erase(script);
}

void Interpreter::forget_all() {
  while (!scripts_.empty()) forget(scripts_.begin());
  lua_gc(lua_.get(), LUA_GCCOLLECT);
}

void Interpreter::run(std::string_view digest, const ScriptRun& run, Buffer& out) {
  Script& script = scripts_.find(digest)->second;
  script.last_use = ++uses_;
  current_ = &run;
  lua_State* const lua = lua_.get();
  protect([&] {
    lua_rawgeti(lua, LUA_REGISTRYINDEX, globals_);
    set_list(lua, "KEYS", run.keys);
    set_list(lua, "ARGV", run.arguments);
    lua_pushlstring(lua, digest.data(), digest.size());
    lua_pushcclosure(lua, describe_error, 1);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, script.reference);
    // A script can assign to _ENV, so each run gets the environment anew, and none stays behind.
    const int function = lua_gettop(lua);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, environment_);
    lua_setupvalue(lua, function, 1);
    lua_pushvalue(lua, function);
    const int status = lua_pcall(lua, 0, 1, function - 1);
    lua_pushnil(lua);
    lua_setupvalue(lua, function, 1);
    budget_.check(lua);
    if (status == LUA_OK) return pop_result(lua, out, run.protocol);
    if (status != LUA_ERRRUN) budget_.fail(lua, "ERR the script has exhausted its memory or its stack");
    Reply{out, run.protocol}.error(checked_text(lua, -1));
  });
}

}  // namespace geolru::server
