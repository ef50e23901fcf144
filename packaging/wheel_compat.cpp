// Linked into the wheel's extension, so that the extension loads with the libstdc++ of GCC 11, which RHEL 9 has.
//
// GCC 12 gave std::condition_variable::wait the new symbol version GLIBCXX_3.4.30, and the extension needs nothing else
// of that version. This hidden definition does the same as the one in libstdc++, and takes its place at link time.
#include <pthread.h>

#include <condition_variable>
#include <mutex>

[[gnu::visibility("hidden")]] void wait_on(
    std::condition_variable* condition,
    std::unique_lock<std::mutex>& lock) asm("_ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE");

void wait_on(std::condition_variable* condition, std::unique_lock<std::mutex>& lock) {
  pthread_cond_wait(condition->native_handle(), lock.mutex()->native_handle());
}
