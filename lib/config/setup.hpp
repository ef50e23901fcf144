// lib/config/setup.hpp – translates the user's options for the layers below, after checking them.
// Apart from the clocks in cache.cpp, only this file asks the system for entropy and names.
#pragma once

#include <geolru/options.hpp>

#include "crdt/store/options.hpp"
#include "gossip/transport/loop.hpp"

namespace geolru {

struct Setup {
  crdt::Origin origin{};
  crdt::StoreOptions store;
  gossip::LoopOptions loop;
};

/// Throws std::invalid_argument, which names the fault and the remedy.
[[nodiscard]] Setup prepare(const Options& given);

/// Returns the reserve of a replicated store with this capacity.
[[nodiscard]] std::size_t reserve_for(const Options& options, std::size_t capacity_bytes);

/// 64 random bits, unique to this start of a cache; never 0.
[[nodiscard]] std::uint64_t draw_unique();

}  // namespace geolru
