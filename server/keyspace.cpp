#include "server/keyspace.hpp"

#include <optional>

#include "server/databases.hpp"

namespace geolru::server {

Keyspace::Keyspace(Cache& cache, Tracking& tracking, const Options& options)
    : cache_{cache},
      tracking_{tracking},
      rules_{.max_ttl = options.max_ttl, .standard_ttl = options.ttl.value_or(options.max_ttl)} {}

void Keyspace::commit(Client& writer, const DraftsByKey& drafts) {
  for (const auto& [key, draft] : drafts)
    if (draft.change() != Draft::Change::none) check_size("key", key.size(), key_bytes_max);
  for (const auto& [key, draft] : drafts) commit(writer, key, draft);
}

void Keyspace::commit(Client& writer, std::string_view key, const Draft& draft) {
  if (draft.change() == Draft::Change::none) return;
  if (draft.change() == Draft::Change::erased) return note_write(writer, cache_.erase(key), key);
  const std::string_view value = *draft.value(draft.type());
  Lifetime lifetime = draft.lifetime();
  const bool is_kept = lifetime.kind == Lifetime::Kind::kept;
  if (draft.change() == Draft::Change::replaced && !is_kept)
    return note_write(writer, cache_.set(key, value, options_for(database_of(key), lifetime, draft.tags())),
                      key);

  if (is_kept && draft.expiry()->is_persistent) lifetime.kind = Lifetime::Kind::persistent;
  SetOptions options = options_for(database_of(key), lifetime, {});
  options.tags.clear();  // The entry keeps its tags only if the options have none.
  // A write of another node that has arrived since the command read the key counts as the later one.
  const auto unless_overtaken = [&](std::optional<std::string_view> held) {
    return held == draft.seen()->value.view() ? std::optional<std::string>{value} : std::nullopt;
  };
  if (const auto token = cache_.update(key, *draft.seen(), unless_overtaken, options))
    note_write(writer, *token, key);
}

void Keyspace::set_many(Client& writer, std::span<const Entry> entries, Lifetime lifetime) {
  writer.last_write = cache_.set_many(entries, options_for(writer.database, lifetime, {}));
  if (!tracking_.is_active()) return;
  for (const Entry& entry : entries) tracking_.on_write(entry.first, writer);
}

void Keyspace::erase_tag(Client& writer, std::string_view tag) { writer.last_write = cache_.erase_tag(tag); }

void Keyspace::flush(Client& writer, unsigned database) {
  writer.last_write = database == 0 ? cache_.clear() : cache_.erase_tag(database_tag(database));
  tracking_.invalidate_all();
}

SetOptions Keyspace::options_for(unsigned database, Lifetime lifetime, std::vector<std::string> tags) const {
  SetOptions options;
  options.keep_ttl = lifetime.kind == Lifetime::Kind::kept;
  options.stale_if_error = Ms::zero();  // Only loaders can use an expired value, and clients have none.
  if (!options.keep_ttl && lifetime.kind != Lifetime::Kind::standard) options.ttl = rules_.ttl_of(lifetime);
  options.tags = std::move(tags);
  if (database != 0) options.tags.push_back(database_tag(database));
  return options;
}

void Keyspace::note_write(Client& writer, WriteToken token, std::string_view key) {
  writer.last_write = token;
  if (tracking_.is_active()) tracking_.on_write(key, writer);
}

}  // namespace geolru::server
