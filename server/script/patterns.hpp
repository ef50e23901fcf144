// server/script/patterns.hpp – keeps Lua's string patterns within a script's time. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>

namespace geolru::server {

enum class Search : std::uint8_t { plain, first_match, all_matches };

/// Lua's matcher backtracks, can take exponential time, and cannot be interrupted. So a search is first
/// rehearsed by this function, which takes the same steps but calls `check_time` regularly. If that never
/// throws, Lua's own search takes about as long again, and alone decides the results and errors.
///
/// Returns the number of matches. A malformed pattern ends the rehearsal where Lua would report it.
std::size_t rehearse_search(std::string_view subject, std::size_t start, std::string_view pattern,
                            Search search, bool is_anchored, const std::function<void()>& check_time);

}  // namespace geolru::server
