// lib/prefix_types.cpp – see prefix_types.hpp.
#include "lib/prefix_types.hpp"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "crdt/mix.hpp"
#include "crdt/text.hpp"
#include "lib/cache_impl.hpp"

namespace geolru {
namespace {

using CacheSlots = std::array<std::atomic<const Cache*>, 8>;

/// Returns the slots that may hold this address. A free slot is null.
CacheSlots& slots_for(const Cache* cache) {
  static constinit std::array<CacheSlots, 64> table{};
  return table[crdt::mix(reinterpret_cast<std::uintptr_t>(cache)) % table.size()];
}

void replace_one_slot(CacheSlots& slots, const Cache* before, const Cache* after) {
  for (std::atomic<const Cache*>& slot : slots) {
    const Cache* expected = before;
    if (slot.compare_exchange_strong(expected, after)) return;
  }
}

}  // namespace

void LoggingCaches::add(const Cache* cache) { replace_one_slot(slots_for(cache), nullptr, cache); }

void LoggingCaches::remove(const Cache* cache) { replace_one_slot(slots_for(cache), cache, nullptr); }

bool LoggingCaches::contains(const Cache* cache) {
  return std::ranges::any_of(slots_for(cache), [cache](const auto& slot) { return slot.load() == cache; });
}

PrefixTypes::~PrefixTypes() {
  for (std::atomic<Use*>& bucket : buckets_) {
    for (Use* use = bucket.load(); use != nullptr;) delete std::exchange(use, use->next);
  }
}

PrefixTypes::Use* PrefixTypes::find_or_add(std::size_t prefix_hash, std::string_view type) {
  std::atomic<Use*>& bucket = buckets_[prefix_hash % buckets_.size()];
  std::unique_ptr<Use> added;
  for (Use* front = bucket.load();;) {
    for (Use* use = front; use != nullptr; use = use->next) {
      if (use->prefix_hash == prefix_hash) return use;
    }
    if (size_.load() >= prefixes_max) return nullptr;
    if (!added) added.reset(new Use{.prefix_hash = prefix_hash, .type = std::string{type}});
    added->next = front;
    if (bucket.compare_exchange_weak(front, added.get())) break;
  }
  ++size_;
  return added.release();
}

std::optional<std::string> PrefixTypes::note(std::string_view prefix, std::string_view type) {
  Use* const first = find_or_add(std::hash<std::string_view>{}(prefix), type);
  if (first == nullptr || first->type == type || first->has_warned.exchange(true)) return std::nullopt;
  return "TypedCache<" + first->type + "> and TypedCache<" + std::string{type} + "> have the same prefix " +
         text::quote(prefix) + ", so one may misread the values of the other; give each type its own prefix";
}

void Cache::note_type(const Cache* cache, std::string_view prefix, std::string_view type) {
  // An inherited cache in a forked child is listed, but empty.
  if (!LoggingCaches::contains(cache) || !cache->impl_) return;
  if (std::optional<std::string> warning = cache->impl_->prefix_types.note(prefix, type))
    cache->impl_->loop.log({gossip::Severity::warning, std::move(*warning)});
}

}  // namespace geolru
