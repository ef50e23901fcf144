#include "bindings/python/core/interpreter.hpp"

#include <unistd.h>

#include <atomic>
#include <new>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>

#include "bindings/python/core/convert.hpp"

namespace geolru::python {

/// A reference that was given up without the GIL, and waits for a thread that holds it.
struct Dropped {
  PyObject* object = nullptr;
  Dropped* next = nullptr;
};

namespace {

// A lock-free stack, so that a fork cannot leave it locked.
std::atomic<Dropped*> dropped{nullptr};

/// Returns the library's message with the names that options have in Python.
Ref message_of(const std::exception& error) {
  std::string text = error.what();
  for (const std::string_view scope : {"SetOptions::", "Options::"}) {
    for (auto at = text.find(scope); at != std::string::npos; at = text.find(scope, at))
      text.erase(at, scope.size());
  }
  return to_text(text);
}

void set_error_from_current() {
  try {
    throw;
  } catch (const ErrorIsSet&) {
    return;
  } catch (const LoaderError& failed) {
    Ref error = failed.error.get();
    Ref type{PyObject_Type(error.get())};
    Ref traceback = failed.traceback.get();
    PyErr_Restore(type.release(), error.release(), traceback.release());
  } catch (const Abandoned&) {
    PyErr_SetNone(abandoned_type);
  } catch (const std::bad_alloc& error) {
    PyErr_SetObject(PyExc_MemoryError, message_of(error).get());
  } catch (const std::invalid_argument& error) {
    PyErr_SetObject(PyExc_ValueError, message_of(error).get());
  } catch (const std::length_error& error) {
    PyErr_SetObject(PyExc_ValueError, message_of(error).get());
  } catch (const std::system_error& error) {
    PyErr_SetObject(PyExc_OSError, tuple_of(error.code().value(), message_of(error)).get());
  } catch (const std::exception& error) {
    PyErr_SetObject(PyExc_RuntimeError, message_of(error).get());
  }
}

/// Parks a thread that pthread_exit is unwinding.
struct ParkIfUnwound {
  bool is_unwound = true;
  ~ParkIfUnwound() {
    while (is_unwound) ::pause();
  }
};

/// Not inlined, since unwinding into a noexcept function may end the process before any destructor runs.
template <typename Call>
[[gnu::noinline]] void call_or_park(Call call) {
  ParkIfUnwound park;
  call();
  park.is_unwound = false;
}

}  // namespace

struct Kept::Cell {
  // The stack's node is allocated in advance, so that the destructor cannot fail.
  Dropped* const node = new Dropped;

  explicit Cell(PyObject* object) { node->object = Py_NewRef(object); }
  Cell(Cell&&) = delete;
  ~Cell() {
    node->next = dropped.load();
    while (!dropped.compare_exchange_weak(node->next, node)) {
    }
  }
};

Kept::Kept(PyObject* object) : cell_{std::make_shared<Cell>(object)} {}

Ref Kept::get() const { return Ref::share(cell_->node->object); }

void Kept::release_dropped() {
  if (dropped.load(std::memory_order_relaxed) == nullptr) return;
  for (Dropped* next = dropped.exchange(nullptr); next != nullptr;) {
    const std::unique_ptr<Dropped> each{std::exchange(next, next->next)};
    Py_DECREF(each->object);
  }
}

LoaderError::LoaderError(PyObject* raised)
    : error{raised}, traceback{Ref{PyObject_GetAttrString(raised, "__traceback__")}.get()} {}

void raise(PyObject* type, const char* message) {
  PyErr_SetString(type, message);
  throw ErrorIsSet{};
}

Ref take_error() {
  PyObject* type = nullptr;
  PyObject* value = nullptr;
  PyObject* traceback = nullptr;
  PyErr_Fetch(&type, &value, &traceback);
  PyErr_NormalizeException(&type, &value, &traceback);
  Ref error{value};
  if (traceback != nullptr) PyException_SetTraceback(value, traceback);
  Py_XDECREF(type);
  Py_XDECREF(traceback);
  return error;
}

void translate_exception() {
  try {
    set_error_from_current();
  } catch (const std::exception&) {
    PyErr_NoMemory();
  }
}

PyObject* call_function(PyObject* function, PyObject* argument) noexcept {
  PyObject* result = nullptr;
  call_or_park([&] { result = PyObject_CallFunctionObjArgs(function, argument, nullptr); });
  return result;
}

void restore_gil(PyThreadState* state) noexcept {
  call_or_park([state] { PyEval_RestoreThread(state); });
}

}  // namespace geolru::python
