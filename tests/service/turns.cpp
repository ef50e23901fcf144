// tests/service/turns.cpp – a library for LD_PRELOAD that times the turns of a program's event loops.
//
// A turn is the CPU time that a thread uses between two calls of epoll. Each turn of a millisecond or more is
// appended to the file that TURNS_FILE names, as "main" or "other" for its thread, and its microseconds.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <ctime>

namespace {

long thread_microseconds() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return time.tv_sec * 1'000'000 + time.tv_nsec / 1'000;
}

void end_turn() {
  static const char* const path = std::getenv("TURNS_FILE");
  static const int file = path != nullptr ? open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600) : -1;
  thread_local long began = thread_microseconds();
  const long now = thread_microseconds();
  if (now - began >= 1'000) dprintf(file, "%s %ld\n", gettid() == getpid() ? "main" : "other", now - began);
  began = now;
}

}  // namespace

extern "C" [[gnu::visibility("default")]] int epoll_pwait(int set, epoll_event* events, int size, int timeout,
                                                          const sigset_t* mask) {
  static const auto next = reinterpret_cast<decltype(&epoll_pwait)>(dlsym(RTLD_NEXT, "epoll_pwait"));
  end_turn();
  return next(set, events, size, timeout, mask);
}

extern "C" [[gnu::visibility("default")]] int epoll_wait(int set, epoll_event* events, int size,
                                                         int timeout) {
  return epoll_pwait(set, events, size, timeout, nullptr);
}
