// geolru/kj_compat.hpp – operators without which g++ and clang from version 16 cannot compile the headers of
// Cap'n Proto before 1.0. Include it before those headers. geolru/capnp.hpp and geolru's own build do so.
#pragma once

#include <capnp/common.h>
#include <kj/string.h>

#if CAPNP_VERSION_MAJOR == 0 && (__GNUC__ >= 16 || (defined(__clang__) && __clang_major__ >= 16))
namespace kj {

// The operators are templates so that they do not clash with a program's own definitions.
template <typename = void>
bool operator==(const char* left, const StringPtr& right) {
  return right == StringPtr(left);
}
template <typename = void>
bool operator!=(const char* left, const StringPtr& right) {
  return !(right == StringPtr(left));
}

}  // namespace kj
#endif
