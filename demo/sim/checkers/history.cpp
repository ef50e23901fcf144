// demo/sim/checkers/history.cpp – see history.hpp.
#include "demo/sim/checkers/history.hpp"

#include <algorithm>

namespace geolru::sim {

void History::add(const Write& write) {
  std::vector<Entry>& entries = entries_[write.hash];
  if (entries.empty()) keys_.push_back(write.hash);
  entries.insert(std::ranges::upper_bound(entries, write.version(), {}, &Entry::version), {write});
  std::vector<Logged>& log = logs_[write.stamp.origin];
  log.insert(std::ranges::upper_bound(log, write.stamp.hlc, {}, &Logged::stamp),
             {write.stamp.hlc, write.hash});
  by_id_[write.id] = {write.hash, write.version()};
}

std::span<const History::Entry> History::entries_of(KeyHash key) const {
  const auto it = entries_.find(key);
  return it == entries_.end() ? std::span<const Entry>{} : it->second;
}

History::Entry* History::entry(KeyHash hash, Version version) {
  if (!contains(hash)) return nullptr;
  std::vector<Entry>& entries = entries_.at(hash);
  const auto it = std::ranges::lower_bound(entries, version, {}, &Entry::version);
  return it != entries.end() && it->write.version() == version ? &*it : nullptr;
}

const Write* History::find(KeyHash hash, Version version) const {
  const Entry* found = const_cast<History*>(this)->entry(hash, version);
  return found ? &found->write : nullptr;
}

const Write* History::by_id(std::uint64_t id) const {
  const auto it = by_id_.find(id);
  return it == by_id_.end() ? nullptr : find(it->second.first, it->second.second);
}

Hlc History::last_of(Origin origin) const {
  const auto log = logs_.find(origin);
  return log == logs_.end() ? Hlc{} : log->second.back().stamp;
}

void History::seen(KeyHash hash, Version version) {
  if (lost_ == 0) return;
  Entry* found = entry(hash, version);
  if (!found || !found->lost) return;
  found->lost = false;
  --lost_;
}

}  // namespace geolru::sim
