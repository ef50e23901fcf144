// gossip/wire/kj_compat.hpp – operators that Cap'n Proto before 1.0 lacks for clang and g++ from version 16,
// which cannot resolve `const char* == kj::StringPtr` in C++20. The build force-includes this header.
#pragma once

#include <kj/string.h>

namespace kj {
inline bool operator==(const char* left, const StringPtr& right) { return right == StringPtr(left); }
inline bool operator!=(const char* left, const StringPtr& right) { return !(right == StringPtr(left)); }
}  // namespace kj
