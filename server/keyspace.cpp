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

bool Keyspace::update(Client& writer, std::string_view key, Lifetime lifetime, const Change& change) {
  if (lifetime.kind == Lifetime::Kind::kept && expiry(key).value_or(Expiry{}).is_persistent)
    lifetime.kind = Lifetime::Kind::persistent;
  // An existing key keeps its tags only if the options have none, but a new key needs the tag of its
  // database. So an attempt is made for one of the two cases, and is repeated for the other if the guess was
  // wrong.
  SetOptions options = options_for(writer, lifetime, {});
  std::vector<std::string> other_tags = std::exchange(options.tags, {});
  for (bool expects_value = true;; expects_value = !expects_value) {
    bool is_expected = true;
    const auto change_if_expected = [&](std::optional<std::string_view> held) {
      is_expected = held.has_value() == expects_value;
      return is_expected ? change(held) : std::nullopt;
    };
    const std::optional<WriteToken> token = cache_.update(key, change_if_expected, options);
    if (token) note_write(writer, *token, key);
    if (is_expected) return token.has_value();
    options.tags.swap(other_tags);
  }
}

bool Keyspace::change_lifetime(Client& writer, std::string_view key, Lifetime lifetime) {
  if (lifetime.is_over()) {
    erase(writer, key);
    return true;
  }
  return update(writer, key, lifetime,
                [](std::optional<std::string_view> value) { return std::optional<std::string>{value}; });
}

void Keyspace::erase(Client& writer, std::string_view key) { note_write(writer, cache_.erase(key), key); }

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
