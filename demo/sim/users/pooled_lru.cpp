// demo/sim/users/pooled_lru.cpp – see pooled_lru.hpp.
#include "demo/sim/users/pooled_lru.hpp"

#include <iterator>

namespace geolru::sim {

bool PooledLru::read(crdt::KeyHash key, Us now, Us ttl) {
  const auto held = entries_by_key_.find(key);
  if (held != entries_by_key_.end() && held->second->expires > now) {
    by_use_.splice(by_use_.begin(), by_use_, held->second);
    return true;
  }
  write(key, now, ttl);
  return false;
}

void PooledLru::write(crdt::KeyHash key, Us now, Us ttl) {
  if (capacity_ == 0) return;
  erase(key);
  if (by_use_.size() == capacity_) evict_to_fit(now);
  by_use_.push_front({.key = key, .expires = now + ttl});
  entries_by_key_[key] = by_use_.begin();
  expirations_.insert({now + ttl, key});
}

void PooledLru::erase(crdt::KeyHash key) {
  if (const auto held = entries_by_key_.find(key); held != entries_by_key_.end()) drop(held->second);
}

void PooledLru::resize(std::size_t capacity) {
  capacity_ = capacity;
  while (by_use_.size() > capacity_) drop(std::prev(by_use_.end()));
}

void PooledLru::drop(Iterator entry) {
  expirations_.erase({entry->expires, entry->key});
  entries_by_key_.erase(entry->key);
  by_use_.erase(entry);
}

/// Of a full cache: drops an expired entry, or else the one used longest ago.
void PooledLru::evict_to_fit(Us now) {
  const auto& [expires, key] = *expirations_.begin();
  drop(expires <= now ? entries_by_key_.at(key) : std::prev(by_use_.end()));
}

}  // namespace geolru::sim
