// bindings/python/core/interpreter.hpp – references, errors and the GIL, on CPython's limited API.
//
// The module has one rule for threads: no thread of the library ever takes the GIL. Their results go into a
// Mailbox or a Call, where Python's threads collect them. So the GIL cannot be part of a deadlock, and the
// library's threads are unaffected by the end of the interpreter. Everything here needs the GIL unless it
// says otherwise.
#pragma once

#define Py_LIMITED_API 0x030b0000
#include <Python.h>

#include <exception>
#include <memory>
#include <type_traits>
#include <utility>

namespace geolru::python {

/// Thrown after Python's error indicator has been set.
struct ErrorIsSet : std::exception {};

/// Owns a reference to an object.
class Ref {
 public:
  /// Takes over the new reference that a function of the C API returned. Throws ErrorIsSet if it is null.
  explicit Ref(PyObject* object) : object_{object} {
    if (object_ == nullptr) throw ErrorIsSet{};
  }
  static Ref share(PyObject* object) { return Ref{Py_NewRef(object)}; }
  static Ref none() { return share(Py_None); }

  Ref(Ref&& other) noexcept : object_{other.release()} {}
  Ref& operator=(Ref&& other) noexcept {
    std::swap(object_, other.object_);
    return *this;
  }
  ~Ref() { Py_XDECREF(object_); }

  [[nodiscard]] PyObject* get() const { return object_; }
  [[nodiscard]] PyObject* release() { return std::exchange(object_, nullptr); }

 private:
  PyObject* object_;
};

/// A reference that any thread may copy and destroy without the GIL. The object itself is released later, by
/// release_dropped().
class Kept {
 public:
  Kept() = default;
  explicit Kept(PyObject* object);

  [[nodiscard]] Ref get() const;

  /// Releases the objects whose last Kept is gone.
  static void release_dropped();

 private:
  struct Cell;
  std::shared_ptr<Cell> cell_;
};

/// An exception that the library does not log, since its text is empty. The package logs failed loads itself.
struct Unlogged : std::exception {
  [[nodiscard]] const char* what() const noexcept override { return ""; }
};

/// The exception of a Python loader, on its way through the library to the callers that wait for the load.
struct LoaderError : Unlogged {
  explicit LoaderError(PyObject* raised);

  Kept error;
  Kept traceback;  ///< The traceback as the loader left it. Each waiter extends its own copy.
};

/// Ends a call whose loader was interrupted or cancelled. Python gets `_core.Abandoned`, and starts again.
struct Abandoned : Unlogged {};
inline PyObject* abandoned_type = nullptr;

/// `_core.MISSING`, which stands for a miss, since None is a value.
inline PyObject* missing = nullptr;

/// Sets Python's error indicator, and throws ErrorIsSet.
[[noreturn]] void raise(PyObject* type, const char* message);

/// Clears Python's error indicator, and returns its exception with the traceback.
[[nodiscard]] Ref take_error();

/// Sets Python's error indicator from the C++ exception that is being handled.
void translate_exception();

/// Runs `body` as a function of the C API: it returns a new reference, or null. `body` returns a Ref, or
/// nothing for None.
template <typename Body>
PyObject* guarded(Body body) {
  // A catch-all would stop the unwinding by which CPython ends daemon threads.
  try {
    if constexpr (std::is_void_v<std::invoke_result_t<Body>>) {
      body();
      return Ref::none().release();
    } else {
      return body().release();
    }
  } catch (const std::exception&) {
    translate_exception();
    return nullptr;
  }
}

// Once the interpreter has ended, CPython ends a daemon thread that wants the GIL with pthread_exit. In the
// next two functions, such a thread sleeps for ever instead, since the destructors up its stack need the GIL.

/// Returns `function(argument)` as a new reference, or null if the function raises.
[[nodiscard]] PyObject* call_function(PyObject* function, PyObject* argument) noexcept;

/// Takes the GIL back.
void restore_gil(PyThreadState* state) noexcept;

using ReleasedGil = std::unique_ptr<PyThreadState, decltype(&restore_gil)>;

/// Calls `body` with the GIL released.
template <typename Body>
auto without_gil(Body body) {
  const ReleasedGil released{PyEval_SaveThread(), &restore_gil};
  return body();
}

template <typename Body>
auto without_gil_if(bool may_wait, Body body) {
  return may_wait ? without_gil(body) : body();
}

/// Calls `body` with the GIL, from inside without_gil() on the same thread, whose state is `state`.
template <typename Body>
auto with_gil(PyThreadState* state, Body body) {
  restore_gil(state);
  const auto release = [](PyThreadState*) { PyEval_SaveThread(); };
  const std::unique_ptr<PyThreadState, decltype(release)> held{state, release};
  return body();
}

/// Runs pending signal handlers. Throws ErrorIsSet if one raises, as the handler of Ctrl-C does.
inline void check_signals() {
  if (PyErr_CheckSignals() != 0) throw ErrorIsSet{};
}

/// The number of forks between the process that loaded the module and this one. A handler of pthread_atfork
/// counts them, because servers such as uWSGI fork without telling the interpreter.
inline unsigned fork_count = 0;

}  // namespace geolru::python
