// tests/lib/exiting_job.cpp – a process that ends while its cache is open. exit_test.cpp runs it as
// `exiting_job SEED WORD...`, and the words say what it does, in their order.
#include <dlfcn.h>
#include <openssl/ssl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>

#include <geolru/cache.hpp>

#include "lib/inspect.hpp"
#include "tests/lib/plugin.hpp"
#include "tests/support/paths.hpp"

namespace {

using namespace std::chrono_literals;

geolru::Options options{.secrets = {geolru::test::job_secret}};
std::unique_ptr<geolru::Cache> owner;
geolru::Cache* cache = nullptr;
void* plugin = nullptr;
std::atomic<bool> has_logger{true};

void require(bool holds) {
  if (!holds) _exit(1);
}

/// The first global after `owner`. It is destroyed after OpenSSL's cleanup, and before the cache.
struct LastUser {
  ~LastUser() {
    if (act) act();
  }
  std::function<void()> act;
} last_user;

void open_cache() {
  options.log = [](geolru::LogLevel, std::string_view) { require(has_logger); };
  owner = std::make_unique<geolru::Cache>(options);
  cache = owner.get();
}

void write_result() { cache->set("job", "done"); }

void use_locally() {
  cache->set("late", "v");
  require(cache->get("late") && !cache->get("absent"));
}

void fork_and_exit() {
  const pid_t child = fork();
  if (child == 0) std::exit(0);
  int status = -1;
  require(waitpid(child, &status, 0) == child && status == 0);
}

void exit_under_lock() {
  geolru::Inspector::loop(*cache).with_engine([](auto&, auto) { std::exit(0); });
}

void load_plugin() {
  plugin = dlopen(geolru::tests::built_file("libunload_plugin.so").c_str(), RTLD_NOW);
  require(plugin != nullptr);
  reinterpret_cast<geolru::test::KeepCache>(dlsym(plugin, "keep_cache"))(options.seeds.at(0).c_str());
}

void unload_plugin() { dlclose(plugin); }

}  // namespace

int main(int argc, char** argv) {
  alarm(60);
  options.seeds = {argv[1]};
  const std::map<std::string, std::function<void()>> actions{
      {"openssl", [] { OPENSSL_init_ssl(0, nullptr); }},
      {"follow", [] { options.follow = true; }},
      {"snapshot", [] { options.name = "job", options.snapshot_dir = "."; }},
      {"open", open_cache},
      {"ready", [] { require(cache->wait_ready(60s)); }},
      {"leak", [] { require(owner.release() == cache); }},
      {"write", write_result},
      {"write-at-exit", [] { std::atexit(write_result); }},
      {"write-last", [] { last_user.act = write_result; }},
      {"use-last", [] { last_user.act = use_locally; }},
      {"end-logger-at-exit", [] { std::atexit([] { has_logger = false; }); }},
      {"fork", fork_and_exit},
      {"exit-on-thread", [] { std::thread{[] { std::exit(0); }}.join(); }},
      {"exit-under-lock", exit_under_lock},
      {"load", load_plugin},
      {"unload", unload_plugin},
      {"unload-at-exit", [] { std::atexit(unload_plugin); }},
  };
  for (int i = 2; i < argc; ++i) actions.at(argv[i])();
}
