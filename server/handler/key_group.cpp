#include "server/handler/key_group.hpp"

#include <algorithm>

#include "server/base/databases.hpp"

namespace geolru::server {
namespace {

/// A step copies the values that it changes, and must be done before its holds lapse.
constexpr std::size_t value_bytes_of_group_max = 2 * value_bytes_max;

}  // namespace

bool KeyGroup::add(const Command& command, Arguments arguments, const Cache& cache, unsigned database) {
  std::vector<std::string_view> names;
  command.keys.for_each(arguments, [&](std::string_view name) { names.push_back(name); });
  const auto is_new = [&](std::string_view name) { return !keys_.contains(name); };
  const auto added = static_cast<std::size_t>(std::ranges::count_if(names, is_new));
  const bool is_full = keys_.size() + added > keys_max_ || value_bytes_ > value_bytes_of_group_max;
  if (names.empty() || (added != 0 && is_full) || !std::ranges::all_of(names, is_plain_key)) return false;

  const Need need = command.need_of(arguments);
  const KeyUse use = is_erase(command)       ? KeyUse::erased
                     : need == Need::nothing ? KeyUse::overwritten
                                             : KeyUse::read;
  erased_last_.clear();
  for (const std::string_view name : names) {
    const auto [entry, is_first] = keys_.try_emplace(std::string{name}, Key{use});
    Key& key = entry->second;
    // Later commands see what the first has left of the key.
    key.use = std::max(key.use, std::min(use, KeyUse::overwritten));
    (command.has(Command::reads) ? key.is_read : key.is_written) = true;
    const bool expires_own_set = key.use != KeyUse::read && sets_expiry(command);
    needs_holds_ =
        needs_holds_ || (need == Need::rewrite && !expires_own_set) || (key.is_read && key.is_written);
    if (use == KeyUse::erased) erased_last_.emplace_back(name);
    const auto held = is_first ? cache.peek(database_prefix(database).append(name)) : std::nullopt;
    value_bytes_ += held ? held->value.size() : 0;
  }
  return true;
}

}  // namespace geolru::server
