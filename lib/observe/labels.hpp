// lib/observe/labels.hpp – makes a user's text fit for the label of a metric.
#pragma once

#include <string>
#include <string_view>

namespace geolru {

/// Replaces each byte that is not valid UTF-8 with `\xNN`, because Prometheus rejects a whole scrape for one.
[[nodiscard]] std::string as_label(std::string_view text);

}  // namespace geolru
