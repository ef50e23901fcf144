// geolru/export.hpp – marks the symbols that the shared library exports. All other symbols are hidden.
#pragma once

#define GEOLRU_API __attribute__((visibility("default")))
