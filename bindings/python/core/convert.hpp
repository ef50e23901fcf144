// bindings/python/core/convert.hpp – converts between Python objects and the library's types. Needs the GIL.
// Durations come from Python as whole milliseconds, and go to Python as seconds.
#pragma once

#include "bindings/python/core/interpreter.hpp"

#include <chrono>
#include <concepts>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <geolru/cache.hpp>

namespace geolru::python {

using Ms = std::chrono::milliseconds;

// -- From Python. A view is valid as long as the object. ---------------------------------------------------

/// Returns the result of a function of the C API that fails with -1. Throws ErrorIsSet if it has failed.
template <typename Number>
Number checked(Number number) {
  if (number == static_cast<Number>(-1) && PyErr_Occurred() != nullptr) throw ErrorIsSet{};
  return number;
}

/// Returns a borrowed reference.
[[nodiscard]] PyObject* item_of(PyObject* tuple, Py_ssize_t index);
/// Returns the UTF-8 of a str, or the contents of a bytes object.
[[nodiscard]] std::string_view key_of(PyObject* object);
[[nodiscard]] std::string_view bytes_of(PyObject* object);
[[nodiscard]] std::size_t count_of(PyObject* object);
[[nodiscard]] bool flag_of(PyObject* object);
[[nodiscard]] Ms duration_of(PyObject* object);
[[nodiscard]] std::optional<Ms> optional_duration_of(PyObject* object);
[[nodiscard]] WriteToken token_of(PyObject* object);
/// Returns key_of() for each item of a tuple. A list could change while the GIL is released.
[[nodiscard]] std::vector<std::string_view> keys_of(PyObject* tuple);
/// Reads None or the name of a reach.
[[nodiscard]] std::optional<Reach> reach_of(PyObject* object);
/// Reads None or a `geolru._options.EntryOptions`.
[[nodiscard]] SetOptions set_options_of(PyObject* object);
/// Builds a loader's result from its encoded value and the entry options that the loader chose.
[[nodiscard]] Loaded loaded_of(PyObject* data, PyObject* options);

// -- To Python ---------------------------------------------------------------------------------------------

[[nodiscard]] Ref to_bytes(std::string_view bytes);
/// Bytes that are not valid UTF-8 appear as escapes.
[[nodiscard]] Ref to_text(std::string_view text);
/// Returns a str, or bytes if the key is not valid UTF-8. Either names the same entry again.
[[nodiscard]] Ref to_key(std::string_view key);

inline Ref to_python(Ref object) { return object; }
inline Ref to_python(const std::string& text) { return to_text(text); }
inline Ref to_python(const char* text) { return to_text(text); }
inline Ref to_python(const Value& value) { return to_bytes(value.view()); }
inline Ref to_python(const WriteToken& token) { return to_text(token.to_string()); }
inline Ref to_python(double number) { return Ref{PyFloat_FromDouble(number)}; }
inline Ref to_python(Ms span) { return Ref{PyFloat_FromDouble(std::chrono::duration<double>{span}.count())}; }
inline Ref to_python(std::chrono::system_clock::time_point time) {
  return to_python(std::chrono::duration_cast<Ms>(time.time_since_epoch()));
}

template <std::integral Number>
Ref to_python(Number number) {
  if constexpr (std::same_as<Number, bool>) {
    return Ref{PyBool_FromLong(number)};
  } else if constexpr (std::signed_integral<Number>) {
    return Ref{PyLong_FromLongLong(number)};
  } else {
    return Ref{PyLong_FromUnsignedLongLong(number)};
  }
}

template <typename T>
Ref to_python(const std::optional<T>& value) {
  return value ? to_python(*value) : Ref::none();
}

template <typename... Items>
Ref tuple_of(Items&&... items) {
  return Ref{PyTuple_Pack(sizeof...(items), to_python(std::forward<Items>(items)).get()...)};
}

inline void append(const Ref& list, PyObject* item) { checked(PyList_Append(list.get(), item)); }

/// Returns a list of `convert(item)` for each item.
template <typename Range, typename Convert>
Ref list_of(const Range& items, Convert convert) {
  Ref list{PyList_New(0)};
  for (const auto& item : items) append(list, convert(item).get());
  return list;
}

/// Builds a dict: `Fields{}.add("name", value).take()`.
class Fields {
 public:
  template <typename T>
  Fields& add(const char* name, T&& value) {
    checked(PyDict_SetItemString(dict_.get(), name, to_python(std::forward<T>(value)).get()));
    return *this;
  }
  [[nodiscard]] Ref take() { return std::move(dict_); }

 private:
  Ref dict_{PyDict_New()};
};

}  // namespace geolru::python
