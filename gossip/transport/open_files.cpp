#include "gossip/transport/open_files.hpp"

#include <dirent.h>
#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bitset>
#include <cerrno>
#include <cstdlib>
#include <memory>
#include <string_view>
#include <system_error>
#include <vector>

#include "crdt/mutex.hpp"

namespace geolru::gossip::transport {

namespace {

/// Linux's own bound, unless raised. Pages that nothing is noted in take up no memory.
constexpr std::size_t files_max = 1 << 20;

// Never destroyed: at the end of the process, threads may go on opening and closing.
constinit crdt::Mutex mutex;
constinit std::bitset<files_max> noted GUARDED_BY(mutex);
constinit std::size_t noted_end GUARDED_BY(mutex) = 0;  // Invariant: above all that is noted.

}  // namespace

OpenFiles::Change::Change() NOT_CHECKED { mutex.lock(); }
OpenFiles::Change::~Change() NOT_CHECKED { mutex.unlock(); }

void OpenFiles::Change::opened(int fd) const NOT_CHECKED {
  const auto at = static_cast<std::size_t>(fd);
  if (fd < 0 || at >= files_max) return;
  noted[at] = true;
  noted_end = std::max(noted_end, at + 1);
}

void OpenFiles::Change::closed(int fd) const NOT_CHECKED {
  if (fd >= 0 && static_cast<std::size_t>(fd) < files_max) noted[static_cast<std::size_t>(fd)] = false;
}

void OpenFiles::before_fork() NOT_CHECKED { mutex.lock(); }

void OpenFiles::after_fork(bool is_child) NOT_CHECKED {
  for (std::size_t fd = 0; is_child && fd < noted_end; ++fd) {
    if (!noted[fd]) continue;
    ::close(static_cast<int>(fd));
    noted[fd] = false;
  }
  mutex.unlock();
}

void OpenFiles::fill_standard_streams() {
  int fd = 0;
  do {
    fd = ::open("/dev/null", O_RDWR);  // the lowest number that is free
  } while (fd >= 0 && fd <= STDERR_FILENO);
  if (fd >= 0) ::close(fd);
}

void OpenFiles::require_free(std::size_t count) {
  std::vector<int> probes;
  probes.reserve(count);
  int error = 0;
  while (probes.size() < count && error == 0) {
    const int fd = ::eventfd(0, EFD_CLOEXEC);
    if (fd >= 0) {
      probes.push_back(fd);
    } else {
      error = errno;
    }
  }
  for (const int fd : probes) ::close(fd);
  if (error == 0) return;
  throw std::system_error{error, std::generic_category(),
                          "geolru: a cache with peers cannot open its file descriptors; raise `ulimit -n`"};
}

/// Not by std::filesystem: its directory iterator ends the process where an allocation fails.
void OpenFiles::for_each_io_uring(const std::function<void(int)>& visit) {
  const std::unique_ptr<DIR, int (*)(DIR*)> files{::opendir("/proc/self/fd"), ::closedir};
  if (!files) return;  // There is no /proc.
  while (const dirent* const each =
             ::readdir(files.get())) {  // NOLINT(concurrency-mt-unsafe): a stream of its own
    std::array<char, 32> target{};
    if (::readlinkat(::dirfd(files.get()), each->d_name, target.data(), target.size() - 1) > 0 &&
        std::string_view{target.data()} == "anon_inode:[io_uring]")
      visit(static_cast<int>(std::strtol(each->d_name, nullptr, 10)));
  }
}

std::size_t OpenFiles::count() {
  const crdt::Lock lock{mutex};
  return noted.count();
}

}  // namespace geolru::gossip::transport
