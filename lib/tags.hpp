// lib/tags.hpp – converts the application's tag names. Thread-safe.
#pragma once

#include <span>
#include <stdexcept>
#include <string>

#include "crdt/store/caller_store.hpp"

namespace geolru {

/// Adds the named tags to `tags`. Throws std::invalid_argument if that makes too many distinct ones.
inline void add_tags(crdt::Tags& tags, const crdt::CallerStore& store, std::span<const std::string> names) {
  for (const std::string& name : names) {
    if (tags.add(store.tag(name))) continue;
    throw std::invalid_argument{"geolru: an entry has at most " + std::to_string(crdt::Tags::size_max) +
                                " different tags, those of its loader included"};
  }
}

}  // namespace geolru
