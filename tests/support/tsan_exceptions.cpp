// Linked into the tests that run under ThreadSanitizer, for a rule of tsan.supp.
//
// libstdc++ frees an exception at the end of a handler by a chain of tail calls, so a report shows `free`
// directly below the function with the handler. This wrapper adds a frame that a suppression can name.
#include <cxxabi.h>
#include <dlfcn.h>

extern "C" void __cxxabiv1::__cxa_free_exception(void* exception) noexcept {
  reinterpret_cast<void (*)(void*)>(::dlsym(RTLD_NEXT, "__cxa_free_exception"))(exception);
}
