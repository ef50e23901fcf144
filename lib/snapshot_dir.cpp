#include "lib/snapshot_dir.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <tuple>

#include "crdt/base/text.hpp"
#include "gossip/core/progress_logger.hpp"
#include "gossip/snapshot/members.hpp"
#include "gossip/transport/node_clock.hpp"
#include "lib/config/setup.hpp"

namespace geolru {
namespace {

using gossip::Quoted;
using gossip::Severity;

constexpr const char* snapshot_name = "snapshot";
constexpr const char* aside_name = "snapshot.tmp";
/// The kernel is asked to start writing after this many bytes, so that the final sync has little left to do.
constexpr off_t writeback_bytes = 8 * 1024 * 1024;
/// A snapshot that the process has twice failed to survive would probably keep it from ever starting.
constexpr off_t interrupted_loads_max = 2;
/// A server's readiness probe shows the last line of a load, so the first one comes early.
constexpr crdt::Ms first_report_after{500};

/// Thrown to stop writing a snapshot that a write to the cache has outdated.
struct Outdated {};

[[noreturn]] void throw_errno(const char* what, int error = errno) {
  throw std::system_error{error, std::generic_category(), what};
}

bool is_disk_problem(int error) { return error == ENOSPC || error == EDQUOT || error == EROFS; }

/// Like `mkdir -p`. Only the owner can enter the directories that it creates.
void make_directories(const std::filesystem::path& path) {
  std::filesystem::path partial;
  for (const auto& part : path) {
    partial /= part;
    struct stat status{};
    if (::stat(partial.c_str(), &status) == 0) continue;
    if (::mkdir(partial.c_str(), S_IRWXU) != 0 && errno != EEXIST) throw_errno("cannot be created");
  }
}

void sync_file(int fd) {
  // Some file systems cannot sync a directory, and report EINVAL.
  if (::fsync(fd) != 0 && errno != EINVAL) throw_errno("syncing failed");
}

void write_fully(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(fd, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) throw_errno("writing failed");
    bytes.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(written, 0)));
  }
}

std::size_t read_fully(int fd, char* to, std::size_t size) {
  std::size_t done = 0;
  while (done < size) {
    const ssize_t got = ::read(fd, to + done, size - done);
    if (got == 0) break;
    if (got < 0 && errno != EINTR) throw_errno("reading failed");
    done += static_cast<std::size_t>(std::max<ssize_t>(got, 0));
  }
  return done;
}

/// Returns the limit on the size of files. A write beyond it would kill the process with SIGXFSZ.
rlim_t file_size_limit() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_FSIZE, &limit) == 0 ? limit.rlim_cur : RLIM_INFINITY;
}

bool exists_in(int directory, const char* name) {
  struct stat status{};
  return ::fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0;
}

}  // namespace

SnapshotDir::SnapshotDir(const Options& options)
    : path_{options.follow ? std::string{} : options.snapshot_dir}, cluster_{options.cluster} {
  if (path_.empty()) return;
  try {
    open_and_lock();
  } catch (const std::system_error& error) {
    if (!is_disk_problem(error.code().value())) {
      const std::string what = error.what();
      throw std::system_error{error.code(), "geolru: Options::snapshot_dir " + text::quote(path_) + " " +
                                                what.substr(0, what.rfind(": "))};
    }
    directory_ = {};
    log(Severity::error, "snapshot_dir ", Quoted{path_}, " ", std::string_view{error.what()},
        ". This cache starts empty and will write no snapshot");
  }
}

void SnapshotDir::open_and_lock() {
  make_directories(path_);
  directory_ = open_file(path_.c_str(), O_RDONLY | O_DIRECTORY);
  if (!directory_) throw_errno("cannot be opened as a directory");
  // The lock belongs to this descriptor, so it also excludes other caches of this process, and a crash
  // releases it. Locking the directory itself needs no write access.
  if (::flock(directory_.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) throw_errno("cannot be locked; use a directory on a local disk");
    throw_errno("is in use by another cache; give each cache a directory of its own", EBUSY);
  }
  restrict_access();
}

/// Takes all access from other users, unless the directory also serves other purposes, as /tmp does. The
/// snapshot itself is private in either case.
void SnapshotDir::restrict_access() const {
  struct stat status{};
  if (::fstat(directory_.get(), &status) != 0 || (status.st_mode & S_ISVTX) != 0) return;
  std::error_code error;
  for (std::filesystem::directory_iterator each{path_, error}, end; each != end; each.increment(error)) {
    const std::string name = each->path().filename();
    const bool has_own_name = name == snapshot_name || name == aside_name || name == MembersFile::name;
    if (!has_own_name || is_foreign(name.c_str())) return;
  }
  if (!error && status.st_uid == ::geteuid()) ::fchmod(directory_.get(), status.st_mode & S_IRWXU);
}

/// Returns true if something of this name exists that no cache has written, as far as this user can tell. A
/// snapshot gets its name only when it is complete, but a kill or a power cut can leave the other two files empty
/// or filled with zeros.
bool SnapshotDir::is_foreign(const char* name) const {
  struct stat status{};
  if (::fstatat(directory_.get(), name, &status, AT_SYMLINK_NOFOLLOW) != 0) return false;
  if (!S_ISREG(status.st_mode)) return true;
  const FileDescriptor file = open_file(name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  const std::string_view magic = std::string_view{name} == MembersFile::name
                                     ? gossip::snapshot::members_format.magic
                                     : gossip::snapshot::magic;
  std::string begins(magic.size(), '\0');
  if (!file || ::pread(file.get(), begins.data(), begins.size(), 0) < 0) return true;
  const bool is_unwritten = begins.find_first_not_of('\0') == std::string::npos;
  return begins != magic && !(is_unwritten && std::string_view{name} != snapshot_name);
}

/// Opens a path relative to the directory, if that is open. A forked child closes the descriptor. Returns an
/// empty descriptor and sets errno on failure.
SnapshotDir::FileDescriptor SnapshotDir::open_file(const char* name, int flags) const {
  const int parent = directory_ ? directory_.get() : AT_FDCWD;
  return FileDescriptor::open([&] { return ::openat(parent, name, flags | O_CLOEXEC, S_IRUSR | S_IWUSR); });
}

void SnapshotDir::unlock() const noexcept {
  if (directory_) ::flock(directory_.get(), LOCK_UN);
}

void SnapshotDir::remove_snapshot() const {
  if (::unlinkat(directory_.get(), snapshot_name, 0) != 0 && errno != ENOENT)
    throw_errno("deleting it failed");
  sync_file(directory_.get());
}

// -- Starting ----------------------------------------------------------------------------------------

/// Returns true if the directory has changed well after the last write of the file "members". Somebody has then added or
/// deleted a file, so the file's run may not be the last one.
bool SnapshotDir::has_changed_after_members() const {
  const auto modified = [](const struct stat& status) {
    return std::chrono::seconds{status.st_mtim.tv_sec} + std::chrono::nanoseconds{status.st_mtim.tv_nsec};
  };
  struct stat directory{}, file{};
  return ::fstat(directory_.get(), &directory) == 0 &&
         ::fstatat(directory_.get(), MembersFile::name, &file, AT_SYMLINK_NOFOLLOW) == 0 &&
         modified(directory) - modified(file) > gossip::RememberedCluster::interval;
}

/// Reports now whatever would keep `save` from writing a snapshot, and what an earlier run has left unfinished.
/// Then counts this start as an interrupted load, until "snapshot.tmp" is deleted. Returns the previous count.
off_t SnapshotDir::mark_load() {
  for (const char* name : {snapshot_name, aside_name}) {
    if (!is_foreign(name)) continue;
    log(Severity::error, Quoted{path_ + "/" + name},
        " is not a snapshot that this user can read, and is left alone. No snapshot can be saved while it is "
        "there; delete it, or give the cache a snapshot_dir of its own");
    return 0;
  }
  struct stat left{};
  if (::fstatat(directory_.get(), aside_name, &left, 0) == 0 && !exists_in(directory_.get(), snapshot_name)) {
    log(Severity::warning, "there is no snapshot in ", Quoted{path_},
        ", because the last save failed or was interrupted. See the end of that run's log, and allow a stop "
        "enough time");
  }
  const off_t interrupted = left.st_size <= interrupted_loads_max ? left.st_size : 0;
  ::unlinkat(directory_.get(), aside_name, 0);
  if (const FileDescriptor mark = open_file(aside_name, O_WRONLY | O_CREAT | O_EXCL)) {
    const off_t count = std::min(interrupted + 1, interrupted_loads_max);
    if (static_cast<rlim_t>(count) <= file_size_limit()) std::ignore = ::ftruncate(mark.get(), count);
    return interrupted;
  }
  const std::string cause = std::generic_category().message(errno);
  log(Severity::error, "snapshot_dir ", Quoted{path_}, " cannot be written: ", std::string_view{cause},
      ". No snapshot can be saved; check the directory's owner, permissions and disk");
  return interrupted;
}

/// Returns nullopt, and leaves the store empty, if the snapshot cannot be used.
std::optional<gossip::snapshot::Restored> SnapshotDir::load(crdt::EngineStore& store, crdt::WallMs now,
                                                            const gossip::RestartOptions& restart,
                                                            off_t interrupted, const Report& report) {
  using gossip::snapshot::UnusableFileError;
  try {
    if (interrupted == interrupted_loads_max)
      throw UnusableFileError{
          "loading it was interrupted twice; check the memory limit, and the time allowed for a start"};
    const FileDescriptor file = open_file(snapshot_name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    if (!file) throw_errno("opening it failed");
    struct stat status{};
    if (::fstat(file.get(), &status) != 0 || status.st_uid != ::geteuid())
      throw UnusableFileError{"it belongs to another user"};
    gossip::ProgressLogger progress{gossip::EscapedLogText{"loading the snapshot"}, gossip::steady_now(),
                                    first_report_after};
    double done = 0;
    return gossip::snapshot::read(store, cluster_, restart, now, [&](char* to, std::size_t size) {
      done += static_cast<double>(size) / static_cast<double>(status.st_size);
      if (auto line = progress.report(gossip::steady_now(), done)) report(*std::move(line));
      return read_fully(file.get(), to, size);
    });
  } catch (const UnusableFileError& unusable) {
    log(Severity::warning, "discarded the snapshot in ", Quoted{path_}, ", and starting empty: ");
    log_.back().text += unusable.what();
  } catch (const std::system_error& failure) {
    log(Severity::warning, "discarded the snapshot in ", Quoted{path_},
        ", and starting empty: ", std::string_view{failure.what()});
  }
  return std::nullopt;
}

/// Reads the file "members", and keeps it open for this run. No failure keeps the member from starting.
void SnapshotDir::recall_members(bool is_run_void, crdt::WallMs now, crdt::Ms max_drift,
                                 gossip::EngineOptions& engine) {
  const auto do_without = [&](std::string_view why) {
    log(Severity::warning, "members file: ", Quoted{path_ + "/" + MembersFile::name},
        " is left alone, because ", why,
        ". This member will not remember its cluster across restarts; move the file away, or check its owner "
        "and disk");
  };
  if (is_foreign(MembersFile::name))
    return do_without("no cache has written it, or this user cannot read it");
  try {
    FileDescriptor file = open_file(MembersFile::name, O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK);
    struct stat status{};
    if (!file || ::fstat(file.get(), &status) != 0) throw_errno("opening it failed");
    if (status.st_uid != ::geteuid()) return do_without("it belongs to another user");
    std::string bytes(gossip::snapshot::members_bytes_max, '\0');
    bytes.resize(read_fully(file.get(), bytes.data(), bytes.size()));
    log_.push_back(gossip::snapshot::recall(bytes, is_run_void, now, max_drift, engine));
    members_.adopt(std::move(file));
  } catch (const std::system_error& failure) {
    do_without(failure.what());
  }
}

void SnapshotDir::restore(crdt::EngineStore& store, crdt::WallMs now, gossip::EngineOptions& engine,
                          const Report& report) {
  if (!directory_) return;
  engine.saves_store = true;
  const bool may_have_run_since = has_changed_after_members();
  const off_t interrupted = mark_load();
  const bool has_snapshot = exists_in(directory_.get(), snapshot_name) && !is_foreign(snapshot_name);
  auto restored = has_snapshot ? load(store, now, engine.restart, interrupted, report) : std::nullopt;
  if (!is_foreign(snapshot_name) && !is_foreign(aside_name)) ::unlinkat(directory_.get(), aside_name, 0);
  try {
    // If the snapshot stayed, it would be loaded again after a crash, and bring back the values that this run erases.
    if (has_snapshot) remove_snapshot();
  } catch (const std::system_error& failure) {
    if (std::exchange(restored, std::nullopt)) store.begin_from_nothing(store.self(), now);
    log(Severity::error, "the snapshot in ", Quoted{path_}, " is not loaded, because ",
        std::string_view{failure.what()},
        ". Delete it before the next start, or that may load outdated values");
  }
  if (restored) {
    log(Severity::info, "restored ", store.stats().live, " of ", restored->values_saved,
        " entries from the snapshot in ", Quoted{path_}, ", which was written ", restored->age, " ago",
        restored->is_late ? gossip::EscapedLogText{"; beyond snapshot_max_age, only kept_keys are restored"}
                          : gossip::EscapedLogText{});
    if (engine.identity == 0) engine.identity = restored->state.identity;
    engine.restart.restored = std::move(restored->state);
  }
  // A snapshot speaks for its run itself, and this start has deleted the snapshot on purpose.
  if (store.options().replicated)
    recall_members(has_snapshot || may_have_run_since, now, store.options().max_drift, engine);
  if (may_have_run_since && !has_snapshot && engine.restart.remembered) {
    log(Severity::info,
        "members file: the directory has changed since, so this member cannot answer for its last run");
  }
  if (engine.identity == 0) engine.identity = draw_unique();
}

// -- Closing -----------------------------------------------------------------------------------------

void SnapshotDir::save(crdt::EngineStore& store, crdt::WallMs now,
                       const std::function<gossip::SavedState()>& close_origin,
                       const Report& report) noexcept {
  bool is_saved = false;
  try {
    try {
      const std::uint64_t values = write_aside(store, close_origin(), now, report);
      if (!publish()) throw Outdated{};
      is_saved = true;
      // Whoever deletes the snapshot does so on purpose, so nobody may stand in for this run then.
      members_.void_run();
      // The server's exit code depends on the first word of this line.
      log(Severity::info, "saved ", values, " entries in a snapshot in ", Quoted{path_});
    } catch (const Outdated&) {
      log(Severity::warning, "no snapshot is left in ", Quoted{path_},
          ", because the cache was written while it closed; stop all writes before calling close()");
    } catch (const std::exception& failure) {
      log(Severity::error, "cannot save the snapshot in ", Quoted{path_}, ": ",
          std::string_view{failure.what()}, ". The entries that no peer holds are lost");
    }
  } catch (const std::bad_alloc&) {
    // Only the log line is lost.
  }
  if (has_aside_) ::unlinkat(directory_.get(), aside_name, 0);
  if (!is_saved && !exists_in(directory_.get(), snapshot_name))
    std::ignore = open_file(aside_name, O_WRONLY | O_CREAT | O_EXCL);
  if (!is_saved) members_.write_again();  // It must not be older than these changes of the directory.
  unlock();
}

std::uint64_t SnapshotDir::write_aside(crdt::EngineStore& store, const gossip::SavedState& state,
                                       crdt::WallMs now, const Report& report) {
  // The start has deleted this cache's previous snapshot, so a file of that name is not its own.
  if (exists_in(directory_.get(), snapshot_name))
    throw_errno("another file called snapshot is in the way", EEXIST);
  const FileDescriptor file = open_file(aside_name, O_WRONLY | O_CREAT | O_EXCL);
  if (!file) throw_errno("creating snapshot.tmp failed");
  has_aside_ = true;
  const rlim_t size_max = file_size_limit();
  off_t size = 0, started = 0;
  gossip::ProgressLogger progress{gossip::EscapedLogText{"saving the snapshot"}, gossip::steady_now()};
  const auto on_progress = [&](double share) {
    if (auto line = progress.report(gossip::steady_now(), share)) report(*std::move(line));
  };
  const auto sink = [&](std::string_view bytes) {
    if (is_invalid_.load(std::memory_order_relaxed)) throw Outdated{};
    size += static_cast<off_t>(bytes.size());
    if (static_cast<rlim_t>(size) > size_max) throw_errno("writing failed", EFBIG);
    write_fully(file.get(), bytes);
    if (size - started >= writeback_bytes) {
      ::sync_file_range(file.get(), started, size - started, SYNC_FILE_RANGE_WRITE);
      started = size;
    }
  };
  const std::uint64_t values = gossip::snapshot::write(store, cluster_, state, now, sink, on_progress);
  sync_file(file.get());
  return values;
}

/// Renames the complete file, unless a write has outdated it. Returns whether it did.
bool SnapshotDir::publish() {
  const crdt::Lock lock{mutex_};
  if (is_invalid_.load(std::memory_order_relaxed)) return false;
  if (::renameat(directory_.get(), aside_name, directory_.get(), snapshot_name) != 0)
    throw_errno("renaming the file failed");
  is_published_ = true;
  sync_file(directory_.get());
  return true;
}

void SnapshotDir::invalidate() noexcept {
  if (!directory_ || is_invalid_.load(std::memory_order_acquire)) return;
  members_.void_run();
  const crdt::Lock lock{mutex_};
  // A failure cannot be reported: the write has succeeded, and the log has ended with `close`.
  if (std::exchange(is_published_, false) && ::unlinkat(directory_.get(), snapshot_name, 0) == 0)
    ::fsync(directory_.get());
  is_invalid_.store(true, std::memory_order_release);
}

}  // namespace geolru
