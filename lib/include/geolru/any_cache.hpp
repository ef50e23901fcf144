// geolru/any_cache.hpp – lets one template serve both Cache and TypedCache. This header is no part of the API.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <geolru/async_forms.hpp>
#include <geolru/typed.hpp>

namespace geolru::detail {

/// Refers to a Cache.
class BytesHandle {
 public:
  using Found = std::optional<Value>;
  using Argument = std::string_view;  ///< A value that the caller passes.
  using Owned = std::string;          ///< A copy of that value.
  using CheckedResult = Checked;
  using DecidedResult = Decided;
  using Amount = std::int64_t;
  using Promise = LoadPromise;
  using Entries = EntryList<ListedText>;

  explicit BytesHandle(Cache& cache) : cache_{&cache} {}

  Cache& operator*() { return *cache_; }
  Cache* operator->() { return cache_; }
  [[nodiscard]] Cache& bytes() const { return *cache_; }
  [[nodiscard]] static std::string_view prefix() { return {}; }

  static std::string encode(std::string_view value) { return std::string{value}; }
  static Found decode(const std::optional<Value>& found, bool) { return found; }
  template <typename Pairs>
  static LoadedEntries encode_loaded(Pairs&& pairs) {
    return to_loaded_entries(pairs);
  }
  template <typename Change>
  static ValueChange on_bytes(Change change) {
    return change;
  }

 private:
  Cache* cache_;
};

/// Holds a copy of a TypedCache.
template <typename T>
class TypedHandle {
 public:
  using Found = std::optional<T>;
  using Argument = const T&;
  using Owned = T;
  using CheckedResult = TypedChecked<T>;
  using DecidedResult = TypedDecided<T>;
  using Amount = T;
  using Promise = TypedPromise<T>;
  using Entries = EntryList<T>;

  explicit TypedHandle(const TypedCache<T>& cache) : cache_{cache} {}

  TypedCache<T>& operator*() { return cache_; }
  TypedCache<T>* operator->() { return &cache_; }
  [[nodiscard]] Cache& bytes() const { return cache_.cache(); }
  [[nodiscard]] std::string_view prefix() const { return AsyncForms::prefix_of(cache_); }

  static std::string encode(const T& value) { return encode_to_string(value); }
  [[nodiscard]] Found decode(const std::optional<Value>& found, bool was_hit) const {
    Found decoded = found ? decode_from<T>(found->view()) : std::nullopt;
    if (found && !decoded) bytes().note_decode_miss(was_hit);
    return decoded;
  }
  template <typename Pairs>
  [[nodiscard]] LoadedEntries encode_loaded(Pairs&& pairs) const {
    LoadedEntries entries;
    for (auto&& each : pairs) {
      entries.emplace_back(std::string{prefix()}.append(std::string_view{each.first}),
                           detail::encode_loaded<T>(each.second));
    }
    return entries;
  }
  template <typename Change>
  static ValueChange on_bytes(Change change) {
    return [change](std::optional<std::string_view> held) -> std::optional<std::string> {
      const std::optional<T> next = change(held ? decode_from<T>(*held) : std::nullopt);
      return next ? std::optional{encode(*next)} : std::nullopt;
    };
  }

 private:
  TypedCache<T> cache_;
};

inline BytesHandle handle_of(Cache& cache) { return BytesHandle{cache}; }
template <typename T>
TypedHandle<T> handle_of(const TypedCache<T>& cache) {
  return TypedHandle<T>{cache};
}

template <typename AnyCache>
using HandleOf = decltype(detail::handle_of(std::declval<AnyCache&>()));

/// Returns the key under which the cache of bytes stores `key`.
template <typename Handle>
std::string full_key(const Handle& cache, std::string_view key) {
  return std::string{cache.prefix()}.append(key);
}

template <typename Keys>
std::vector<std::string> copy_keys(Keys&& keys, std::string_view prefix = {}) {
  std::vector<std::string> copies;
  for (auto&& key : keys) copies.emplace_back(prefix).append(static_cast<std::string_view>(key));
  return copies;
}

/// Reads `keys`, which have their prefix, like `get_many`. Calls `done(values, error)` with the decoded values.
template <typename Handle, typename Done>
void get_decoded(const Handle& cache, AsyncForms::Keys keys, Done done) {
  auto hits = std::make_unique<std::vector<bool>>();
  std::vector<bool>* const flags = hits.get();
  auto decode = [cache, hits = std::move(hits), done = std::move(done)](const AsyncForms::Values& found,
                                                                        std::exception_ptr error) {
    std::vector<typename Handle::Found> values;
    try {
      for (std::size_t i = 0; i < found.size(); ++i) values.push_back(cache.decode(found[i], (*hits)[i]));
    } catch (...) {
      error = std::current_exception();
    }
    done(std::move(values), std::move(error));
  };
  AsyncForms::get_many(cache.bytes(), keys, std::move(decode), flags);
}

/// Returns a copyable function that calls `function`, which may be move-only.
template <typename Function>
auto shared_function(Function function) {
  return [shared = std::make_shared<Function>(std::move(function))](auto argument) {
    return (*shared)(std::move(argument));
  };
}

/// Converts the options of a call that also accepts a TTL in their place.
template <typename Options, typename Given>
Options options_or_ttl(Given given) {
  if constexpr (std::is_convertible_v<Given, Options>) {
    return given;
  } else if constexpr (!requires { options_with_ttl(given); }) {
    static_assert(sizeof(Given) == 0, "geolru: pass the options, a TTL or {} before the completion token");
  } else if constexpr (std::is_same_v<Options, AtomicOptions>) {
    return {.set = options_with_ttl(given)};
  } else {
    return options_with_ttl(given);
  }
}

}  // namespace geolru::detail
