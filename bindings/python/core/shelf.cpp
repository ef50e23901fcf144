// bindings/python/core/shelf.cpp – the hits of `cached(copy=False)`. `_shelf.py` keeps decoded objects in a
// dict of rows. A row is a list of a `_core.Witness`, which names the entry, and the entry's object.
#include "bindings/python/core/node.hpp"

#include <memory>
#include <optional>
#include <string>

#include "bindings/python/core/convert.hpp"

namespace geolru::python {
namespace {

/// The entry from which an object was decoded.
struct Witness {
  Ref node;  // Keeps `cache` alive.
  Cache& cache;
  FetchedEntry entry;
  std::string key;
  std::string tag;  // Of the key's namespace.

  [[nodiscard]] bool is_erased() const { return cache.predates_erase(key, tag); }
};

/// Arguments: the node, the key, the bytes that were decoded, and the namespace's tag. Returns None unless the
/// node holds these bytes.
Ref witness_create(Arguments arguments) {
  Cache& cache = Box<Node>::unwrap(arguments[0]).cache();
  const std::string_view key = key_of(arguments[1]);
  std::optional<FetchedEntry> entry = cache.peek(key);
  if (!entry || entry->value != bytes_of(arguments[2])) return Ref::none();
  return Box<Witness>::wrap(
      std::make_unique<Witness>(Witness{Ref::share(arguments[0]), cache, *std::move(entry), std::string{key},
                                        std::string{key_of(arguments[3])}}));
}

/// Returns null for a witness of the parent process, or of a retired node.
const Witness* own_witness(PyObject* object) {
  if (Py_TYPE(object) != Box<Witness>::type) raise(PyExc_TypeError, "geolru: this is no witness");
  const Witness* const witness = Box<Witness>::own(object);
  return witness != nullptr && !Box<Node>::unwrap(witness->node.get()).is_retired() ? witness : nullptr;
}

/// Returns whether the node still serves the witness's entry. Does not count as a use.
Ref witness_is_held(Arguments arguments) {
  const Witness* const witness = own_witness(arguments[0]);
  if (witness == nullptr) return to_python(false);
  const std::optional<FetchedEntry> held = witness->cache.peek(witness->key);
  return to_python(held && held->block == witness->entry.block && !witness->is_erased());
}

/// Values of these types are equal only if their keys are. That is not so for 1, 1.0 and True.
bool is_simple(PyObject* value) {
  return PyUnicode_CheckExact(value) || PyLong_CheckExact(value) || value == Py_None;
}

/// Returns a tuple that stands for a call, or None unless all arguments that the key uses are simple.
/// `unused` is a frozenset of the positions and names of the others.
Ref call_of(PyObject* positional, PyObject* named, PyObject* unused) {
  const Py_ssize_t count = PyTuple_Size(positional);
  if (PyDict_Size(named) == 0 && PySet_Size(unused) == 0) [[likely]] {
    for (Py_ssize_t i = 0; i < count; ++i) {
      if (!is_simple(item_of(positional, i))) return Ref::none();
    }
    return Ref::share(positional);
  }
  Ref parts{PyList_New(0)};
  for (Py_ssize_t i = 0; i < count; ++i) {
    PyObject* const value =
        PySet_Contains(unused, to_python(i).get()) == 1 ? Py_None : item_of(positional, i);
    if (!is_simple(value)) return Ref::none();
    append(parts, value);
  }
  append(parts, missing);  // Sets the named arguments apart.
  PyObject* name = nullptr;
  PyObject* value = nullptr;
  for (Py_ssize_t position = 0; PyDict_Next(named, &position, &name, &value) != 0;) {
    if (PySet_Contains(unused, name) == 1) value = Py_None;
    if (!is_simple(value)) return Ref::none();
    append(parts, name);
    append(parts, value);
  }
  return Ref{PyList_AsTuple(parts.get())};
}

/// Returns the object of a row as a hit, or `missing` if the call must go through the library.
Ref reused(PyObject* rows, PyObject* name) {
  PyObject* const row = PyDict_GetItemWithError(rows, name);
  if (row == nullptr && PyErr_Occurred() != nullptr) throw ErrorIsSet{};
  if (row == nullptr || PyList_Size(row) != 2) return Ref::share(missing);
  const Witness* const witness = own_witness(PyList_GetItem(row, 0));
  const bool is_hit = witness != nullptr && !witness->is_erased() && witness->cache.reuse(witness->entry);
  return Ref::share(is_hit ? PyList_GetItem(row, 1) : missing);
}

Ref shelf_call_of(Arguments arguments) { return call_of(arguments[0], arguments[1], arguments[2]); }

Ref shelf_reuse_key(Arguments arguments) { return reused(arguments[0], arguments[1]); }

Ref shelf_reuse_call(Arguments arguments) {
  return reused(arguments[0], call_of(arguments[1], arguments[2], arguments[3]).get());
}

}  // namespace

void define_shelf(PyObject* module) {
  Box<Witness>::define(module, "geolru._core.Witness");
  add_functions(module, {entry<witness_create>("witness"), entry<witness_is_held>("is_held"),
                         entry<shelf_call_of>("call_of"), entry<shelf_reuse_key>("reuse_key"),
                         entry<shelf_reuse_call>("reuse_call")});
}

}  // namespace geolru::python
