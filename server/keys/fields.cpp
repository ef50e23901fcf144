#include "server/keys/fields.hpp"

#include <algorithm>
#include <bit>
#include <unordered_map>
#include <utility>

#include "crdt/base/sized.hpp"
#include "server/base/error.hpp"

namespace geolru::server {
namespace {

constexpr std::size_t size_bytes = sized::prefix_bytes;
constexpr std::size_t slots_at_first = 16;
constexpr std::size_t searches_without_index_max = 16;
/// The log may always hold this much garbage, so that a small hash is not compacted at each change.
constexpr std::size_t garbage_bytes_min = 4096;

[[noreturn]] void refuse_malformed() {
  throw CommandError{"ERR the stored hash is malformed; delete the key"};
}

[[gnu::always_inline]] inline std::string_view take_sized(std::string_view& rest) {
  const std::optional<std::string_view> bytes = sized::take(rest);
  if (!bytes) refuse_malformed();
  return *bytes;
}

/// Returns the size of alternating names and contents once they are encoded.
std::size_t encoded_size(std::span<const std::string_view> pairs) {
  std::size_t bytes = 0;
  for (const std::string_view each : pairs) bytes += size_bytes + each.size();
  return bytes;
}

/// Unlike a bare `reserve`, this grows geometrically.
template <typename Container>
void make_room(Container& container, std::size_t more) {
  if (container.capacity() - container.size() < more)
    container.reserve(container.size() + std::max(more, container.size()));
}

}  // namespace

Fields::Fields(Value stored)
    : stored_{std::make_shared<const Value>(std::move(stored))}, stored_bytes_{stored_->view()} {
  decode(stored_bytes_);
}

Fields::Fields(std::string encoded) : log_{std::move(encoded)} { decode(log_); }

void Fields::decode(std::string_view encoded) {
  std::string_view rest = encoded;
  const auto take = [&] {
    const std::string_view bytes = take_sized(rest);
    return Range{static_cast<std::uint32_t>(bytes.data() - encoded.data()),
                 static_cast<std::uint32_t>(bytes.size())};
  };
  slots_.reserve(slots_at_first);
  while (!rest.empty()) {
    Slot& slot = slots_.emplace_back();
    slot.name = take();
    slot.content = take();
  }
  count_ = slots_.size();
  encoded_bytes_ = encoded.size();
}

std::optional<std::string_view> Fields::look_up(std::string_view encoded, std::string_view name) {
  while (!encoded.empty()) {
    const std::string_view each = take_sized(encoded), content = take_sized(encoded);
    // Names often differ only at their ends, and this spares most of them a call of memcmp.
    if (each.size() == name.size() && (name.empty() || each.back() == name.back()) && each == name)
      return content;
  }
  return std::nullopt;
}

/// Builds or enlarges the index if that pays, so that the searches and the new slots then allocate nothing.
void Fields::prepare_index(std::size_t searches, std::size_t new_slots) const {
  searches_ += searches;
  const std::size_t cells_min = 2 * (slots_.size() + new_slots);
  if (searches_ <= searches_without_index_max || index_.size() >= cells_min) return;
  index_ = std::vector<std::uint32_t>(std::bit_ceil(cells_min), none);
  for (std::uint32_t slot = 0; slot < slots_.size(); ++slot)
    if (!slots_[slot].is_erased()) add_to_index(slot);
}

/// Reuses the cell of an erased slot, so that erasing and setting one name does not lengthen its probes.
void Fields::add_to_index(std::uint32_t slot) const {
  const std::size_t mask = index_.size() - 1;
  std::size_t cell = std::hash<std::string_view>{}(bytes_of(slots_[slot].name)) & mask;
  while (index_[cell] != none && !slots_[index_[cell]].is_erased()) cell = (cell + 1) & mask;
  index_[cell] = slot;
}

/// Returns the number of the field's slot, or `none`.
std::uint32_t Fields::find(std::string_view name) const {
  const auto has_name = [&](const Slot& slot) {
    return slot.name.size == name.size() && !slot.is_erased() && bytes_of(slot.name) == name;
  };
  if (index_.empty()) {
    const auto found = std::ranges::find_if(slots_, has_name);
    return found != slots_.end() ? static_cast<std::uint32_t>(found - slots_.begin()) : none;
  }
  const std::size_t mask = index_.size() - 1;
  std::size_t cell = std::hash<std::string_view>{}(name)&mask;
  while (index_[cell] != none && !has_name(slots_[index_[cell]])) cell = (cell + 1) & mask;
  return index_[cell];
}

std::optional<std::string_view> Fields::get(std::string_view name) const {
  prepare_index(1, 0);
  const std::uint32_t slot = find(name);
  return slot != none ? std::optional{bytes_of(slots_[slot].content)} : std::nullopt;
}

Fields::Range Fields::append(std::string_view bytes) {
  const std::size_t position = stored_bytes_.size() + log_.size();
  log_.append(bytes);
  return {static_cast<std::uint32_t>(position), static_cast<std::uint32_t>(bytes.size())};
}

std::size_t Fields::set(std::span<const std::string_view> pairs, std::size_t bytes_max, Edit edit) {
  const bool fits_anyway = encoded_bytes_ + encoded_size(pairs) <= bytes_max;
  return fits_anyway ? set_unchecked(pairs, edit) : set_unchecked(checked_pairs(pairs, bytes_max), edit);
}

/// Returns each name once, with its last content. Throws if setting these pairs would exceed `bytes_max`.
std::vector<std::string_view> Fields::checked_pairs(std::span<const std::string_view> pairs,
                                                    std::size_t bytes_max) const {
  std::vector<std::string_view> distinct;
  std::unordered_map<std::string_view, std::size_t> positions;
  std::size_t replaced_bytes = 0;
  for (std::size_t i = 0; i < pairs.size(); i += 2) {
    const auto [entry, is_new] = positions.try_emplace(pairs[i], distinct.size());
    if (is_new) {
      distinct.insert(distinct.end(), {pairs[i], pairs[i + 1]});
      if (const auto old = get(pairs[i])) replaced_bytes += 2 * size_bytes + pairs[i].size() + old->size();
    } else {
      distinct[entry->second + 1] = pairs[i + 1];
    }
  }
  check_size("value", encoded_bytes_ - replaced_bytes + encoded_size(distinct), bytes_max);
  return distinct;
}

void Fields::compact() {
  Fields compacted{encode()};
  auto same = compacted.slots_.begin();
  for (const Slot& slot : slots_)
    if (!slot.is_erased()) same++->edit = slot.edit;
  *this = std::move(compacted);
}

std::size_t Fields::set_unchecked(std::span<const std::string_view> pairs, Edit edit) {
  if (log_.size() > 2 * encoded_bytes_ + garbage_bytes_min) compact();
  // Nothing throws after these allocations.
  make_room(log_, encoded_size(pairs));
  make_room(slots_, pairs.size() / 2);
  prepare_index(pairs.size() / 2, pairs.size() / 2);

  const std::size_t count_before = count_;
  for (std::size_t i = 0; i < pairs.size(); i += 2) {
    std::uint32_t slot = find(pairs[i]);
    if (slot == none) {
      slot = static_cast<std::uint32_t>(slots_.size());
      slots_.push_back({.name = append(pairs[i]), .content = {}});
      if (!index_.empty()) add_to_index(slot);
      encoded_bytes_ += 2 * size_bytes + pairs[i].size();
      ++count_;
    }
    encoded_bytes_ += pairs[i + 1].size() - slots_[slot].content.size;
    slots_[slot].content = append(pairs[i + 1]);
    slots_[slot].edit = std::max(slots_[slot].edit, edit);
  }
  has_edits_ = true;
  return count_ - count_before;
}

std::size_t Fields::erase(std::span<const std::string_view> names) {
  prepare_index(names.size(), 0);
  const std::size_t count_before = count_;
  for (const std::string_view name : names) {
    const std::uint32_t slot = find(name);
    if (slot == none) continue;
    encoded_bytes_ -= 2 * size_bytes + name.size() + slots_[slot].content.size;
    slots_[slot] = {};
    --count_;
  }
  if (slots_.size() > 2 * count_) {
    std::erase_if(slots_, [](const Slot& slot) { return slot.is_erased(); });
    index_.clear();
  }
  return count_before - count_;
}

std::string Fields::encode() const {
  std::string encoded;
  encoded.resize_and_overwrite(encoded_bytes_, [&](char* out, std::size_t) {
    for_each([&](const Field& field) { out = sized::put(sized::put(out, field.name), field.content); });
    return encoded_bytes_;
  });
  return encoded;
}

std::string Fields::encode_edits() const {
  std::string encoded;
  for (const Slot& slot : slots_) {
    if (slot.edit == Edit::none) continue;
    sized::append_field(encoded, bytes_of(slot.name), slot.edit == Edit::added ? "+" : "");
  }
  return encoded;
}

}  // namespace geolru::server
