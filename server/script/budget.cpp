#include "server/script/budget.hpp"

#include <lua.hpp>

#include <cstdlib>
#include <utility>

namespace geolru::server {

void* Budget::allocate(void* budget, void* block, std::size_t old_bytes, std::size_t new_bytes) {
  Budget& self = *static_cast<Budget*>(budget);
  if (block == nullptr) old_bytes = 0;  // Lua passes the kind of the new object instead.
  if (new_bytes == 0) {
    std::free(block);
    self.bytes_ -= old_bytes;
    return nullptr;
  }
  const bool grows = new_bytes > old_bytes;
  const bool fits = !grows || (new_bytes <= self.limits_.memory_bytes &&
                               self.bytes_of_run() + (new_bytes - old_bytes) <= self.limits_.memory_bytes);
  void* const moved = fits ? std::realloc(block, new_bytes) : nullptr;
  if (moved == nullptr) {
    // After a first refusal, Lua collects its garbage and asks for the same size again.
    self.may_be_repeated_ = std::exchange(self.refused_bytes_, new_bytes) == 0;
    return nullptr;
  }
  if (self.may_be_repeated_ && new_bytes == self.refused_bytes_) self.refused_bytes_ = 0;
  self.bytes_ += new_bytes - old_bytes;
  return moved;
}

Budget& Budget::of(lua_State* lua) {
  void* budget = nullptr;
  lua_getallocf(lua, &budget);
  return *static_cast<Budget*>(budget);
}

void Budget::begin_run() {
  bytes_before_ = bytes_;
  refused_bytes_ = 0;
  began_ = std::chrono::steady_clock::now();
  failure_.clear();
}

void Budget::check(lua_State* lua) {
  if (refused_bytes_ != 0 || !failure_.empty()) fail(lua, failure());
  if (std::chrono::floor<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began_) >=
      limits_.time)
    fail(lua, "ERR the script needs more time than script_timeout (" + std::to_string(limits_.time.count()) +
                  " ms)");
}

void Budget::fail(lua_State* lua, std::string error) {
  failure_ = std::move(error);
  lua_checkstack(lua, 1);
  lua_pushnil(lua);
  lua_error(lua);
  std::abort();  // lua_error does not return.
}

std::string Budget::failure() const {
  if (!failure_.empty() || refused_bytes_ == 0) return failure_;
  return "ERR the script needs more memory than max_script_bytes (" + std::to_string(limits_.memory_bytes) +
         ")";
}

}  // namespace geolru::server
