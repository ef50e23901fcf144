// gossip/transport/open_files.hpp – tracks the library's descriptors for a forked child to close.
// Thread-safe.
#pragma once

#include <cstddef>
#include <functional>

namespace geolru::gossip::transport {

class OpenFiles {
 public:
  /// A non-recursive lock that keeps other threads from forking. Hold it while opening or closing a
  /// descriptor and recording the change, so that a child sees an exact record. Do not block while holding
  /// it.
  class Change {
   public:
    Change();
    ~Change();
    Change(const Change&) = delete;
    Change& operator=(const Change&) = delete;

    /// Record a descriptor. Negative descriptors are ignored; those from 2^20 up stay open in a child.
    void opened(int fd) const;
    void closed(int fd) const;
  };

  /// Called around fork() by the forking thread. In the child, after_fork() closes every recorded descriptor.
  static void before_fork();
  static void after_fork(bool is_child);

  /// Opens /dev/null on each closed standard stream. Otherwise the next descriptor would get the stream's
  /// number, and libuv and other code would mistake it for the stream.
  static void fill_standard_streams();

  /// Throws std::system_error unless the process can open `count` more descriptors at this moment.
  static void require_free(std::size_t count);

  /// Calls `visit(descriptor)` for each io_uring instance of the process. Throws only if `visit` does.
  static void for_each_io_uring(const std::function<void(int)>& visit);
};

}  // namespace geolru::gossip::transport
