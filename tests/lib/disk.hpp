// tests/lib/disk.hpp – a `snapshot_dir` for tests.
#pragma once

#include <cstdlib>
#include <filesystem>
#include <mutex>
#include <string>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {

/// A temporary directory, and the log of the caches that use it.
class Disk {
 public:
  Disk() {
    std::string pattern = (std::filesystem::temp_directory_path() / "geolru-XXXXXX").string();
    REQUIRE(::mkdtemp(pattern.data()) != nullptr);
    root_ = pattern;
  }
  ~Disk() { std::filesystem::remove_all(root_); }
  Disk(const Disk&) = delete;
  Disk& operator=(const Disk&) = delete;

  [[nodiscard]] std::filesystem::path dir() const { return root_ / "state" / "cache"; }
  [[nodiscard]] std::filesystem::path file() const { return dir() / "snapshot"; }
  [[nodiscard]] Options options(Options base = {}) {
    base.snapshot_dir = dir();
    base.log = [this](LogLevel, std::string_view line) {
      const std::lock_guard lock{mutex_};
      log_.append(line).push_back('\n');
    };
    return base;
  }
  void save_one_key() { Cache{options()}.set("key", "value"); }
  [[nodiscard]] bool has_logged(std::string_view part) {
    const std::lock_guard lock{mutex_};
    return log_.find(part) != std::string::npos;
  }
  [[nodiscard]] bool logs(std::string_view part) {
    return eventually([&] { return has_logged(part); });
  }

 private:
  std::filesystem::path root_;
  std::mutex mutex_;
  std::string log_;
};

}  // namespace geolru::test
