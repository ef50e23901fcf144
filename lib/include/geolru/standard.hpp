// geolru/standard.hpp – stops a compiler whose language standard is too old, with a single error.
#pragma once

// A missing file ends the compilation. After #error, the compiler would go on to report every use of C++20.
#if __cplusplus <= 201703L
#include <geolru needs C++20. Compile with -std=c++20, or use the C API of geolru.h>
#endif
