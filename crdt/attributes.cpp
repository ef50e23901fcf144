#include "crdt/attributes.hpp"

#include <algorithm>

namespace geolru::crdt {

Tags Attributes::tags() const {
  Tags all;
  for (std::size_t i = 0; i < tag_count(); ++i) all.add(tag(i));
  return all;
}

bool are_valid_attributes(std::string_view bytes, std::size_t value_bytes) {
  if (bytes.empty()) return true;
  const Attributes attributes{bytes};
  if (attributes.head() == 0) return false;
  if (attributes.tag_count() > Tags::size_max || bytes.size() != Attributes::size_for(bytes[0])) return false;
  for (std::size_t i = 1; i < attributes.tag_count(); ++i) {
    if (attributes.tag(i - 1) >= attributes.tag(i)) return false;
  }
  return !attributes.is_absent() || value_bytes == 0;
}

EntryPlan::EntryPlan(const EntryOptions& options, Ms age, Ms ttl, Ms limit) {
  const Ms stale_max = limit <= exact_ttl_max ? limit : std::max(exact_ttl_max - age - ttl, Ms::zero());
  const Ms stale_for = options.is_absent ? Ms::zero() : std::min(options.stale_for, stale_max);
  ttl_ = std::min(age + ttl + stale_for, limit);
  const Ms fresh_for = ttl_ - stale_for > age ? ttl_ - stale_for : std::min(age + ttl, ttl_);
  const bool refreshes = options.refresh_after && !options.is_absent &&
                         *options.refresh_after < std::min(fresh_for, exact_ttl_max) - age;

  const std::size_t head = options.tags.size() | (refreshes ? Attributes::refresh_bit : 0) |
                           (fresh_for < ttl_ ? Attributes::expiry_bit : 0) |
                           (options.is_absent ? Attributes::absent_bit : 0) |
                           (options.is_hash ? Attributes::hash_bit : 0);
  if (head == 0) return;
  append(head, 1);
  if (refreshes)
    append(static_cast<std::uint64_t>((age + *options.refresh_after).count()), Attributes::time_bytes);
  if (fresh_for < ttl_) append(static_cast<std::uint64_t>(fresh_for.count()), Attributes::time_bytes);
  for (const Tag tag : options.tags) append(static_cast<std::uint64_t>(tag), Attributes::tag_bytes);
}

void EntryPlan::append(std::uint64_t number, std::size_t size) {
  for (std::size_t i = 0; i < size; ++i) bytes_[size_++] = static_cast<char>(number >> 8 * i);
}

}  // namespace geolru::crdt
