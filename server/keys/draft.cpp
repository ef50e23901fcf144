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
          .is_persistent = lifetime == max_ttl || lifetime == no_expiry};
}

Ms ExpiryRules::ttl_of(Lifetime lifetime) const {
  if (lifetime.kind == Lifetime::Kind::limited)
    return std::min(lifetime.ttl, std::max(max_ttl - Ms{1}, Ms{1}));
  return lifetime.kind == Lifetime::Kind::persistent ? max_ttl : standard_ttl;
}

void Draft::pretend(const Expired& state) {
  is_pretended_ = true;
  type_ = state.type;
  store(state.value);
  pretended_expiry_ = state.at;
}

std::optional<std::string_view> Draft::value(Type wanted) const {
  if (!exists()) return std::nullopt;
  if (type_ != wanted) throw CommandError{wrong_type};
  if (has_seen_value()) return seen_->value.view();
  if (are_fields_newer_) value_ = fields_->encode();
  are_fields_newer_ = false;
  return value_;
}

std::size_t Draft::size() const {
  if (!exists()) return 0;
  return has_seen_value() ? seen_->value.size() : own_bytes();
}

const Fields& Draft::fields() {
  if (fields_) return *fields_;
  const std::optional<std::string_view> encoded = value(Type::hash);
  fields_ = encoded && has_seen_value() ? std::make_shared<Fields>(seen_->value)
                                        : std::make_shared<Fields>(std::string{encoded.value_or("")});
  return *fields_;
}

std::optional<std::string_view> Draft::field(std::string_view name) {
  // Decoding and indexing a hash costs about as much as this many scans of its encoding.
  constexpr std::uint8_t scans_max = 16;
  if (fields_) return fields_->get(name);
  const std::string_view encoded = value(Type::hash).value_or("");
  if (scans_ < scans_max) {
    ++scans_;
    return Fields::look_up(encoded, name);
  }
  try {
    return fields().get(name);
  } catch (const CommandError&) {
    scans_ = 0;
    return Fields::look_up(encoded, name);  // A malformed hash may be intact up to this field.
  }
}

void Draft::drop_cached_fields() {
  if (!caches_fields()) return;
  fields_.reset();
  scans_ = 0;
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
  store(std::move(value));
  mark_replaced(type, lifetime, std::move(tags));
}

void Draft::store(std::string value) {
  *total_bytes_ += value.size() - own_bytes();
  value_.swap(value);
  fields_.reset();
  are_fields_newer_ = false;
  scans_ = 0;
}

void Draft::mark_replaced(Type type, Lifetime lifetime, std::vector<std::string> tags) {
  const bool is_kept = lifetime.kind == Lifetime::Kind::kept;
  if (!is_kept || !exists()) {
    lifetime_ = is_kept ? Lifetime{} : lifetime;
    tags_ = std::move(tags);
    has_new_tags_ = true;
    amends_absent_ = false;
  }
  change_ = Change::replaced;
  all_added_.reset();
  is_emptied_ = false;
  type_ = type;
}

void Draft::mark_amended(Type type) {
  const bool derives_from_seen = exists() && change_ != Change::replaced;
  const bool is_absent = !seen_ && change_ == Change::none;
  mark_replaced(type, {Lifetime::Kind::kept}, {});
  if (is_absent) amends_absent_ = true;
  if (derives_from_seen) change_ = Change::amended;
}

void Draft::amend(std::string value) {
  check_size("value", value.size(), value_bytes_max);
  store(std::move(value));
  mark_amended(Type::string);
}

void Draft::write_at(std::size_t offset, std::string_view part) {
  const std::string_view old = value(Type::string).value_or("");
  const std::size_t new_size = std::max(old.size(), offset + part.size());
  check_size("value", new_size, value_bytes_max);
  if (!exists() || has_seen_value()) {
    std::string copy;
    copy.reserve(new_size);
    copy.append(old);
    store(std::move(copy));
  }
  const std::size_t old_size = value_.size();
  value_.resize(new_size);
  *total_bytes_ += new_size - old_size;
  part.copy(value_.data() + offset, part.size());
  mark_amended(Type::string);
}

/// Applies `edit`, which must change the fields or else throw, and returns its result.
template <typename Edit>
std::size_t Draft::edit_fields(Edit edit) {
  const Fields& old = fields();
  if (fields_.use_count() > 1) fields_ = std::make_shared<Fields>(old);
  const std::size_t bytes_before = own_bytes();
  const std::size_t result = edit(*fields_);
  are_fields_newer_ = true;
  std::string{}.swap(value_);
  *total_bytes_ += own_bytes() - bytes_before;
  const bool derives_from_seen = seen_ && (exists() ? change_ != Change::replaced : is_emptied_);
  if (fields_->count() == 0) {
    erase(true);
    is_emptied_ = derives_from_seen;
  } else {
    // A hash that is refilled gets the lifetime of a new key, but still merges with concurrent changes of the old one.
    mark_amended(Type::hash);
    if (derives_from_seen) change_ = Change::amended;
  }
  return result;
}

std::size_t Draft::set_fields(std::span<const std::string_view> pairs, Fields::Edit edit) {
  return edit_fields([&](Fields& edited) { return edited.set(pairs, value_bytes_max, edit); });
}

std::string_view Draft::edited_fields() const {
  edited_fields_ = fields_ ? fields_->encode_edits() : std::string{};
  return edited_fields_;
}

std::size_t Draft::erase_fields(std::span<const std::string_view> names) {
  const Fields& old = fields();
  if (std::ranges::none_of(names, [&](std::string_view name) { return old.get(name).has_value(); })) return 0;
  return edit_fields([&](Fields& edited) { return edited.erase(names); });
}

void Draft::add(std::int64_t amount, std::int64_t sum) {
  if (!exists()) mark_as_add();
  const bool only_adds = all_added_ || !seen_ || has_seen_value();
  std::int64_t all = 0;
  const bool overflows = __builtin_add_overflow(all_added_.value_or(0), amount, &all);
  amend(std::to_string(sum));
  added_ = amount;
  if (only_adds && !overflows) all_added_ = all;
}

void Draft::set_lifetime(Lifetime lifetime) {
  if (lifetime.is_over()) return erase();
  lifetime_ = lifetime;
  if (change_ == Change::none) change_ = Change::lifetime;
}

void Draft::erase(bool is_save) {
  is_save_ = is_save;
  has_erased_ = has_erased_ || !is_save;
  is_emptied_ = false;
  all_added_.reset();
  change_ = Change::erased;
  type_ = Type::none;
  store({});
}

}  // namespace geolru::server
