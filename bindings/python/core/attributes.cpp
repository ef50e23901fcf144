// bindings/python/core/attributes.cpp – compares an object's attributes with those from which the decorator made its key.
// Every hit of a cached method makes this comparison, and a loop in Python is too slow for an object with many attributes.
#include "bindings/python/core/node.hpp"

namespace geolru::python {
namespace {

bool is_same_name(PyObject* one, PyObject* other) {
  return one == other ||
         (PyUnicode_Check(one) && PyUnicode_Check(other) && PyUnicode_Compare(one, other) == 0);
}

/// Returns whether the dict `state` matches the tuple `expected`, whose layout `_core.pyi` describes. The loop calls no
/// Python code and so keeps the GIL, which prevents other threads from changing the dict during the iteration.
Ref has_attributes(Arguments arguments) {
  PyObject* const state = arguments[0];
  PyObject* const expected = arguments[1];
  if (!PyDict_Check(state) || PyTuple_Size(expected) != 3 * PyDict_Size(state)) return to_python(false);
  PyObject* name = nullptr;
  PyObject* value = nullptr;
  for (Py_ssize_t position = 0, at = 0; PyDict_Next(state, &position, &name, &value) != 0; at += 3) {
    const bool is_same = PyTuple_GetItem(expected, at + 1) == value ||
                         PyTuple_GetItem(expected, at + 2) == reinterpret_cast<PyObject*>(Py_TYPE(value));
    if (!is_same || !is_same_name(name, PyTuple_GetItem(expected, at))) return to_python(false);
  }
  return to_python(true);
}

}  // namespace

void define_attributes(PyObject* module) { add_functions(module, {entry<has_attributes>("has_attributes")}); }

}  // namespace geolru::python
