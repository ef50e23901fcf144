// geolru/version.hpp – the version of these headers: docs/reference/guarantees.md says what it promises.
#pragma once

#define GEOLRU_VERSION_MAJOR 0
#define GEOLRU_VERSION_MINOR 10
#define GEOLRU_VERSION_PATCH 0
#define GEOLRU_VERSION "0.10.0"
