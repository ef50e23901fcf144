// bindings/python/core/box.hpp – makes a C++ class a Python type, and C++ functions its methods. Needs the
// GIL. These types are private to the package, so their methods take positional arguments only.
#pragma once

#include "bindings/python/core/interpreter.hpp"

#include <cstddef>
#include <memory>
#include <span>
#include <vector>

namespace geolru::python {

class Arguments {
 public:
  Arguments(PyObject* const* items, Py_ssize_t count) : items_{items, static_cast<std::size_t>(count)} {}

  PyObject* operator[](std::size_t index) const {
    if (index >= items_.size()) raise(PyExc_TypeError, "geolru: an argument is missing");
    return items_[index];
  }
  [[nodiscard]] PyObject* or_none(std::size_t index) const {
    return index < items_.size() ? items_[index] : Py_None;
  }

 private:
  std::span<PyObject* const> items_;
};

/// Adds a new type to the module, and returns it.
PyTypeObject* add_type(PyObject* module, PyType_Spec spec);

using Methods = std::vector<PyMethodDef>;
/// Returns `methods` as the C API needs them: with an empty entry at the end, and valid until the process ends.
[[nodiscard]] PyMethodDef* method_table(Methods methods);
void add_functions(PyObject* module, Methods functions);

/// True for types without locks, threads and descriptors.
template <typename T>
inline constexpr bool survives_fork = false;

/// A Python object that owns a T. Unless it `survives_fork`, the T belongs to the process that made it: a
/// forked child neither uses nor destroys it, since another thread may have held its locks at the fork.
template <typename T>
struct Box {
  PyObject header;
  T* value;
  unsigned forks;

  static inline PyTypeObject* type = nullptr;

  static void define(PyObject* module, const char* name, Methods methods = {}) {
    PyMethodDef* const table = method_table(std::move(methods));
    PyType_Slot slots[] = {{Py_tp_dealloc, reinterpret_cast<void*>(&destroy)}, {Py_tp_methods, table}, {}};
    type = add_type(module, {name, sizeof(Box), 0, Py_TPFLAGS_DISALLOW_INSTANTIATION, slots});
  }

  static Ref wrap(std::unique_ptr<T> owned) {
    Ref object{PyType_GenericAlloc(type, 0)};
    Box& box = *reinterpret_cast<Box*>(object.get());
    box.value = owned.release();
    box.forks = fork_count;
    return object;
  }

  /// Returns the T, or null if it belongs to another process. `object` must be of this type.
  static T* own(PyObject* object) {
    const Box& box = *reinterpret_cast<Box*>(object);
    return survives_fork<T> || box.forks == fork_count ? box.value : nullptr;
  }

  static T& unwrap(PyObject* object) {
    if (Py_TYPE(object) != type) raise(PyExc_TypeError, "geolru: an argument has the wrong type");
    T* const owned = own(object);
    if (owned == nullptr)
      raise(PyExc_RuntimeError,
            "geolru: this call began in the process that forked this one; repeat it here");
    return *owned;
  }

 private:
  static void destroy(PyObject* object) {
    delete own(object);
    PyObject_Free(object);
    Py_DECREF(reinterpret_cast<PyObject*>(type));
    Kept::release_dropped();
  }
};

using FastCall = PyObject* (*)(PyObject * self, PyObject* const* items, Py_ssize_t count);

/// The C API stores all kinds of functions as one type, and tells them apart by flags.
template <typename Function>
PyCFunction as_c_function(Function* call) {
  return reinterpret_cast<PyCFunction>(reinterpret_cast<void (*)()>(call));
}

template <typename Result, typename T>
Result call_with(Result (*body)(T&, Arguments), PyObject* self, Arguments arguments) {
  return body(Box<T>::unwrap(self), arguments);
}
template <typename Result>
Result call_with(Result (*body)(Arguments), PyObject*, Arguments arguments) {
  return body(arguments);
}

/// Returns the table entry for a method `Ref body(T&, Arguments)` or a function `Ref body(Arguments)`.
/// If `body` returns void, Python gets None.
template <auto body>
PyMethodDef entry(const char* name) {
  const FastCall call = [](PyObject* self, PyObject* const* items, Py_ssize_t count) {
    PyObject* const result = guarded([&] { return call_with(body, self, {items, count}); });
    if (result != nullptr) Kept::release_dropped();
    return result;
  };
  return {name, as_c_function(call), METH_FASTCALL, nullptr};
}

}  // namespace geolru::python
