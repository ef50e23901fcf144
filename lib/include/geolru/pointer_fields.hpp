// geolru/pointer_fields.hpp – finds pointers and views among the fields of a type. This header is no part of the API.
//
// C++20 cannot list an aggregate's fields, but it can try to initialise them. So this counts the initialisers that the
// aggregate takes, and then tries as many whose conversion to a pointer may throw. The fields of a class stay unseen.
#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <optional>
#include <ranges>
#include <type_traits>
#include <utility>

#include <geolru/standard.hpp>

namespace geolru::detail {

template <typename T>
consteval bool points_elsewhere();

/// With `const&&`, a constructor template of the field's type is a better or a worse match, and never an equal one.
template <bool MarksPointers>
struct AnyField {
  template <typename T>
  // NOLINTNEXTLINE(google-explicit-constructor)
  operator T() const&& noexcept(!(MarksPointers && points_elsewhere<T>()));
};

template <bool MarksPointers, std::size_t>
using FieldAt = AnyField<MarksPointers>;

template <typename T, std::size_t... Places>
consteval bool takes_fields(std::index_sequence<Places...>) {
  return requires { T{FieldAt<false, Places>{}...}; };
}
template <typename T, std::size_t Count>
inline constexpr bool takes = takes_fields<T>(std::make_index_sequence<Count>{});

template <typename T, bool MarksPointers, std::size_t... Places>
consteval bool never_throws(std::index_sequence<Places...>) {
  return requires {
    {
      T { FieldAt<MarksPointers, Places>{}... }
    } noexcept;
  };
}

/// Each element of a C array counts as a field. Fields beyond this number stay unseen, which bounds the compile time.
inline constexpr std::size_t fields_seen_max = 8'192;
/// Fields without a default must all be initialised, so the search for the number of fields may have to begin there.
inline constexpr std::size_t required_fields_max = 64;

/// Returns the most initialisers that `T` takes. It takes `Known`.
template <typename T, std::size_t Known, std::size_t Step = 1, bool IsGrowing = true>
consteval std::size_t count_fields() {
  if constexpr (Step == 0 || Known >= fields_seen_max) {
    return Known;
  } else if constexpr (takes<T, Known + Step>) {
    return count_fields<T, Known + Step, IsGrowing ? 2 * Step : Step / 2, IsGrowing>();
  } else {
    return count_fields<T, Known, Step / 2, false>();
  }
}

template <typename T, std::size_t Least = 1>
consteval bool has_pointer_field() {
  if constexpr (takes<T, Least>) {
    constexpr std::make_index_sequence<count_fields<T, Least>()> places;
    return never_throws<T, false>(places) && !never_throws<T, true>(places);
  } else if constexpr (Least < required_fields_max) {
    return has_pointer_field<T, Least + 1>();
  } else {
    return false;
  }
}

template <typename T>
inline constexpr bool is_standard_holder = false;
template <typename T, std::size_t Size>
inline constexpr bool is_standard_holder<std::array<T, Size>> = true;
template <typename T>
inline constexpr bool is_standard_holder<std::optional<T>> = true;

template <typename T>
consteval bool points_elsewhere() {
  if constexpr (std::is_pointer_v<T> || std::is_member_pointer_v<T> || std::is_null_pointer_v<T> ||
                !std::is_same_v<std::unwrap_reference_t<T>, T> || std::ranges::enable_borrowed_range<T>) {
    return true;
  } else if constexpr (std::is_array_v<T>) {
    return points_elsewhere<std::remove_cv_t<std::remove_extent_t<T>>>();
  } else if constexpr (is_standard_holder<T>) {
    return points_elsewhere<std::remove_cv_t<typename T::value_type>>();
  } else if constexpr (std::is_aggregate_v<T>) {
    return has_pointer_field<T>();
  } else {
    return false;
  }
}

}  // namespace geolru::detail
