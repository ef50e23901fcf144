// lib/snapshot_dir.hpp – the directory in which a cache keeps its snapshot and the file "members" between two runs.
// `invalidate` is thread-safe. The other calls run in order, on the thread that opens or closes the cache.
//
// At any moment the directory holds either no snapshot, or a complete one that no write has followed. So a
// kill never leaves a file that loads wrongly. Files that no cache wrote are never changed.
//
// "snapshot.tmp" marks unfinished work. Beside a snapshot, its size counts the loads that were interrupted. Alone, it
// shows that a save did not complete.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <geolru/options.hpp>

#include "crdt/base/mutex.hpp"
#include "gossip/snapshot/snapshot.hpp"
#include "lib/members_file.hpp"

namespace geolru {

class SnapshotDir {
 public:
  /// Creates and locks `options.snapshot_dir`; if that is empty, all calls do nothing. Throws
  /// std::system_error, with std::errc::device_or_resource_busy if another cache has the directory. A full or
  /// read-only disk is only logged.
  explicit SnapshotDir(const Options& options);
  ~SnapshotDir() { unlock(); }
  SnapshotDir(SnapshotDir&&) = delete;

  /// Takes the lines about the progress of a load or save, while it runs.
  using Report = std::function<void(gossip::Log)>;

  /// Loads the snapshot into the new `store`, deletes it durably, and tells `engine` of it and of the file
  /// "members".
  void restore(crdt::EngineStore& store, crdt::WallMs now, gossip::EngineOptions& engine,
               const Report& report);
  [[nodiscard]] bool is_open() const { return directory_ && !is_forgone_; }
  [[nodiscard]] MembersFile& members() { return members_; }
  /// Lets another cache use the directory. `is_open` is false from then on.
  void forgo() noexcept {
    is_forgone_ = true;
    members_.void_run();
    unlock();
  }
  /// Writes the snapshot, or logs why that or `close_origin` failed. Then lets another cache use the
  /// directory.
  void save(crdt::EngineStore& store, crdt::WallMs now,
            const std::function<gossip::SavedState()>& close_origin, const Report& report) noexcept;
  /// Called after each write that follows the start of `save`. Deletes the snapshot durably, or keeps a
  /// running `save` from completing it.
  void invalidate() noexcept;

  /// Returns the lines to log since the last call.
  [[nodiscard]] std::vector<gossip::Log> take_log() { return std::exchange(log_, {}); }

 private:
  using FileDescriptor = gossip::transport::FileDescriptor;

  void open_and_lock();
  void unlock() const noexcept;
  void restrict_access() const;
  [[nodiscard]] bool is_foreign(const char* name) const;
  [[nodiscard]] bool has_changed_after_members() const;
  [[nodiscard]] off_t mark_load();
  void recall_members(bool is_run_void, crdt::WallMs now, crdt::Ms max_drift, gossip::EngineOptions& engine);
  [[nodiscard]] FileDescriptor open_file(const char* name, int flags) const;
  [[nodiscard]] std::optional<gossip::snapshot::Restored> load(crdt::EngineStore& store, crdt::WallMs now,
                                                               const gossip::RestartOptions& restart,
                                                               off_t interrupted, const Report& report);
  [[nodiscard]] std::uint64_t write_aside(crdt::EngineStore& store, const gossip::SavedState& state,
                                          crdt::WallMs now, const Report& report);
  [[nodiscard]] bool publish();
  void remove_snapshot() const;
  template <typename... Parts>
  void log(gossip::Severity severity, const Parts&... parts) {
    log_.push_back({severity, gossip::EscapedLogText{parts...}.text()});
  }

  const std::string path_, cluster_;
  FileDescriptor directory_;  // Carries the lock. Stays open after `unlock`, for `invalidate`.
  MembersFile members_;
  std::vector<gossip::Log> log_;
  bool has_aside_ = false;  // `save` has created "snapshot.tmp".
  bool is_forgone_ = false;

  crdt::Mutex mutex_;  // Orders `publish` and `invalidate`.
  bool is_published_ GUARDED_BY(mutex_) = false;
  std::atomic<bool> is_invalid_{false};  // Set under `mutex_`, once no snapshot of this run can be loaded.
};

}  // namespace geolru
