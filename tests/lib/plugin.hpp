// tests/lib/plugin.hpp – what a library that uses the cache, and that a process loads and unloads, offers to the tests.
#pragma once

namespace geolru::test {

/// Thread-local data of the plugin itself: more than the static TLS that dlopen has to spare.
inline constexpr unsigned plugin_thread_local_bytes = 16 * 1024;

/// Uses two caches, linked over the loopback, from the calling thread and from two others. True if all went well.
using UseCaches = bool (*)();
/// The same on the calling thread alone, with a local cache.
using UseHere = bool (*)();
/// Begins to look up a name that is not there, and closes the cache without waiting for it.
using LookUp = void (*)();
/// Opens a global cache with `job_secret`, and writes the key "job".
using KeepCache = void (*)(const char* seed);

inline constexpr const char* job_secret = "the secret of jobs that exit";

}  // namespace geolru::test
