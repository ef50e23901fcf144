// geolru/typed_atomic.hpp – the sliding expiry, atomic calls and counters of a TypedCache. Include
// geolru/typed.hpp.
#pragma once

#include <bit>
#include <chrono>
#include <concepts>
#include <cstdint>
#include <exception>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include <geolru/cache.hpp>
#include <geolru/codec.hpp>

namespace geolru {

template <typename T>
class TypedCache;

/// Like `Decided`, with a decoded value.
template <typename T>
struct TypedDecided {
  Decided::Outcome outcome = Decided::Outcome::unreachable;
  std::optional<T> value = std::nullopt;  ///< Also empty if the value does not decode, or the codec throws.
  WriteToken token = {};
  std::exception_ptr error = nullptr;

  explicit operator bool() const { return outcome == Decided::Outcome::written; }
};

/// A part of TypedCache. Each call works like the call of Cache with the same name.
template <typename T>
class TypedAtomicCalls {
 public:
  using Done = Callback<TypedDecided<T>>;

  std::optional<std::chrono::milliseconds> touch(std::string_view key, std::chrono::milliseconds ttl,
                                                 TouchOptions options = {}) {
    return bytes().touch(prefixed(key), ttl, options);
  }

  TypedDecided<T> add(std::string_view key, const T& value, AtomicOptions options = {}) {
    options.spelling = spelling();
    return typed(bytes().add(prefixed(key), detail::encode_to_string(value), options));
  }
  /// If the value does not decode, leaves it in place and reports the outcome `declined`.
  TypedDecided<T> take(std::string_view key, AtomicOptions options = {}) {
    options.can_read = decodes;
    return typed(bytes().take(prefixed(key), options));
  }
  TypedDecided<T> expire(std::string_view key, std::chrono::milliseconds ttl,
                         const AtomicOptions& options = {}) {
    return typed(bytes().expire(prefixed(key), ttl, options));
  }
  /// `change(std::optional<T> current)` returns the new `std::optional<T>`, or nullopt to leave the key
  /// alone. A value that does not decode counts as absent.
  template <typename Change>
  TypedDecided<T> modify(std::string_view key, Change&& change, const AtomicOptions& options = {}) {
    return typed(bytes().modify(prefixed(key), on_bytes(std::ref(change)), options));
  }
  /// Adds `amount` to a counter that is stored as an encoded `T`, using `modify`. The outcome is `declined`
  /// if the stored value does not decode. If `T` has at least four bytes, the call also declines decimal
  /// text, such as `Cache::increment` writes, because the digits could be misread as a `T`. A std::int32_t
  /// first looks like such text at 808,464,429, so give large counts 64 bits.
  TypedDecided<T> increment(std::string_view key, T amount, AtomicOptions options = {})
    requires std::integral<T>
  {
    return modify(key, adding(amount), for_increment(amount, std::move(options)));
  }

  // These overloads take a TTL in place of the options.
  template <typename Rep, typename Period>
  TypedDecided<T> add(std::string_view key, const T& value, std::chrono::duration<Rep, Period> ttl) {
    return add(key, value, {.set = detail::options_with_ttl(ttl)});
  }
  template <typename Change, typename Rep, typename Period>
  TypedDecided<T> modify(std::string_view key, Change&& change, std::chrono::duration<Rep, Period> ttl) {
    return modify(key, change, {.set = detail::options_with_ttl(ttl)});
  }
  template <typename Rep, typename Period>
  TypedDecided<T> increment(std::string_view key, T amount, std::chrono::duration<Rep, Period> ttl)
    requires std::integral<T>
  {
    return increment(key, amount, {.set = detail::options_with_ttl(ttl)});
  }

  /// The counter's name, and so its tag, has the prefix.
  std::optional<std::int64_t> count(std::string_view name, std::int64_t amount,
                                    std::chrono::milliseconds window, const AtomicOptions& options = {}) {
    return bytes().count(prefixed(name), amount, window, options);
  }

  // The TypedCache may be destroyed while these calls are under way.

  void touch_async(std::string_view key, std::chrono::milliseconds ttl, TouchCallback done,
                   TouchOptions options = {}) {
    bytes().touch_async(prefixed(key), ttl, std::move(done), options);
  }
  void add_async(std::string_view key, const T& value, Done done, AtomicOptions options = {}) {
    options.spelling = spelling();
    bytes().add_async(prefixed(key), detail::encode_to_string(value), report_to(std::move(done)), options);
  }
  void take_async(std::string_view key, Done done, AtomicOptions options = {}) {
    options.can_read = decodes;
    bytes().take_async(prefixed(key), report_to(std::move(done)), options);
  }
  void expire_async(std::string_view key, std::chrono::milliseconds ttl, Done done,
                    const AtomicOptions& options = {}) {
    bytes().expire_async(prefixed(key), ttl, report_to(std::move(done)), options);
  }
  template <std::copy_constructible Change>
  void modify_async(std::string_view key, Change change, Done done, const AtomicOptions& options = {}) {
    bytes().modify_async(prefixed(key), on_bytes(std::move(change)), report_to(std::move(done)), options);
  }
  void increment_async(std::string_view key, T amount, Done done, AtomicOptions options = {})
    requires std::integral<T>
  {
    modify_async(key, adding(amount), std::move(done), for_increment(amount, std::move(options)));
  }
  void count_async(std::string_view name, std::int64_t amount, std::chrono::milliseconds window,
                   CountCallback done, const AtomicOptions& options = {}) {
    bytes().count_async(prefixed(name), amount, window, std::move(done), options);
  }

 private:
  friend class TypedCache<T>;
  TypedAtomicCalls() = default;

  [[nodiscard]] Cache& bytes() const { return static_cast<const TypedCache<T>&>(*this).cache(); }
  [[nodiscard]] auto prefixed(std::string_view key) const {
    return static_cast<const TypedCache<T>&>(*this).full(key);
  }

  static TypedDecided<T> typed(const Decided& decided) {
    TypedDecided<T> result{.outcome = decided.outcome, .token = decided.token, .error = decided.error};
    if (decided.value) result.value = detail::decode_or_nothing<T>(decided.value->view());
    return result;
  }
  static DecidedCallback report_to(Done done) {
    return [then = std::move(done)](const Decided& decided) {
      if (then) then(typed(decided));
    };
  }
  template <typename Change>
  static auto on_bytes(Change change) {
    static_assert(std::is_invocable_r_v<std::optional<T>, Change&, std::optional<T>>,
                  "geolru: modify needs a function like `std::optional<T> f(std::optional<T> current)`");
    return [step = std::move(change)](
               std::optional<std::string_view> held) mutable -> std::optional<std::string> {
      const std::optional<T> next = std::invoke(step, held ? detail::decode_from<T>(*held) : std::nullopt);
      if (!next) return std::nullopt;
      return detail::encode_to_string(*next);
    };
  }
  static bool decodes(std::string_view value) { return detail::decode_or_nothing<T>(value).has_value(); }
  /// Returns whether `value` is an encoded `T` rather than decimal text. Types under four bytes skip the text
  /// check, because their ordinary values can look like digits: 48 is "0".
  static bool is_own_counter(std::string_view value) {
    const bool is_text =
        value.find_first_not_of("0123456789", value.starts_with('-') ? 1 : 0) == std::string_view::npos;
    return decodes(value) && !(is_text && sizeof(T) >= 4);
  }
  /// Members can add up an integer only if it has the standard codec.
  static constexpr Spelling spelling() {
    if constexpr (std::integral<T> && !std::same_as<T, bool> && sizeof(T) <= 8) {
      const Spelling first = std::is_signed_v<T> ? Spelling::int8 : Spelling::uint8;
      if (std::derived_from<Codec<T>, PlainCodec<T>> && std::endian::native == std::endian::little)
        return static_cast<Spelling>(static_cast<int>(first) + std::countr_zero(sizeof(T)));
    }
    return Spelling::none;
  }
  static AtomicOptions for_increment(T amount, AtomicOptions options) {
    options.set.keep_ttl = true;
    options.can_read = is_own_counter;
    options.spelling = spelling();
    options.added = static_cast<std::int64_t>(amount);
    return options;
  }
  static auto adding(T amount) {
    return [amount](std::optional<T> held) -> std::optional<T> {
      T sum{};
      if (__builtin_add_overflow(held.value_or(T{}), amount, &sum)) return std::nullopt;
      return sum;
    };
  }
};

}  // namespace geolru
