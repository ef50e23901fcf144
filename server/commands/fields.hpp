// server/commands/fields.hpp – the fields of a hash, and their encoding as one value. Not thread-safe.
//
// The value is each field's name and then its content, in the order of their creation. Each of the two is its
// size in 4 bytes, little-endian, followed by its bytes. Snapshots and other nodes hold this encoding, so every
// later release must read it.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace geolru::server {

/// Holds views of the encoded value and of the arguments of `set`, which must outlive it.
class Fields {
 public:
  struct Field {
    std::string_view name;
    std::optional<std::string_view> content;  ///< Nullopt once it is erased.
  };

  /// Throws CommandError if the value is malformed.
  explicit Fields(std::string_view encoded);

  /// Returns one field's content. It reads only as far as that field, and allocates nothing.
  [[nodiscard]] static std::optional<std::string_view> look_up(std::string_view encoded,
                                                               std::string_view name);

  [[nodiscard]] const std::vector<Field>& all() const { return fields_; }
  [[nodiscard]] std::optional<std::string_view> get(std::string_view name) {
    const Field* const field = find(name);
    return field != nullptr ? field->content : std::nullopt;
  }
  /// Sets a field, or erases it if `content` is nullopt. Returns whether the field existed.
  bool set(std::string_view name, std::optional<std::string_view> content);

  /// The result is empty if no field is left.
  [[nodiscard]] std::string encode() const;

 private:
  [[nodiscard]] Field* find(std::string_view name);

  std::vector<Field> fields_;
  std::size_t searches_ = 0;
  std::unordered_map<std::string_view, std::size_t> index_;  // Built only for a command with many fields.
};

}  // namespace geolru::server
