#include "server/keys/draft.hpp"

#include <algorithm>
#include <utility>

#include "server/base/error.hpp"

namespace geolru::server {

Ms unix_time() { return std::chrono::floor<Ms>(std::chrono::system_clock::now().time_since_epoch()); }

Expiry ExpiryRules::expiry_of(const FetchedEntry& entry) const {
  const auto lifetime = entry.expires - entry.written;
  return {.at = std::chrono::floor<Ms>(entry.expires.time_since_epoch()),
          .left = entry.ttl,
          .is_persistent = lifetime == max_ttl || lifetime == other_max_ttl};
}

Ms ExpiryRules::ttl_of(Lifetime lifetime) const {
  if (lifetime.kind == Lifetime::Kind::limited)
    return std::min(lifetime.ttl, std::max(max_ttl - Ms{1}, Ms{1}));
  return lifetime.kind == Lifetime::Kind::persistent ? max_ttl : standard_ttl;
}

void Draft::pretend(const Expired& state) {
  is_pretended_ = true;
  type_ = state.type;
  value_ = state.value;
  *total_bytes_ += value_.size();
  pretended_expiry_ = state.at;
}

std::optional<std::string_view> Draft::value(Type wanted) const {
  if (!exists()) return std::nullopt;
  if (type_ != wanted) throw CommandError{wrong_type};
  return seen_ && (change_ == Change::none || change_ == Change::lifetime) ? seen_->value.view() : value_;
}

std::optional<Expiry> Draft::expiry() const {
  if (!exists()) return std::nullopt;
  if (lifetime_.kind == Lifetime::Kind::kept)
    return seen_ ? rules_.expiry_of(*seen_) : Expiry{.at = pretended_expiry_, .left = Ms{1}};
  const Ms ttl = rules_.ttl_of(lifetime_);
  return Expiry{.at = lifetime_.ends_at && ttl == lifetime_.ttl ? *lifetime_.ends_at : unix_time() + ttl,
                .left = ttl,
                .is_persistent = ttl >= rules_.max_ttl};
}

void Draft::replace(Type type, std::string value, Lifetime lifetime, std::vector<std::string> tags) {
  if (lifetime.is_over()) return erase();
  check_size("value", value.size(), value_bytes_max);
  const bool is_kept = lifetime.kind == Lifetime::Kind::kept;
  if (!is_kept || !exists()) {
    lifetime_ = is_kept ? Lifetime{} : lifetime;
    tags_ = std::move(tags);
    has_new_tags_ = true;
    amends_absent_ = false;
  }
  change_ = Change::replaced;
  type_ = type;
  *total_bytes_ += value.size() - value_.size();
  value_.swap(value);
}

void Draft::amend(Type type, std::string value) {
  const bool derives_from_seen = exists() && change_ != Change::replaced;
  const bool is_absent = !seen_ && change_ == Change::none;
  replace(type, std::move(value), {Lifetime::Kind::kept});
  if (is_absent) amends_absent_ = true;
  if (derives_from_seen) change_ = Change::amended;
}

void Draft::add(std::int64_t amount, std::int64_t sum) {
  if (!exists()) mark_as_add();
  amend(Type::string, std::to_string(sum));
  added_ = amount;
}

void Draft::set_lifetime(Lifetime lifetime) {
  if (lifetime.is_over()) return erase();
  lifetime_ = lifetime;
  if (change_ == Change::none) change_ = Change::lifetime;
}

void Draft::erase(bool is_save) {
  is_save_ = is_save;
  change_ = Change::erased;
  type_ = Type::none;
  *total_bytes_ -= value_.size();
  std::string{}.swap(value_);
}

}  // namespace geolru::server
