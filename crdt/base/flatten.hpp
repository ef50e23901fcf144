// crdt/base/flatten.hpp – GEOLRU_FLATTEN inlines every call in a function, except calls of `noinline`
// functions. That is slow to compile, so builds below -O2 define the macro as empty. Thread-safe.
#pragma once

#ifndef GEOLRU_FLATTEN
#define GEOLRU_FLATTEN [[gnu::flatten]]
#endif
