// lib/config/misspelt_variables.cpp – finds environment variables that were probably meant as options.
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "crdt/base/text.hpp"
#include "lib/config/option_table.hpp"

namespace geolru {
namespace {

/// Returns whether at most `edits` insertions, deletions, replacements or swaps make the two equal.
bool is_within(std::string_view one, std::string_view other, int edits) {
  const auto same = static_cast<std::size_t>(std::ranges::mismatch(one, other).in1 - one.begin());
  one.remove_prefix(same);
  other.remove_prefix(same);
  if (edits == 0 || one.empty() || other.empty())
    return std::cmp_less_equal(one.size() + other.size(), edits);
  const bool is_swap = one.size() > 1 && other.size() > 1 && one[0] == other[1] && one[1] == other[0];
  return is_within(one.substr(1), other, edits - 1) || is_within(one, other.substr(1), edits - 1) ||
         is_within(one.substr(is_swap ? 2 : 1), other.substr(is_swap ? 2 : 1), edits - 1);
}

/// Returns the option that is closest to a lower-case name, or nothing. A short name may have only one
/// mistake, and a longer one may also be the first word of an option.
std::string_view closest_option(const std::string& name, std::span<const std::string_view> own_names) {
  const bool is_short = name.size() < 6;
  std::vector<std::string_view> options = option_names();
  options.insert(options.end(), {"secret", "url"});
  options.append_range(own_names);
  for (int edits = 0; edits <= (is_short ? 1 : 2); ++edits) {
    for (const std::string_view option : options) {
      if (is_within(name, option, edits)) return option;
    }
  }
  const auto longer =
      std::ranges::find_if(options, [&](std::string_view each) { return each.starts_with(name + '_'); });
  return is_short || longer == options.end() ? std::string_view{} : *longer;
}

}  // namespace

std::vector<std::string> misspelt_variables(std::span<const std::string_view> own_names) {
  constexpr std::string_view prefix = "geolru_";
  std::vector<std::string> warnings;
  for (char** each = environ; each != nullptr && *each != nullptr; ++each) {
    const std::string_view assignment{*each}, variable = assignment.substr(0, assignment.find('='));
    if (text::lower(variable.substr(0, prefix.size())) != prefix) continue;
    const std::string_view option = closest_option(text::lower(variable.substr(prefix.size())), own_names);
    if (option.empty() || variable == variable_of(option)) continue;
    warnings.push_back("the variable " + text::quote(variable) + " is ignored; for the option " +
                       std::string{option} + ", set " + variable_of(option));
  }
  return warnings;
}

}  // namespace geolru
