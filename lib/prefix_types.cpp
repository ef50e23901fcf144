#include "lib/prefix_types.hpp"

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <utility>

#include "crdt/base/mix.hpp"
#include "crdt/base/text.hpp"
#include "lib/cache_impl.hpp"

namespace geolru {
namespace {

/// Returns whether the same use has been noted recently. Programs may construct a TypedCache for
/// every request, and those repetitions should take no lock.
bool is_repeated_use(const Cache* cache, std::string_view prefix, std::string_view type) {
  static constinit std::array<std::atomic<std::uint64_t>, 1'024> recent{};
  const std::hash<std::string_view> hash;
  // The number of registrations tells apart the caches that have had one address.
  std::uint64_t use = crdt::mix(ForkRegistration::count());
  for (const std::size_t part : {std::hash<const Cache*>{}(cache), hash(prefix), hash(type)})
    use = crdt::mix(use ^ part);
  std::atomic<std::uint64_t>& slot = recent[use % recent.size()];
  return slot.load(std::memory_order_relaxed) == use || slot.exchange(use, std::memory_order_relaxed) == use;
}

}  // namespace

std::optional<std::string> PrefixTypes::note(std::string_view prefix, std::string_view type) {
  const std::size_t hash = std::hash<std::string_view>{}(prefix);
  const crdt::Lock lock{mutex_};
  const auto known = by_prefix_hash_.find(hash);
  if (known == by_prefix_hash_.end()) {
    if (by_prefix_hash_.size() < prefixes_max) by_prefix_hash_.emplace(hash, FirstUse{std::string{type}});
    return std::nullopt;
  }
  FirstUse& first = known->second;
  if (first.type == type || std::exchange(first.has_warned, true)) return std::nullopt;
  return "TypedCache<" + first.type + "> and TypedCache<" + std::string{type} + "> have the same prefix " +
         text::quote(prefix) + ", so one may misread the values of the other; give each type its own prefix";
}

void Cache::note_type(const Cache* cache, std::string_view prefix, std::string_view type) {
  // A TypedCache may be constructed before its Cache, as an earlier member of the same struct.
  if (is_repeated_use(cache, prefix, type) || !ForkRegistration::exists_for(cache)) return;
  if (std::optional<std::string> warning = cache->impl_->prefix_types.note(prefix, type))
    cache->impl_->loop.log({gossip::Severity::warning, std::move(*warning)});
}

}  // namespace geolru
