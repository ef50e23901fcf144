// gossip/transport/signals.hpp – scoped guards that shield the calling thread from signals and cancellation.
#pragma once

#include <pthread.h>

#include <csignal>

namespace geolru::gossip::transport {

/// Blocks signals in the calling thread, so that threads started meanwhile never take the application's
/// signals. That includes SIGPIPE: libuv writes without MSG_NOSIGNAL, and a closed peer must not kill the
/// process. Faults and SIGPROF stay unblocked.
class SignalsBlocked {
 public:
  SignalsBlocked() {
    sigset_t blocked;
    sigfillset(&blocked);
    for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS, SIGPROF}) {
      sigdelset(&blocked, fault);
    }
    pthread_sigmask(SIG_BLOCK, &blocked, &before_);
  }
  ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  SignalsBlocked(SignalsBlocked&&) = delete;

 private:
  sigset_t before_{};
};

/// Defers cancellation of the calling thread, which could leave libuv's objects half updated.
class CancellationDisabled {
 public:
  CancellationDisabled() { pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before_); }
  ~CancellationDisabled() { pthread_setcancelstate(before_, nullptr); }
  CancellationDisabled(CancellationDisabled&&) = delete;

 private:
  int before_ = PTHREAD_CANCEL_ENABLE;
};

}  // namespace geolru::gossip::transport
