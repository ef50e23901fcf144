// lib/prefix_types.cpp – see prefix_types.hpp.
#include "lib/prefix_types.hpp"

#include <functional>
#include <memory>
#include <utility>

#include "crdt/text.hpp"
#include "lib/cache_impl.hpp"

namespace geolru {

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

void Cache::note_type(std::string_view prefix, std::string_view type) {
  if (!impl_) return;  // A forked child may construct a TypedCache, though it cannot use it.
  if (std::optional<std::string> warning = impl_->prefix_types.note(prefix, type))
    impl_->loop.log({gossip::Severity::warning, std::move(*warning)});
}

}  // namespace geolru
