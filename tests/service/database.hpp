// tests/service/database.hpp – the database behind the service: a file that all its processes map. Thread-safe.
// It also holds the run's figures, so that they survive the crash of a process.
#pragma once

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

namespace geolru::service {

using Number = std::atomic<std::uint64_t>;
static_assert(Number::is_always_lock_free, "Only lock-free atomics work across processes.");

/// The members of the JSON object that answers a command.
using Answer = std::vector<std::pair<const char*, std::uint64_t>>;

/// Returns the milliseconds since the machine started, which all processes agree on.
inline std::uint64_t now_ms() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
}

/// Raises `number` to at least `least`, and returns true if that changed it.
inline bool raise_to(Number& number, std::uint64_t least) {
  for (std::uint64_t seen = number; seen < least;) {
    if (number.compare_exchange_weak(seen, least)) return true;
  }
  return false;
}

/// A row's content is its version, which starts at 0.
class Row {
 public:
  [[nodiscard]] std::uint64_t version() const { return version_; }

  /// Commits the next version and returns it.
  std::uint64_t commit(unsigned writer) {
    writers_ |= std::uint64_t{1} << writer % 64;
    return ++version_;
  }
  [[nodiscard]] bool was_written_by(unsigned writer) const { return (writers_ >> writer % 64 & 1) != 0; }

  /// Returns true for the first load of `version`, which even an ideal cache has to make.
  bool note_load(std::uint64_t version) { return raise_to(loaded_versions_, version + 1); }

  /// Records that the erase which follows the commit of `version` has returned.
  void note_erase(std::uint64_t version) {
    erases_[version % erases_.size()] = version << time_bits | now_ms();
  }

  /// Returns for how many milliseconds `version` had been erased at `time`. It is a lower bound for a version that is
  /// older than the row's history.
  [[nodiscard]] std::uint64_t stale_ms(std::uint64_t version, std::uint64_t time) const {
    const std::uint64_t erase = erases_[(version + 1) % erases_.size()];
    const std::uint64_t erased_at = erase % (std::uint64_t{1} << time_bits);
    return erase >> time_bits > version && time > erased_at ? time - erased_at : 0;
  }

 private:
  static constexpr unsigned time_bits = 40;

  Number version_, writers_, loaded_versions_;
  std::array<Number, 61> erases_;  // Each holds a version above the time of its erase.
};

struct Figures {
  Number reads, writes;
  Number loads, ideal_loads;  ///< Of rows that exist.
  Number stale_reads;         ///< Reads of a version that had been erased for more than a second.
  Number wrong_reads;  ///< Reads of another row, or of a version that the same process had erased before.
  Number stalest_ms, slowest_ms;
  Number slow_reads;    ///< Reads that took long enough to have waited for another region.
  Number slow_queries;  ///< Queries that a busy machine delayed by a quarter of that time.
  Number failed_reads;  ///< Reads that threw, because the database was down.
  /// Of the rows that are never written: the loads, the reads that missed or ran a query, and those that threw.
  Number constant_loads, constant_waits, constant_failures;
};

/// All zero bytes are the initial state, so the first process only has to give the file its size.
struct Database {
  static Database& open(const std::string& path) {
    const int file = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    void* mapped = MAP_FAILED;
    if (file >= 0 && ::ftruncate(file, sizeof(Database)) == 0)
      mapped = ::mmap(nullptr, sizeof(Database), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (mapped == MAP_FAILED) throw std::system_error{errno, std::generic_category(), path};
    ::close(file);
    return *static_cast<Database*>(mapped);
  }

  Figures figures;
  Number is_down;         ///< While it is not 0, queries throw and nothing is committed.
  Number tag_erased_at;   ///< When the last `erase_tag` began.
  Number tagged_entries;  ///< How many entries have that tag.
  std::array<Row, 100'000> rows;
};

}  // namespace geolru::service
