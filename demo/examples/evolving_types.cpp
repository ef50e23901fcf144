// demo/examples/evolving_types.cpp – values that outlive a deployment: two versions of a program share a
// cache.
//
// While a service is deployed, old and new programs run side by side, and each reads what the other wrote.
// Two rules make that safe, and the codec below follows them:
//   - A new field goes last and has a default. An old program skips it, a new one does without it.
//   - A field never changes its meaning. What has to change gets a new prefix, "profile2:": old and new
//     values then never meet.
// An old program that changes a value and writes it back drops the new fields. So values are loaded from
// where they come from, and never read, changed and set. Cap'n Proto has the same rules built in:
// geolru/capnp.hpp.
#include <charconv>
#include <iostream>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>

#include <geolru/cache.hpp>
#include <geolru/typed.hpp>

/// Fields in a row, each with its length before it: "3:Ada5:en-GB".
class Fields {
 public:
  explicit Fields(std::span<const std::byte> bytes)
      : rest_{reinterpret_cast<const char*>(bytes.data()), bytes.size()} {}

  /// The next one; nullopt: there is none, or these bytes are no fields. They come from the network: trust no
  /// length.
  std::optional<std::string> next() {
    std::size_t size = 0;
    const char* const end = rest_.data() + rest_.size();
    const auto [colon, error] = std::from_chars(rest_.data(), end, size);
    if (error != std::errc{} || colon == end || *colon != ':') return std::nullopt;
    rest_.remove_prefix(static_cast<std::size_t>(colon + 1 - rest_.data()));
    if (size > rest_.size()) return std::nullopt;
    std::string field{rest_.substr(0, size)};
    rest_.remove_prefix(size);
    return field;
  }

  static std::string write(std::string_view field) {
    return std::to_string(field.size()).append(":").append(field);
  }

 private:
  std::string_view rest_;
};

/// The program as it was.
namespace old_program {
struct Profile {
  std::string name;
};
}  // namespace old_program

template <>
struct geolru::Codec<old_program::Profile> {
  static std::string encode(const old_program::Profile& profile) { return Fields::write(profile.name); }

  static std::optional<old_program::Profile> decode(std::span<const std::byte> bytes) {
    std::optional<std::string> name = Fields{bytes}.next();
    if (!name) return std::nullopt;
    return old_program::Profile{.name = *std::move(name)};
  }
};

/// The program as it is now: a profile has a language.
namespace new_program {
struct Profile {
  std::string name;
  std::string language = "en";
};
}  // namespace new_program

template <>
struct geolru::Codec<new_program::Profile> {
  static std::string encode(const new_program::Profile& profile) {
    return Fields::write(profile.name) + Fields::write(profile.language);
  }

  static std::optional<new_program::Profile> decode(std::span<const std::byte> bytes) {
    Fields fields{bytes};
    std::optional<std::string> name = fields.next();
    if (!name) return std::nullopt;
    return new_program::Profile{.name = *std::move(name), .language = fields.next().value_or("en")};
  }
};

/// Prints a claim that holds; one that does not ends the example.
void show(std::string_view claim, bool holds) {
  if (!holds) throw std::logic_error{"does not hold: " + std::string{claim}};
  std::cout << "- " << claim << '\n';
}

int main() {
  geolru::Cache cache;  // In production, each program has its own cache, and they form one cluster.
  geolru::TypedCache<old_program::Profile> before{cache, "profile:"};
  geolru::TypedCache<new_program::Profile> after{cache, "profile:"};

  before.set("ada", {.name = "Ada"});
  const auto ada = after.get("ada");
  show("a new program reads an old value, with the default",
       ada && ada->name == "Ada" && ada->language == "en");

  after.set("bob", {.name = "Bob", .language = "fr"});
  const auto bob = before.get("bob");
  show("an old program reads a new value, without the new field", bob && bob->name == "Bob");

  // As from a program that wrote something else under this prefix.
  cache.set("profile:eve", "{\"name\": \"Eve\"}");
  show("bytes that are no profile are a miss, and counted",
       !after.get("eve") && cache.stats().decode_misses == 1);

  const auto load = [](std::string_view key) {
    return new_program::Profile{.name = "Eve", .language = key == "eve" ? "de" : "en"};
  };
  const auto eve = after.get_or_load("eve", load);
  show("they are loaded anew", eve && eve->language == "de");
  show("and overwritten", after.get("eve").has_value());
}
