// bindings/python/core/module.cpp – the module `geolru._core`. `geolru/_core.pyi` describes its interface.
#include "bindings/python/core/interpreter.hpp"

#include <pthread.h>

#include <new>

#include <geolru/version.hpp>

#include "bindings/python/core/call.hpp"
#include "bindings/python/core/mailbox.hpp"
#include "bindings/python/core/node.hpp"

namespace geolru::python {
namespace {

PyObject* process_dict = nullptr;

/// Runs in a forked child. The parent's dict is leaked, because its contents may be in any state.
void note_fork() {
  ++fork_count;
  process_dict = nullptr;
}

/// Returns a dict that belongs to this process. A forked child gets an empty one.
Ref process_local(Arguments) {
  if (process_dict == nullptr) {
    Ref dict{PyDict_New()};  // This may run the garbage collector, and so other threads.
    if (process_dict == nullptr) process_dict = dict.release();
  }
  return Ref::share(process_dict);
}

/// The module's types and threads belong to one interpreter, whose end must be that of the process.
void require_main_interpreter(Arguments) {
  if (PyInterpreterState_GetID(PyInterpreterState_Get()) != 0) {
    raise(PyExc_ImportError,
          "geolru cannot run in a sub-interpreter; import it in the main interpreter. For mod_wsgi, set "
          "`WSGIApplicationGroup %{GLOBAL}`, and for uWSGI, `single-interpreter = true`");
  }
}

Ref create_module() {
  require_main_interpreter({nullptr, 0});
  static PyMethodDef functions[] = {
      entry<process_local>("process_local"), entry<require_main_interpreter>("require_main_interpreter"), {}};
  static PyModuleDef definition{PyModuleDef_HEAD_INIT, "geolru._core", nullptr, -1, functions};
  if (::pthread_atfork(nullptr, nullptr, note_fork) != 0) throw std::bad_alloc{};
  Ref module{PyModule_Create(&definition)};
  abandoned_type = Ref{PyErr_NewException("geolru._core.Abandoned", nullptr, nullptr)}.release();
  missing = Ref{PyObject_CallNoArgs(reinterpret_cast<PyObject*>(&PyBaseObject_Type))}.release();
  if (PyModule_AddObjectRef(module.get(), "Abandoned", abandoned_type) != 0 ||
      PyModule_AddObjectRef(module.get(), "MISSING", missing) != 0 ||
      PyModule_AddStringConstant(module.get(), "version", GEOLRU_VERSION) != 0)
    throw ErrorIsSet{};
  for (const auto define :
       {define_mailbox, define_call, define_options, define_node, define_atomic, define_watch, define_reader,
        define_shelf, define_test_cluster, define_attributes})
    define(module.get());
  return module;
}

}  // namespace

PyMethodDef* method_table(Methods methods) {
  static auto* const tables = new std::vector<Methods>;  // Python's threads may outlive static objects.
  methods.emplace_back();
  return tables->emplace_back(std::move(methods)).data();
}

void add_functions(PyObject* module, Methods functions) {
  if (PyModule_AddFunctions(module, method_table(std::move(functions))) != 0) throw ErrorIsSet{};
}

PyTypeObject* add_type(PyObject* module, PyType_Spec spec) {
  auto* const type = reinterpret_cast<PyTypeObject*>(Ref{PyType_FromSpec(&spec)}.release());
  if (PyModule_AddType(module, type) != 0) throw ErrorIsSet{};
  return type;
}

}  // namespace geolru::python

PyMODINIT_FUNC PyInit__core() { return geolru::python::guarded(geolru::python::create_module); }
