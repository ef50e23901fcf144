#include "lib/members_file.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <condition_variable>
#include <optional>
#include <system_error>
#include <utility>

#include "crdt/base/mutex.hpp"
#include "gossip/snapshot/members.hpp"
#include "gossip/transport/signals.hpp"

namespace geolru {
namespace {

using Steady = std::chrono::steady_clock;

constexpr std::chrono::seconds flush_max{1};

/// Returns 0 or the error number. The thread blocks SIGXFSZ, so a limit on the size of files is only an error.
int overwrite(int file, std::string_view bytes) {
  struct stat status{};
  if (::fstat(file, &status) == 0 && status.st_nlink == 0) return ENOENT;  // Somebody has deleted it.
  const ssize_t written = ::pwrite(file, bytes.data(), bytes.size(), 0);
  if (written < 0) return errno;
  if (std::cmp_less(written, bytes.size())) return ENOSPC;
  return ::fdatasync(file) == 0 || errno == EINVAL ? 0 : errno;
}

gossip::Log failure_line(std::error_code error) {
  return {gossip::Severity::warning,
          "members file: it cannot be written: " + error.message() +
              ". After a restart, this member may not remember its cluster; check the disk of snapshot_dir"};
}

}  // namespace

struct MembersFile::State {
  explicit State(gossip::transport::FileDescriptor opened) : file{std::move(opened)} {}

  void run();
  void write() REQUIRES(mutex);
  void note_change() REQUIRES(mutex);
  [[nodiscard]] bool is_idle() const REQUIRES(mutex) { return !is_due && !is_writing; }

  const gossip::transport::FileDescriptor file;
  crdt::Mutex mutex;  // Not held while the disk is used.
  std::condition_variable changed;
  std::optional<Owner> owner GUARDED_BY(mutex);
  gossip::RememberedCluster content GUARDED_BY(mutex);
  Steady::time_point flush_until GUARDED_BY(mutex) = {};
  bool is_due GUARDED_BY(mutex) = false, is_writing GUARDED_BY(mutex) = false;
  bool is_ending GUARDED_BY(mutex) = false, has_failed GUARDED_BY(mutex) = false;
  bool is_void GUARDED_BY(mutex) = false;
};

void MembersFile::State::run() {
  crdt::WaitableLock lock{mutex};
  while (is_due || !is_ending) {
    const Steady::time_point next = Steady::now() + gossip::RememberedCluster::interval;
    try {
      if (std::exchange(is_due, false) || owner) write();
    } catch (const std::bad_alloc&) {
      // The next write catches up.
    }
    changed.notify_all();
    lock.wait_until(changed, next, [this]() REQUIRES(mutex) { return is_due || is_ending; });
  }
}

void MembersFile::State::write() {
  if (owner) content = owner->describe();
  if (is_void) content.run.reset();
  const std::string bytes = gossip::snapshot::write_members(content);
  is_writing = true;
  mutex.unlock();
  const int error = overwrite(file.get(), bytes);
  mutex.lock();
  is_writing = false;
  if (std::exchange(has_failed, error != 0) == (error != 0) || !owner) return;
  owner->log(error != 0 ? failure_line({error, std::generic_category()})
                        : gossip::Log{gossip::Severity::info, "members file: it is written again"});
}

void MembersFile::State::note_change() {
  is_due = true;
  flush_until = Steady::now() + flush_max;
  changed.notify_all();
}

MembersFile::MembersFile() = default;

MembersFile::~MembersFile() {
  if (!thread_.joinable()) return;
  const gossip::transport::CancellationDisabled disabled;
  stop_following();
  flush();
  bool is_idle = false;
  {
    const crdt::Lock lock{state_->mutex};
    state_->is_ending = true;
    is_idle = state_->is_idle();
  }
  state_->changed.notify_all();
  is_idle ? thread_.join() : thread_.detach();
}

void MembersFile::adopt(gossip::transport::FileDescriptor file) {
  state_ = std::make_shared<State>(std::move(file));
}

void MembersFile::follow(Owner owner) {
  if (!state_) return;
  const crdt::Lock lock{state_->mutex};
  try {
    state_->content = owner.describe();
    state_->is_due = true;
    const gossip::transport::SignalsBlocked blocked;
    thread_ = std::thread{[state = state_] { state->run(); }};
    state_->owner = std::move(owner);
  } catch (const std::system_error& failure) {
    owner.log(failure_line(failure.code()));
  } catch (const std::bad_alloc&) {
    // The start has consumed the snapshot, so it must go on without the file.
  }
}

void MembersFile::stop_following() noexcept {
  if (!state_) return;
  const crdt::Lock lock{state_->mutex};
  if (std::exchange(state_->owner, std::nullopt)) state_->flush_until = Steady::now() + flush_max;
}

void MembersFile::write_last(gossip::RememberedCluster last) noexcept {
  if (!thread_.joinable()) return;
  const crdt::Lock lock{state_->mutex};
  state_->owner.reset();
  state_->content = std::move(last);
  state_->note_change();
}

void MembersFile::write_again() noexcept {
  if (!thread_.joinable()) return;
  const crdt::Lock lock{state_->mutex};
  state_->note_change();
}

void MembersFile::void_run() noexcept {
  if (!thread_.joinable()) return;
  const crdt::Lock lock{state_->mutex};
  state_->owner.reset();
  if (!std::exchange(state_->is_void, true)) state_->note_change();
}

void MembersFile::flush() noexcept {
  if (!thread_.joinable()) return;
  const gossip::transport::CancellationDisabled disabled;
  crdt::WaitableLock lock{state_->mutex};
  lock.wait_until(state_->changed, Steady::time_point{state_->flush_until},
                  [this]() NOT_CHECKED { return state_->is_idle(); });
}

}  // namespace geolru
