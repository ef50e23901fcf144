// lib/config/ranges.hpp – checks that the values of options are valid. Thread-safe.
//
// Each check throws std::invalid_argument, with a message that names the option and says what to do. `member` is
// the option's name within Options.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include <geolru/options.hpp>

#include "crdt/store/options.hpp"
#include "gossip/core/address.hpp"

namespace geolru {

[[noreturn]] void refuse(const std::string& why);
[[nodiscard]] bool is_replicated(const Options& options);

/// Requires a positive duration of at most `max`. `alternative` is appended to the message.
void check_duration(const char* member, crdt::Ms duration, crdt::Ms max, const char* alternative = "");
void check_name(const char* member, std::string_view name);
/// Returns the parsed address.
gossip::HostPort check_address(const char* member, const std::string& address);
void check_capacity(const std::string& member, std::size_t bytes, const crdt::StoreOptions& store);

// Each of these checks one group of options.
void check_times(const Options& options);
void check_names(const Options& options);
void check_seeds(const Options& options);
void check_compression(const Options& options);

}  // namespace geolru
