// geolru/arguments.hpp – the loaders and key ranges that Cache and TypedCache accept, and their conversion.
#pragma once

#include <chrono>
#include <concepts>
#include <cstddef>
#include <functional>
#include <initializer_list>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <geolru/options.hpp>
#include <geolru/standard.hpp>

namespace geolru {

namespace detail {

/// Finds the result type of a loader that takes a `View`, else an `Owned`, else nothing. It is void if the
/// loader takes none of these.
template <typename Loader, typename View, typename Owned>
constexpr auto find_loader_result() {
  if constexpr (std::invocable<Loader&, View>) {
    return std::invoke_result<Loader&, View>{};
  } else if constexpr (std::invocable<Loader&, Owned>) {
    return std::invoke_result<Loader&, Owned>{};
  } else if constexpr (std::invocable<Loader&>) {
    return std::invoke_result<Loader&>{};
  } else {
    return std::type_identity<void>{};
  }
}

template <typename Loader>
using LoaderResult = typename decltype(find_loader_result<Loader, std::string_view, std::string>())::type;

template <typename Loader>
using ManyLoaderResult = typename decltype(find_loader_result<Loader, std::span<const std::string_view>,
                                                              std::vector<std::string>>())::type;

/// Calls a loader with the argument that it takes, and returns `convert(result)`. The result may refer to
/// that argument, so it is converted while the argument exists.
template <typename Owned, typename Loader, typename View, typename Convert>
auto call_loader(Loader& loader, View wanted, Convert convert) {
  if constexpr (std::invocable<Loader&, View>) {
    return convert(std::invoke(loader, wanted));
  } else if constexpr (std::invocable<Loader&, Owned>) {
    return convert(std::invoke(loader, Owned(wanted.begin(), wanted.end())));
  } else {
    return convert(std::invoke(loader));
  }
}

/// An element of a braced list of keys. Unlike std::string_view, it cannot be made from two pointers, so
/// `{{"a", "b"}}` still means a span of two keys.
class ListedText {
 public:
  template <std::convertible_to<std::string_view> Text>
  ListedText(const Text& text) : view_{text} {}        // NOLINT(google-explicit-constructor)
  operator std::string_view() const { return view_; }  // NOLINT(google-explicit-constructor)

 private:
  std::string_view view_;
};

using KeyList = std::initializer_list<ListedText>;
template <typename Mapped>
using EntryList = std::initializer_list<std::pair<ListedText, Mapped>>;

}  // namespace detail

/// A callable that reads the value of a key from its source, such as a database; nullopt: the source has
/// none. It takes a `std::string_view`, a `const std::string&` or nothing. It returns
/// `std::optional<std::string>`, or `std::optional<Loaded>` to choose the TTL and add tags.
template <typename Loader>
concept ByteLoader = std::is_convertible_v<detail::LoaderResult<Loader>, std::optional<std::string>> ||
                     std::is_convertible_v<detail::LoaderResult<Loader>, std::optional<Loaded>>;

/// A range of pairs of a key and a value, such as std::unordered_map<std::string, std::string>.
template <typename Range, typename Loaded = std::string>
concept KeyedValues =
    std::ranges::input_range<Range> && requires(std::ranges::range_reference_t<Range> each) {
      { each.first } -> std::convertible_to<std::string_view>;
      { each.second } -> std::convertible_to<const Loaded&>;
    };

/// A callable that reads the values of many keys from their source, as by one query. It takes a
/// `std::span<const std::string_view>` or a `const std::vector<std::string>&`, and returns the pairs that the
/// source has, in any order. Each value is a `std::string` or a `Loaded`.
template <typename Loader, typename Loaded = std::string>
concept ManyLoader = KeyedValues<detail::ManyLoaderResult<Loader>, Loaded>;

/// A range of keys that is not already a span of views, such as a std::vector<std::string> or a std::set.
template <typename Range>
concept KeyRange = std::ranges::input_range<Range> &&
                   std::convertible_to<std::ranges::range_reference_t<Range>, std::string_view> &&
                   !std::convertible_to<Range, std::span<const std::string_view>>;

/// A range of entries that is not already a span of pairs, such as a std::map.
template <typename Range, typename Mapped = std::string_view>
concept EntryRange = KeyedValues<Range, Mapped> &&
                     !std::convertible_to<Range, std::span<const std::pair<std::string_view, Mapped>>>;

namespace detail {

/// Converts what a loader returns.
template <typename Result>
std::optional<Loaded> to_loaded(Result&& result) {
  if constexpr (std::is_convertible_v<Result, std::optional<std::string>>) {
    std::optional<std::string> value = std::forward<Result>(result);
    return value ? std::optional{Loaded{*std::move(value)}} : std::nullopt;
  } else {
    return std::forward<Result>(result);
  }
}

using LoadedEntries = std::vector<std::pair<std::string, Loaded>>;

/// Converts what a loader of many keys returns. Its elements may be the loader's own, so lvalues are copied.
template <typename Range>
LoadedEntries to_loaded_entries(Range&& range) {
  LoadedEntries entries;
  for (auto&& each : range) {
    const std::string_view key{each.first};
    if constexpr (std::is_convertible_v<decltype((each.second)), const Loaded&>) {
      entries.emplace_back(key, std::forward<decltype(each)>(each).second);
    } else {
      entries.emplace_back(key, Loaded{std::string(std::forward<decltype(each)>(each).second)});
    }
  }
  return entries;
}

/// Rounds a TTL up to milliseconds. A TTL too long for that type becomes the longest, which the cache clamps.
template <typename Rep, typename Period>
SetOptions options_with_ttl(std::chrono::duration<Rep, Period> ttl) {
  using std::chrono::milliseconds;
  const double count = std::chrono::duration<double, std::milli>{ttl}.count();
  if (count >= 1e15) return {.ttl = milliseconds::max()};
  return {.ttl = count > -1e15 ? std::chrono::ceil<milliseconds>(ttl) : milliseconds::zero()};
}

/// A key with a prefix. It copies the key only if there is a prefix.
class PrefixedKey {
 public:
  PrefixedKey(std::string_view prefix, std::string_view key) : key_{key} {
    if (prefix.empty()) return;
    joined_.reserve(prefix.size() + key.size());
    key_ = joined_.append(prefix).append(key);
  }
  PrefixedKey(const PrefixedKey&) = delete;
  PrefixedKey& operator=(const PrefixedKey&) = delete;
  operator std::string_view() const { return key_; }  // NOLINT(google-explicit-constructor)

 private:
  std::string joined_;
  std::string_view key_;
};

/// The keys of a range as a span of views, each with a prefix. It copies the keys if there is a prefix, or if
/// the range makes them up as it goes.
class KeyViews {
 public:
  template <typename Range>
  explicit KeyViews(Range&& keys, std::string_view prefix = {}) {
    constexpr bool are_stored = std::ranges::forward_range<Range> &&
                                std::is_lvalue_reference_v<std::ranges::range_reference_t<Range>>;
    if constexpr (std::ranges::sized_range<Range>) views_.reserve(std::ranges::size(keys));
    if (are_stored && prefix.empty()) {
      for (auto&& key : keys) views_.push_back(key);
      return;
    }
    copies_.reserve(views_.capacity());
    for (auto&& key : keys) copies_.emplace_back(prefix).append(static_cast<std::string_view>(key));
    views_.assign(copies_.begin(), copies_.end());
  }
  KeyViews(const KeyViews&) = delete;
  KeyViews(KeyViews&&) = delete;
  KeyViews& operator=(const KeyViews&) = delete;
  [[nodiscard]] std::span<const std::string_view> all() const { return views_; }

 private:
  std::vector<std::string> copies_;
  std::vector<std::string_view> views_;
};

/// Holds entries for `Cache::set_many`, as copies.
class EntryCopies {
 public:
  void add(std::string key, std::string value) { copies_.emplace_back(std::move(key), std::move(value)); }
  [[nodiscard]] std::vector<std::pair<std::string_view, std::string_view>> views() const {
    return {copies_.begin(), copies_.end()};
  }

 private:
  std::vector<std::pair<std::string, std::string>> copies_;
};

}  // namespace detail

}  // namespace geolru
