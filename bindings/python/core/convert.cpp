#include "bindings/python/core/convert.hpp"

#include <geolru/config.hpp>

namespace geolru::python {

std::optional<Ms> optional_duration_of(PyObject* object) {
  return object == Py_None ? std::nullopt : std::optional{duration_of(object)};
}

PyObject* item_of(PyObject* tuple, Py_ssize_t index) {
  PyObject* const item = PyTuple_GetItem(tuple, index);
  if (item == nullptr) throw ErrorIsSet{};
  return item;
}

std::string_view key_of(PyObject* object) {
  if (PyUnicode_CheckExact(object) || PyUnicode_Check(object)) [[likely]] {
    Py_ssize_t size = 0;
    const char* const text = PyUnicode_AsUTF8AndSize(object, &size);
    if (text == nullptr) throw ErrorIsSet{};
    return {text, static_cast<std::size_t>(size)};
  }
  if (PyBytes_Check(object)) return bytes_of(object);
  PyErr_Format(PyExc_TypeError,
               "geolru: a key or tag must be str or bytes, not %U; convert it, as with str()",
               Ref{PyType_GetName(Py_TYPE(object))}.get());
  throw ErrorIsSet{};
}

std::string_view bytes_of(PyObject* object) {
  char* data = nullptr;
  Py_ssize_t size = 0;
  if (PyBytes_AsStringAndSize(object, &data, &size) != 0) throw ErrorIsSet{};
  return {data, static_cast<std::size_t>(size)};
}

std::size_t count_of(PyObject* object) { return checked(PyLong_AsSize_t(object)); }

bool flag_of(PyObject* object) { return checked(PyObject_IsTrue(object)) != 0; }

Ms duration_of(PyObject* object) { return Ms{checked(PyLong_AsLongLong(object))}; }

WriteToken token_of(PyObject* object) {
  if (!PyUnicode_Check(object)) raise(PyExc_TypeError, "geolru: a token is the str that a write returned");
  if (const auto token = WriteToken::from_string(key_of(object))) return *token;
  raise(PyExc_ValueError, "geolru: this is not a token; pass the str that a write returned, unchanged");
}

std::vector<std::string_view> keys_of(PyObject* tuple) {
  const Py_ssize_t size = checked(PyTuple_Size(tuple));
  std::vector<std::string_view> keys;
  keys.reserve(size);
  for (Py_ssize_t i = 0; i < size; ++i) keys.push_back(key_of(item_of(tuple, i)));
  return keys;
}

std::optional<Reach> reach_of(PyObject* object) {
  return object == Py_None ? std::nullopt : std::optional{parse_reach(key_of(object))};
}

SetOptions set_options_of(PyObject* object) {
  SetOptions options;
  if (object == Py_None) return options;
  options.ttl = optional_duration_of(item_of(object, 0));
  options.wait_at_most = optional_duration_of(item_of(object, 1));
  options.refresh_after = optional_duration_of(item_of(object, 2));
  options.stale_if_error = optional_duration_of(item_of(object, 3));
  options.empty_ttl = optional_duration_of(item_of(object, 4));
  options.reach = reach_of(item_of(object, 5));
  options.source_lag = optional_duration_of(item_of(object, 6));
  if (PyObject* const share = item_of(object, 7); share != Py_None)
    options.verify_share = checked(PyFloat_AsDouble(share));
  for (const std::string_view tag : keys_of(item_of(object, 9))) options.tags.emplace_back(tag);
  return options;
}

Loaded loaded_of(PyObject* data, PyObject* options) {
  Loaded loaded{.value = std::string{bytes_of(data)}, .options = set_options_of(options)};
  if (options == Py_None) return loaded;
  if (const std::optional<Ms> since_1970 = optional_duration_of(item_of(options, 8)))
    loaded.as_of = std::chrono::system_clock::time_point{*since_1970};
  return loaded;
}

Ref to_bytes(std::string_view bytes) {
  return Ref{PyBytes_FromStringAndSize(bytes.data(), std::ssize(bytes))};
}

Ref to_text(std::string_view text) {
  return Ref{PyUnicode_DecodeUTF8(text.data(), std::ssize(text), "backslashreplace")};
}

Ref to_key(std::string_view key) {
  if (PyObject* const text = PyUnicode_DecodeUTF8(key.data(), std::ssize(key), nullptr)) return Ref{text};
  PyErr_Clear();
  return to_bytes(key);
}

}  // namespace geolru::python
