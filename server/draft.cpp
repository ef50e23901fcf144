#include "server/draft.hpp"

#include <algorithm>
#include <utility>

#include "server/client.hpp"

namespace geolru::server {

Ms unix_time() { return std::chrono::floor<Ms>(std::chrono::system_clock::now().time_since_epoch()); }

Expiry ExpiryRules::expiry_of(const FetchedEntry& entry) const {
  return {.at = std::chrono::floor<Ms>(entry.expires.time_since_epoch()),
          .left = entry.ttl,
          .is_persistent = entry.expires - entry.written >= max_ttl};
}

Ms ExpiryRules::ttl_of(Lifetime lifetime) const {
  if (lifetime.kind == Lifetime::Kind::limited)
    return std::min(lifetime.ttl, std::max(max_ttl - Ms{1}, Ms{1}));
  return lifetime.kind == Lifetime::Kind::persistent ? max_ttl : standard_ttl;
}

void check_size(std::string_view what, std::size_t bytes, std::size_t bytes_max) {
  if (bytes > bytes_max)
    throw CommandError{"ERR the " + std::string{what} + " has " + std::to_string(bytes) + " bytes; at most " +
                       std::to_string(bytes_max) + " are allowed"};
}

Draft::Draft(std::optional<FetchedEntry> seen, ExpiryRules rules)
    : seen_{std::move(seen)}, rules_{rules}, type_{seen_ ? Type::string : Type::none} {}

std::optional<std::string_view> Draft::value(Type wanted) const {
  if (!exists()) return std::nullopt;
  if (type_ != wanted) throw CommandError{std::string{wrong_type}};
  return change_ == Change::none || change_ == Change::lifetime ? seen_->value.view() : value_;
}

std::optional<Expiry> Draft::expiry() const {
  if (!exists()) return std::nullopt;
  if (lifetime_.kind == Lifetime::Kind::kept) return rules_.expiry_of(*seen_);
  const Ms ttl = rules_.ttl_of(lifetime_);
  return Expiry{.at = unix_time() + ttl, .left = ttl, .is_persistent = ttl >= rules_.max_ttl};
}

void Draft::replace(Type type, std::string value, Lifetime lifetime, std::vector<std::string> tags) {
  if (lifetime.is_over()) return erase();
  check_size("value", value.size(), value_bytes_max);
  const bool is_kept = lifetime.kind == Lifetime::Kind::kept;
  if (!is_kept || !exists()) {
    lifetime_ = is_kept ? Lifetime{} : lifetime;
    tags_ = std::move(tags);
  }
  change_ = Change::replaced;
  type_ = type;
  value_ = std::move(value);
}

void Draft::amend(Type type, std::string value) {
  const bool derives_from_seen = exists() && change_ != Change::replaced;
  replace(type, std::move(value), {Lifetime::Kind::kept});
  if (derives_from_seen) change_ = Change::amended;
}

void Draft::set_lifetime(Lifetime lifetime) {
  if (lifetime.is_over()) return erase();
  lifetime_ = lifetime;
  if (change_ == Change::none) change_ = Change::lifetime;
}

void Draft::erase() {
  change_ = Change::erased;
  type_ = Type::none;
  value_.clear();
}

}  // namespace geolru::server
