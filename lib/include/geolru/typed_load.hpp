// geolru/typed_load.hpp – what the loaders of a TypedCache return or fulfil. Include geolru/typed.hpp.
#pragma once

#include <chrono>
#include <concepts>
#include <exception>
#include <optional>
#include <type_traits>
#include <utility>

#include <geolru/arguments.hpp>
#include <geolru/async.hpp>
#include <geolru/codec.hpp>

namespace geolru {

/// Like `Loaded`: a loader's value, with options that depend on what the loader read.
template <typename T>
struct TypedLoaded {
  T value;
  SetOptions options = {};
  /// The time up to which the source had every commit; see `Loaded::as_of`.
  std::optional<std::chrono::system_clock::time_point> as_of = std::nullopt;
};

namespace detail {

template <typename Result, typename T>
concept HasOptions = std::same_as<std::remove_cvref_t<Result>, TypedLoaded<T>> ||
                     std::same_as<std::remove_cvref_t<Result>, std::optional<TypedLoaded<T>>>;

template <typename Result, typename T>
concept TypedResult = HasOptions<Result, T> || std::is_convertible_v<Result, std::optional<T>>;

/// Converts what a loader of a TypedCache returns.
template <typename T, typename Result>
std::optional<TypedLoaded<T>> to_typed_loaded(Result&& result) {
  if constexpr (HasOptions<Result, T>) {
    return std::forward<Result>(result);
  } else {
    std::optional<T> value = std::forward<Result>(result);
    if (!value) return std::nullopt;
    return TypedLoaded<T>{*std::move(value)};
  }
}

template <typename T>
Loaded encode_loaded(const T& value) {
  return {detail::encode_to_string(value)};
}

template <typename T>
Loaded encode_loaded(const TypedLoaded<T>& loaded) {
  return {.value = detail::encode_to_string(loaded.value), .options = loaded.options, .as_of = loaded.as_of};
}

}  // namespace detail

/// The LoadPromise of a TypedCache, with the same rules. Move-only.
template <typename T>
class TypedPromise {
 public:
  TypedPromise() = default;
  explicit TypedPromise(LoadPromise promise) : promise_{std::move(promise)} {}

  /// Whether the promise has yet to be fulfilled.
  explicit operator bool() const { return static_cast<bool>(promise_); }

  /// Ends the load with a `T`, a `TypedLoaded<T>`, an optional of either, or nullopt. If the codec throws,
  /// the load fails with that exception.
  template <detail::TypedResult<T> Result = T>
  void set_value(Result&& result) {
    std::optional<Loaded> encoded;
    std::exception_ptr error;
    try {
      if (const auto loaded = detail::to_typed_loaded<T>(std::forward<Result>(result)))
        encoded = detail::encode_loaded<T>(*loaded);
    } catch (...) {
      error = std::current_exception();
    }
    error ? promise_.set_exception(std::move(error)) : promise_.set_value(std::move(encoded));
  }

  void set_exception(std::exception_ptr error) { promise_.set_exception(std::move(error)); }
  void abandon() { promise_.abandon(); }
  void note_caller_left() { promise_.note_caller_left(); }

 private:
  LoadPromise promise_;
};

}  // namespace geolru
