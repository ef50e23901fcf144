#include "server/keys/keyspace.hpp"

#include <algorithm>
#include <array>

#include "crdt/base/text.hpp"
#include "server/base/databases.hpp"
#include "server/base/log.hpp"

namespace geolru::server {

namespace {

/// Minimum timeout of a call to a decider. Timeouts must be rare, because a client that retries the command
/// may apply it twice. The value exceeds a busy host's delays and the 3 s needed to replace a silent decider.
constexpr Ms decider_timeout_min{4'000};

/// A command that has another way waits this long for a decider.
constexpr Ms impatient_timeout{100};

EntryChange::Kind kind_of(Draft::Change change) {
  using Kind = EntryChange::Kind;
  constexpr std::array kinds{Kind::keep, Kind::expire, Kind::amend, Kind::set, Kind::erase};
  return kinds.at(static_cast<std::size_t>(change));
}

/// Returns the size of the longest prefix in `items` that the key has, or -1.
std::ptrdiff_t longest_match(const std::vector<std::string>& items, std::string_view key) {
  std::ptrdiff_t longest = -1;
  for (std::string_view prefix : items) {
    if (prefix.ends_with('*')) prefix.remove_suffix(1);
    if (key.starts_with(prefix)) longest = std::max(longest, std::ssize(prefix));
  }
  return longest;
}

}  // namespace

Keyspace::Keyspace(Cache& cache, Tracking& tracking, const Settings& settings)
    : cache_{cache},
      tracking_{tracking},
      options_{settings.cache},
      atomic_options_{.timeout = std::max(settings.cache.fetch_timeout, decider_timeout_min),
                      .alone_if_unreachable = settings.decide_alone,
                      .renews_fully = true,
                      .has_fetched = true,
                      .confirm = false},
      session_slack_{settings.session_slack},
      confirms_writes_{settings.cache.confirm_writes} {}

ExpiryRules Keyspace::rules() const {
  const Ms max_ttl = cache_.max_ttl();
  return {.max_ttl = max_ttl, .standard_ttl = std::min(options_.ttl.value_or(max_ttl), max_ttl)};
}

void Keyspace::check_keys(const DraftsByKey& drafts) {
  for (const auto& [key, draft] : drafts)
    if (draft.change() != Draft::Change::none) check_size("key", key.size(), key_bytes_max);
}

bool Keyspace::is_session(std::string_view key) const {
  return longest_match(options_.session_keys, key) > longest_match(options_.database_keys, key);
}

void Keyspace::set_lifetime(Drafts& drafts, std::string_view key, Lifetime lifetime) const {
  Draft& draft = drafts.at(key, true);
  has_slack(key) && is_slight_renewal(draft, lifetime) ? drafts.note_skipped_renewal()
                                                       : draft.set_lifetime(lifetime);
}

bool Keyspace::is_slight_renewal(const Draft& draft, Lifetime lifetime) const {
  constexpr int ttl_share = 16;
  // If an earlier command has changed the key, the commit writes it anyway, so skipping would save nothing.
  if (!draft.seen() || draft.change() != Draft::Change::none) return false;
  if (lifetime.kind != Lifetime::Kind::limited || lifetime.is_over()) return false;
  const Expiry old = rules().expiry_of(*draft.seen());
  if (old.is_persistent) return false;
  const Ms now = unix_time(), ttl = rules().ttl_of(lifetime), latest = latest_expiry(*draft.seen(), ttl, now);
  // An absolute deadline is exact, so it is skipped only if `max_ttl` lets the write add nothing.
  if (lifetime.ends_at) return *lifetime.ends_at > latest && latest == old.at;
  const Ms added = std::min(now + ttl, latest) - old.at;
  return added >= Ms::zero() && added < session_slack_ && added * ttl_share < ttl;
}

Ms Keyspace::latest_expiry(const FetchedEntry& entry, Ms ttl, Ms now) const {
  const Ms reach = std::min(cache_.max_ttl(), exact_ttl_max);
  if (ttl > reach || entry.expires - entry.written > reach) return Ms::max();
  // See `AtomicOptions::renews_fully`. An ordinary write counts from now, and any other from the entry's version.
  const bool is_ordinary = options_.listen.empty() || entry.expires - entry.written <= options_.max_drift;
  const Ms written = std::chrono::floor<Ms>(entry.written.time_since_epoch());
  return std::max(written, is_ordinary ? now : now - reach / 16) + reach - Ms{1};
}

bool Keyspace::is_row(std::string_view key) const {
  return longest_match(options_.database_keys, key) > longest_match(options_.session_keys, key);
}

std::string Keyspace::name_to_log(std::string_view key) const {
  const std::ptrdiff_t listed =
      std::max(longest_match(options_.session_keys, key), longest_match(options_.kept_keys, key));
  const std::string name =
      text::quote(client_key(listed < 0 ? key : key.substr(0, static_cast<std::size_t>(listed))));
  return (listed < 0 ? "" : "with the prefix ") + name + " in database " + std::to_string(database_of(key));
}

void Keyspace::require_sessions(std::span<const std::string_view> keys) const {
  for (const std::string_view key : keys) {
    if ((is_session(key) || longest_match(options_.kept_keys, key) >= 0) &&
        cache_.presence(key) == KeyPresence::withheld)
      throw CommandError{
          "TRYAGAIN the key is from a snapshot that is not confirmed yet; start the missing servers"};
  }
}

void Keyspace::commit(Client& writer, std::string_view key, const Draft& draft) {
  if (draft.change() == Draft::Change::none) return;
  if (draft.change() == Draft::Change::erased) return erase(writer, key);
  auto [change, options] = swap_for(key, draft);
  note_write(writer, cache_.set(key, change.value, options.set), key, false, draft.is_large());
  // `set` takes only a TTL, which counts from the write's stamp. If the client gave an absolute expiry, the
  // stored expiry may therefore be about 1 ms off. The swap below corrects the expiry.
  const std::optional<FetchedEntry> written =
      change.expires && draft.lifetime().ttl <= exact_ttl_max ? cache_.peek(key) : std::nullopt;
  if (!written || written->expires == *change.expires || written->value.view() != change.value) return;
  options.alone = true;
  options.set.reach = Reach::region;
  options.timeout = Ms{1};
  note_token(writer, cache_.swap(key, written, change, options).token, false, draft.is_large());
}

std::pair<EntryChange, AtomicOptions> Keyspace::swap_for(std::string_view key, const Draft& draft) const {
  EntryChange change{.kind = draft.creates() ? EntryChange::Kind::amend : kind_of(draft.change()),
                     .keeps_ttl = draft.lifetime().kind == Lifetime::Kind::kept,
                     .keeps_tags = draft.keeps_tags(),
                     .is_add = draft.is_add() && is_session(key),
                     .is_save = draft.is_save()};
  if (change.kind == EntryChange::Kind::amend || change.kind == EntryChange::Kind::set)
    change.value = *draft.value(draft.type());
  AtomicOptions options = options_of_swap(draft, change.value.size());
  options.set = options_for(database_of(key), draft.lifetime(), draft.tags());
  options.set.is_hash = draft.type() == Type::hash || draft.is_emptied();
  if (change.kind == EntryChange::Kind::amend && !options_.listen.empty() && !draft.is_large()) {
    if (draft.type() == Type::hash) change.edited_fields = draft.edited_fields();
    options.spelling = draft.all_added() ? Spelling::decimal : Spelling::none;
    options.added = draft.all_added().value_or(0);
  }
  if (const Lifetime lifetime = draft.lifetime();
      lifetime.ends_at && lifetime.ttl == rules().ttl_of(lifetime))
    change.expires = std::chrono::system_clock::time_point{*lifetime.ends_at};
  return {change, std::move(options)};
}

AtomicOptions Keyspace::options_of_swap(const Draft& draft, std::size_t value_bytes) const {
  AtomicOptions options = atomic_options_;
  // A decider that runs geolru 0.3 rejects large values, so this node may have to decide the write itself.
  if (std::max(value_bytes, draft.seen() ? draft.seen()->value.size() : 0) > small_bytes_max)
    options.alone_if_unreachable = true;
  return options;
}

std::pair<EntryChange, AtomicOptions> Keyspace::swap_for(std::string_view key, const Draft& draft,
                                                         std::optional<std::int64_t> added,
                                                         Lifetime lifetime) const {
  AtomicOptions options = options_of_swap(draft, 0);
  options.set = options_for(database_of(key), lifetime, {});
  return {EntryChange{.kind = added ? EntryChange::Kind::increment : EntryChange::Kind::expire,
                      .keeps_ttl = lifetime.kind == Lifetime::Kind::kept,
                      .amount = added.value_or(0),
                      .is_unconditional = true},
          std::move(options)};
}

AtomicOptions Keyspace::impatient_options() const {
  AtomicOptions options = atomic_options_;
  options.timeout = impatient_timeout;
  options.alone_if_unreachable = false;
  return options;
}

std::pair<EntryChange, AtomicOptions> Keyspace::swap_for_erase() const {
  AtomicOptions options = impatient_options();
  options.has_fetched = false;
  if (options_.fetch_timeout > Ms::zero())
    options.timeout = std::min(impatient_timeout, options_.fetch_timeout);
  return {{.kind = EntryChange::Kind::erase,
           .is_unconditional = true,
           .is_impatient = true,
           .needs_no_value = true},
          std::move(options)};
}

void Keyspace::end_reservation(std::string_view key, std::uint64_t turn) const {
  if (turn == 0) return;
  AtomicOptions options = atomic_options_;
  options.alone_if_unreachable = false;
  cache_.swap_async(key, std::nullopt, {.turn = turn, .is_unconditional = true, .needs_no_value = true}, {},
                    options);
}

void Keyspace::set_many(Client& writer, std::span<const Entry> entries, Lifetime lifetime) {
  note_token(writer, cache_.set_many(entries, options_for(writer.database, lifetime, {})));
  for (const auto& [key, value] : writer.seen.is_active() ? entries : std::span<const Entry>{}) {
    writer.seen.forget(key);
    if (!writer.seen.remembers(rules().ttl_of(lifetime))) continue;
    std::size_t bytes = 0;
    Draft draft{std::nullopt, rules(), bytes};
    draft.replace(Type::string, std::string{value}, lifetime);
    writer.seen.note(key, draft);
  }
  if (!tracking_.is_active()) return;
  for (const Entry& entry : entries) tracking_.on_write(entry.first, writer);
}

void Keyspace::erase_tag(Client& writer, std::string_view tag) {
  note_token(writer, cache_.erase_tag(tag));
  writer.seen.forget_all();
}

void Keyspace::flush(Client& writer, std::optional<unsigned> database) {
  note_token(writer, database ? cache_.erase_tag(database_tag(*database)) : cache_.clear());
  writer.seen.forget_all();
  tracking_.invalidate_all();
}

SetOptions Keyspace::options_for(unsigned database, Lifetime lifetime, std::vector<std::string> tags) const {
  SetOptions options;
  options.stale_if_error = Ms::zero();  // Only loaders can use an expired value, and clients have none.
  options.stays_limited = lifetime.kind == Lifetime::Kind::limited;
  if (options.stays_limited) options.ttl = lifetime.ttl;
  if (lifetime.kind == Lifetime::Kind::persistent || (!options.ttl && !options_.ttl))
    options.ttl = cache_.max_ttl();
  options.tags = std::move(tags);
  if (database != 0) options.tags.push_back(database_tag(database));
  return options;
}

void Keyspace::note_token(Client& writer, WriteToken token, bool is_confirmed, bool is_large) const {
  if (std::exchange(writer.has_waited, false)) writer.writes.clear();
  writer.writes.add(token);
  if (confirms_writes_ && !is_confirmed) writer.unconfirmed_writes.add(token, is_large);
}

void Keyspace::note_write(Client& writer, WriteToken token, std::string_view key, bool is_confirmed,
                          bool is_large) {
  note_token(writer, token, is_confirmed, is_large);
  if (tracking_.is_active()) tracking_.on_write(key, writer);
}

}  // namespace geolru::server
