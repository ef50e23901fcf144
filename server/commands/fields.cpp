#include "server/commands/fields.hpp"

#include <algorithm>
#include <utility>

#include "server/base/error.hpp"

namespace geolru::server {
namespace {

constexpr std::size_t size_bytes = 4;
constexpr std::size_t searches_without_index_max = 16;

[[noreturn]] void refuse_malformed() {
  throw CommandError{"ERR the stored hash is malformed; delete the key"};
}

[[gnu::always_inline]] inline std::string_view take_sized(std::string_view& rest) {
  const auto byte = [&](std::size_t i) { return std::size_t{static_cast<unsigned char>(rest[i])} << 8 * i; };
  if (rest.size() < size_bytes) refuse_malformed();
  const std::size_t size = byte(0) | byte(1) | byte(2) | byte(3);
  if (rest.size() < size_bytes + size) refuse_malformed();
  const std::string_view bytes{rest.data() + size_bytes, size};
  rest.remove_prefix(size_bytes + size);
  return bytes;
}

char* put_sized(char* out, std::string_view bytes) {
  for (std::size_t i = 0; i < size_bytes; ++i) *out++ = static_cast<char>(bytes.size() >> 8 * i);
  return std::ranges::copy(bytes, out).out;
}

}  // namespace

Fields::Fields(std::string_view encoded) {
  while (!encoded.empty()) {
    const std::string_view name = take_sized(encoded);
    fields_.push_back({name, take_sized(encoded)});
  }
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

Fields::Field* Fields::find(std::string_view name) {
  if (++searches_ <= searches_without_index_max) {
    const auto found = std::ranges::find(fields_, name, &Field::name);
    return found != fields_.end() ? &*found : nullptr;
  }
  for (std::size_t i = index_.size(); i < fields_.size(); ++i) index_.emplace(fields_[i].name, i);
  const auto found = index_.find(name);
  return found != index_.end() ? &fields_[found->second] : nullptr;
}

bool Fields::set(std::string_view name, std::optional<std::string_view> content) {
  if (Field* const field = find(name)) return std::exchange(field->content, content).has_value();
  if (content) fields_.push_back({name, content});
  return false;
}

std::string Fields::encode() const {
  std::size_t bytes = 0;
  for (const auto& [name, content] : fields_)
    bytes += content ? 2 * size_bytes + name.size() + content->size() : 0;
  std::string encoded(bytes, '\0');
  char* out = encoded.data();
  for (const auto& [name, content] : fields_) {
    if (content) out = put_sized(put_sized(out, name), *content);
  }
  return encoded;
}

}  // namespace geolru::server
