// server/script/interpreter.hpp – compiles, keeps and runs Lua scripts. It knows no commands. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "server/base/error.hpp"
#include "server/resp/reply.hpp"
#include "server/script/budget.hpp"

namespace geolru::server {

struct ScriptRun {
  using Words = std::span<const std::string_view>;
  Words keys;
  Words arguments;
  /// Runs a command of the script, and appends its reply or error in RESP2. An exception ends the script as an
  /// exceeded limit does.
  std::function<void(Words command, Buffer& reply)> call;
  Protocol protocol = Protocol::resp2;
};

class Interpreter {
 public:
  static constexpr std::size_t script_bytes_max = std::size_t{1} << 20;
  /// Beyond either limit, the scripts that were used longest ago are forgotten.
  static constexpr std::size_t kept_scripts_max = 1024;
  static constexpr std::size_t kept_bytes_max = std::size_t{16} << 20;

  explicit Interpreter(ScriptLimits limits);

  /// Compiles a script unless it is known, and returns its SHA-1 in lower case. Throws CommandError.
  std::string load(std::string_view source);
  [[nodiscard]] bool knows(std::string_view digest) const { return scripts_.contains(digest); }
  /// Returns false if the first line of a known script has the flag no-writes.
  [[nodiscard]] bool may_write(std::string_view digest) const {
    return scripts_.find(digest)->second.may_write;
  }
  [[nodiscard]] std::size_t script_count() const { return scripts_.size(); }
  void forget_all();

  /// Runs a known script, and appends its result or its own error to `out`. Throws CommandError if the script
  /// exceeds a limit; `out` may then end with a part of a reply.
  void run(std::string_view digest, const ScriptRun& run, Buffer& out);

 private:
  struct Script {
    int reference = 0;  ///< To the compiled function, in Lua's registry.
    std::size_t bytes = 0;
    std::uint64_t last_use = 0;
    bool may_write = true;
  };
  using Scripts = std::map<std::string, Script, std::less<>>;

  /// Runs `step` in protected mode. Throws CommandError if it raises an error or exceeds a limit.
  void protect(const std::function<void()>& step);
  void forget(Scripts::iterator script);

  Budget budget_;
  std::unique_ptr<lua_State, void (*)(lua_State*)> lua_;
  int environment_ = 0;  // References to the tables of open_sandbox.
  int globals_ = 0;
  const ScriptRun* current_ = nullptr;
  Scripts scripts_;
  std::size_t kept_bytes_ = 0;
  std::uint64_t uses_ = 0;
};

}  // namespace geolru::server
