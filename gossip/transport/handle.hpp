// gossip/transport/handle.hpp – libuv's loop and handles as owned objects. Loop-bound.
#pragma once

#include <fcntl.h>
#include <uv.h>

#include <algorithm>
#include <array>
#include <memory>
#include <system_error>
#include <vector>

#include "gossip/transport/open_files.hpp"

namespace geolru::gossip::transport {

/// Throws std::system_error for a negative result of libuv.
inline void check_uv(int result, const char* what) {
  if (result < 0) throw std::system_error(-result, std::generic_category(), what);
}

/// Destroyed after all handles of the loop were: closes what is left of them and waits for nothing else.
class UvLoop {
 public:
  UvLoop() {
    const OpenFiles::Change change;
    OpenFiles::fill_standard_streams();
    OpenFiles::require_free(descriptors_to_start);
    std::vector<int> before;
    OpenFiles::for_each_io_uring([&](int fd) { before.push_back(fd); });
    const std::function note_if_new = [&](int fd) {
      if (std::ranges::find(before, fd) == before.end()) io_uring_ = fd;
    };
    check_uv(uv_loop_init(&loop_), "uv_loop_init");
    loop_.emfile_fd = ::open("/dev/null", O_RDONLY | O_CLOEXEC);  // The first TCP handle would, unnoted.
    OpenFiles::for_each_io_uring(note_if_new);
    for (const int fd : files()) change.opened(fd);
  }
  ~UvLoop() {
    finish();
    const OpenFiles::Change change;
    for (const int fd : files()) change.closed(fd);
    uv_loop_close(&loop_);
  }
  UvLoop(const UvLoop&) = delete;
  UvLoop& operator=(const UvLoop&) = delete;

  /// Runs until no handle is left, which all must be closing.
  void finish() {
    while (uv_run(&loop_, UV_RUN_DEFAULT) != 0) {
    }
  }

  [[nodiscard]] uv_loop_t* get() { return &loop_; }

 private:
  /// The first uv_loop_init of a process aborts if it cannot open its global signal pipe. By then it has opened the epoll
  /// instance and up to two io_uring instances.
  static constexpr std::size_t descriptors_to_start = 5;

  /// The descriptors of the loop itself. libuv has no function that tells, but keeps its structs as they are.
  [[nodiscard]] std::array<int, 7> files() const {
    return {loop_.backend_fd,
            loop_.signal_pipefd[0],
            loop_.signal_pipefd[1],
            loop_.async_io_watcher.fd,
            loop_.async_wfd,
            loop_.emfile_fd,
            io_uring_};
  }

  uv_loop_t loop_{};
  int io_uring_ = -1;  // libuv 1.50 and newer: not in its public structs
};

/// libuv closes a handle some turns after it is told to; the memory stays until then.
template <typename T>
struct CloseHandle {
  void operator()(T* handle) const {
    uv_close(reinterpret_cast<uv_handle_t*>(handle),
             [](uv_handle_t* closed) { delete reinterpret_cast<T*>(closed); });
  }
};
template <typename T>
using Handle = std::unique_ptr<T, CloseHandle<T>>;

/// Makes a handle by calling `init(handle)`, one of libuv's uv_…_init functions. Throws std::system_error.
template <typename T, typename Init>
[[nodiscard]] Handle<T> make_handle(Init init, const char* what, void* data) {
  auto raw = std::make_unique<T>();
  check_uv(init(raw.get()), what);
  raw->data = data;
  return Handle<T>{raw.release()};
}

}  // namespace geolru::gossip::transport
