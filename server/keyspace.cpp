// server/keyspace.cpp – see keyspace.hpp.
#include "server/keyspace.hpp"

#include <algorithm>

#include "server/databases.hpp"

namespace geolru::server {

Ms unix_time() { return std::chrono::floor<Ms>(std::chrono::system_clock::now().time_since_epoch()); }

std::optional<Expiry> Keyspace::expiry(std::string_view key) const {
  const std::optional<Ms> left = cache_.ttl(key);
  if (!left) return std::nullopt;
  const Why why = cache_.why(key);
  if (why.state != Why::State::served) return std::nullopt;
  return Expiry{.at = std::chrono::floor<Ms>(why.expires.time_since_epoch()),
                .left = *left,
                .is_persistent = why.expires - why.written >= max_ttl_};
}

void Keyspace::set(Client& writer, Entry entry, Lifetime lifetime, std::vector<std::string> tags) {
  const std::string_view key = entry.first;
  if (lifetime.is_over()) {
    erase(writer, key);
  } else if (lifetime.kind == Lifetime::Kind::kept) {
    const auto replace = [&](std::optional<std::string_view>) {
      return std::optional{std::string{entry.second}};
    };
    update(writer, key, lifetime, replace);
  } else {
    note_write(writer, cache_.set(key, entry.second, options_for(writer, lifetime, std::move(tags))), key);
  }
}

void Keyspace::set_many(Client& writer, std::span<const Entry> entries, Lifetime lifetime) {
  writer.last_write = cache_.set_many(entries, options_for(writer, lifetime, {}));
  if (!tracking_.is_active()) return;
  for (const Entry& entry : entries) tracking_.on_write(entry.first, writer);
}

bool Keyspace::change_lifetime(Client& writer, std::string_view key, Lifetime lifetime) {
  if (lifetime.is_over()) return erase(writer, key);
  return update(writer, key, lifetime,
                [](std::optional<std::string_view> value) { return std::optional<std::string>{value}; });
}

bool Keyspace::erase(Client& writer, std::string_view key) {
  const bool was_held = cache_.contains(key);
  note_write(writer, cache_.erase(key), key);
  return was_held;
}

void Keyspace::erase_tag(Client& writer, std::string_view tag) { writer.last_write = cache_.erase_tag(tag); }

void Keyspace::flush(Client& writer, unsigned database) {
  writer.last_write = database == 0 ? cache_.clear() : cache_.erase_tag(database_tag(database));
  tracking_.invalidate_all();
}

SetOptions Keyspace::options_for(const Client& writer, Lifetime lifetime,
                                 std::vector<std::string> tags) const {
  SetOptions options;
  options.keep_ttl = lifetime.kind == Lifetime::Kind::kept;
  options.stale_if_error = Ms::zero();  // Only loaders can use an expired value, and clients have none.
  if (lifetime.kind == Lifetime::Kind::persistent) options.ttl = max_ttl_;
  if (lifetime.kind == Lifetime::Kind::limited)
    options.ttl = std::min(lifetime.ttl, std::max(max_ttl_ - Ms{1}, Ms{1}));
  options.tags = std::move(tags);
  if (writer.database != 0) options.tags.push_back(database_tag(writer.database));
  return options;
}

void Keyspace::note_write(Client& writer, WriteToken token, std::string_view key) {
  writer.last_write = token;
  if (tracking_.is_active()) tracking_.on_write(key, writer);
}

}  // namespace geolru::server
