// The end of a process whose cache has TLS links. exiting_job.cpp has the meaning of each word of a job.
#include <cstdlib>
#include <filesystem>
#include <string>

#include <geolru/cache.hpp>

#include "tests/lib/plugin.hpp"
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"
#include "tests/support/paths.hpp"

using namespace geolru;
using namespace geolru::test;

namespace {

struct JobsMember {
  JobsMember() { REQUIRE(mkdtemp(folder.data()) != nullptr); }
  ~JobsMember() { std::filesystem::remove_all(folder); }

  /// Runs a job in `folder`, and returns whether it ended with status 0. Some jobs leak their cache on purpose, and
  /// OpenSSL does not free all of an object after its own end, so LeakSanitizer is off.
  [[nodiscard]] bool runs(const std::string& words) const {
    const std::string command = "cd '" + folder + "' && ASAN_OPTIONS=detect_leaks=0 exec '" +
                                tests::built_file("exiting_job") + "' " + member.members().at(0).address +
                                " " + words;
    return std::system(command.c_str()) == 0;
  }
  [[nodiscard]] bool gets_write() {
    return eventually([&] { return holds(member, "job", "done"); });
  }

  std::string folder = std::filesystem::temp_directory_path() / "geolru-exit-XXXXXX";
  Cache member{{.listen = "127.0.0.1:0", .secrets = {job_secret}, .serve_followers = true}};
};

}  // namespace

TEST_CASE_METHOD(JobsMember, "exit: a job delivers its write, although OpenSSL ends before its cache",
                 "[exit]") {
  const std::string role = GENERATE("", "follow ");
  const std::string job = GENERATE("open write", "open ready write", "open write exit-on-thread",
                                   "open write fork", "use-last open write");
  CAPTURE(role, job);
  REQUIRE(runs("openssl " + role + job));
  CHECK(gets_write());
}

TEST_CASE_METHOD(JobsMember, "exit: a cache stays connected for the writes of global destructors", "[exit]") {
  const std::string role = GENERATE("", "follow ");
  const std::string job = GENERATE("openssl write-at-exit open ready", "openssl write-last open ready",
                                   "write-last open openssl");
  CAPTURE(role, job);
  REQUIRE(runs(role + job));
  CHECK(gets_write());
}

TEST_CASE_METHOD(JobsMember, "exit: a cache that is still connecting when OpenSSL ends does not crash",
                 "[exit]") {
  for (int run = 0; run < 5; ++run) CHECK(runs("openssl write-last open"));
}

TEST_CASE_METHOD(JobsMember, "exit: only a cache that is destroyed saves a snapshot", "[exit]") {
  const bool is_leaked = GENERATE(false, true);
  REQUIRE(runs(std::string{"openssl snapshot open ready write-last"} + (is_leaked ? " leak" : "")));
  CHECK(std::filesystem::exists(folder + "/snapshot") == !is_leaked);
}

TEST_CASE_METHOD(JobsMember, "exit: a leaked cache does not call a logger that is gone", "[exit]") {
  CHECK(runs("openssl end-logger-at-exit open leak write"));
}

TEST_CASE_METHOD(JobsMember, "exit: a thread that holds a lock of a leaked cache can end the process",
                 "[exit][slow]") {
  CHECK(runs("openssl open leak ready exit-under-lock"));
}

TEST_CASE_METHOD(JobsMember, "exit: a plugin with a global cache may be unloaded before or during the exit",
                 "[exit][slow]") {
  const std::string job = GENERATE("load", "load unload", "unload-at-exit load");
  CAPTURE(job);
  REQUIRE(runs("openssl " + job));
  CHECK(gets_write());
}
