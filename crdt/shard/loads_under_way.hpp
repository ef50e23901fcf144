// crdt/shard/loads_under_way.hpp – the running loads of one shard that are not void. A load becomes void when
// another record of its key arrives. Guarded by the shard's lock.
#pragma once

#include <algorithm>
#include <cstdint>
#include <unordered_map>

#include "crdt/limits.hpp"
#include "crdt/stamp.hpp"

namespace geolru::crdt {

class LoadsUnderWay {
 public:
  /// Registers a load. `held` is the key's version when the load begins. Returns the ticket to pass to
  /// `leave`, or 0 if the shard has too many loads, which makes this one void. If it throws std::bad_alloc,
  /// nothing has changed.
  [[nodiscard]] std::uint64_t enter(KeyHash hash, Version held) {
    if (good_.size() >= limits::loads_per_shard_max) return 0;
    if (spare_) spare_.key() = hash;
    const auto load = spare_ ? good_.insert(std::move(spare_)) : good_.emplace(hash, UnderWay{});
    load->second = {last_ticket_ + 1, held};
    return ++last_ticket_;
  }
  /// Unregisters a load. Returns false if the load was void.
  bool leave(KeyHash hash, std::uint64_t ticket) {
    const auto load = find(hash, ticket);
    if (load == good_.end()) return false;
    spare_ = good_.extract(load);
    return true;
  }
  /// Returns whether the load is under way and not void.
  [[nodiscard]] bool contains(KeyHash hash, std::uint64_t ticket) const {
    return find(hash, ticket) != good_.end();
  }

  /// Called for every record of a key, whether or not it wins. Voids the key's loads, except those that
  /// already held this version when they began.
  void record_came(KeyHash hash, Version version) {
    if (!good_.empty()) [[unlikely]]
      void_all_but(hash, version);
  }
  /// Voids the loads of all keys.
  void all_keys_came() { good_.clear(); }

 private:
  struct UnderWay {
    std::uint64_t ticket = 0;
    Version held;
  };
  using Loads = std::unordered_multimap<KeyHash, UnderWay>;

  [[nodiscard]] Loads::const_iterator find(KeyHash hash, std::uint64_t ticket) const {
    const auto [begin, end] = good_.equal_range(hash);
    const auto it = std::find_if(begin, end, [&](const auto& load) { return load.second.ticket == ticket; });
    return it == end ? good_.end() : it;
  }
  [[gnu::noinline]] void void_all_but(KeyHash hash, Version held) {
    const auto [begin, end] = good_.equal_range(hash);
    for (auto it = begin; it != end;) it = it->second.held == held ? std::next(it) : good_.erase(it);
  }

  Loads good_;              // Only the range of one key is ever iterated.
  Loads::node_type spare_;  // Saves the next load an allocation.
  std::uint64_t last_ticket_ = 0;
};

}  // namespace geolru::crdt
