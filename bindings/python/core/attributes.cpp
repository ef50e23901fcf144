#include "bindings/python/core/attributes.hpp"

#include "bindings/python/core/box.hpp"
#include "bindings/python/core/convert.hpp"

namespace geolru::python {
namespace {

bool is_same_name(PyObject* one, PyObject* other) {
  return one == other ||
         (PyUnicode_Check(one) && PyUnicode_Check(other) && PyUnicode_Compare(one, other) == 0);
}

/// Runs no Python code, so no other thread can change the dict meanwhile.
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
