// lib/load/blocking.hpp – runs loads and their loaders on the calling thread. Thread-safe.
#pragma once

#include <functional>

#include "lib/load/batch_load.hpp"

namespace geolru {

using LoadOne = std::function<std::optional<Loaded>(std::string_view)>;
using LoadMany =
    std::function<std::vector<std::pair<std::string, Loaded>>(std::span<const std::string_view>)>;

/// Loads one key, or with `refresh` refreshes the held value in `miss`. Returns KeyLoad::try_renew().
std::optional<Refreshes::Attempt> load_blocking(Core& core, const Miss& miss, const LoadOne& loader,
                                                const SetOptions& options,
                                                std::optional<Refreshes::Attempt> refresh = std::nullopt);
void load_many_blocking(Core& core, std::vector<Miss> misses, std::vector<DueHit> due, const LoadMany& loader,
                        const SetOptions& options);

}  // namespace geolru
