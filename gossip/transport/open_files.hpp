// gossip/transport/open_files.hpp – which of the process's descriptors are the library's, so that a forked child can
// close them. Thread-safe.
#pragma once

#include <cstddef>
#include <functional>

namespace geolru::gossip::transport {

class OpenFiles {
 public:
  /// As long as it lives no other thread forks. Hold one while a descriptor is opened or closed, and note it: a child
  /// then finds all of them noted. One thread holds one at a time, and does not wait meanwhile.
  class Change {
   public:
    Change();
    ~Change();
    Change(const Change&) = delete;
    Change& operator=(const Change&) = delete;

    /// Negative: there is none. One beyond the first million is left open in children.
    void opened(int fd) const;
    void closed(int fd) const;
  };

  /// Around a fork, by the thread that forks. In the child every descriptor that was noted is closed.
  static void before_fork();
  static void after_fork(bool is_child);

  /// Opens /dev/null for each of the standard streams that is closed: otherwise the next file opened gets its number, which
  /// libuv and others take for the stream.
  static void fill_standard_streams();

  /// Throws std::system_error unless the process can open `count` more descriptors at this moment.
  static void require_free(std::size_t count);

  /// Calls `visit(descriptor)` for each io_uring instance of the process. Throws only if `visit` does.
  static void for_each_io_uring(const std::function<void(int)>& visit);

  /// Descriptors that are noted.
  [[nodiscard]] static std::size_t count();
};

}  // namespace geolru::gossip::transport
