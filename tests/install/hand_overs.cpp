// Lets caches hand plain data from thread to thread, for a build with ThreadSanitizer. Only the cache orders those
// accesses, because the threads take turns by relaxed operations. With an argument, a callback has a data race.
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <exception>
#include <fstream>
#include <future>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <geolru/cache.hpp>

int unguarded_answers = 0;

namespace {

using namespace std::chrono_literals;
using geolru::Cache;

void require(bool holds) {
  if (!holds) std::abort();
}

/// A signal that the sanitizer does not take for synchronisation.
class Flag {
 public:
  void raise() { is_raised_.store(true, std::memory_order_relaxed); }
  void await() const {
    while (!is_raised_.load(std::memory_order_relaxed)) std::this_thread::sleep_for(100us);
  }

 private:
  std::atomic<bool> is_raised_{false};
};

/// A member and its follower, whose asynchronous calls end on the callback thread.
struct Pair {
  Cache member{{.listen = "127.0.0.1:0", .serve_followers = true}};
  Cache follower{{.seeds = {member.members().front().address}, .follow = true}};
  Pair() { require(follower.wait_ready(30s)); }
};

/// Calls `start` with a callback that owns data of this thread, and waits until the callback has run.
void round_trip(const auto& start) {
  std::promise<void> reply;
  std::future<void> answered = reply.get_future();
  start(geolru::Callback<>{[reply = std::move(reply)]() mutable { reply.set_value(); }});
  answered.get();
}

/// Adapts the callback of `round_trip` to any results.
auto then(geolru::Callback<> done) {
  return [done = std::move(done)](const auto&...) { done(); };
}

void callbacks() {
  Pair pair;
  Cache& cache = pair.follower;
  const auto append = [text = std::string(100, 'a')](std::optional<std::string_view>) { return text; };
  for (int i = 0; i < 20; ++i) {
    const std::string key = std::to_string(i);
    round_trip([&](auto done) { cache.fetch_async(key, then(std::move(done))); });
    round_trip([&](auto done) { cache.fetch_many_async({key + "a", key + "b"}, then(std::move(done))); });
    round_trip([&](auto done) { cache.fetch_checked_async(key + "c", 5s, then(std::move(done))); });
    round_trip([&](auto done) { cache.set_async(key, "1", then(std::move(done))); });
    round_trip([&](auto done) { cache.increment_async(key, 1, then(std::move(done))); });
    round_trip([&](auto done) { cache.modify_async(key, append, then(std::move(done))); });
    round_trip([&](auto done) { cache.confirm_async(cache.set(key, "2"), then(std::move(done))); });
    round_trip([&](auto done) { cache.erase_async(key, then(std::move(done))); });
  }
}

/// Another thread fulfils a promise, and the callback of a second caller reads what that thread wrote.
void promises() {
  Cache cache{{}};
  for (int i = 0; i < 20; ++i) {
    const std::string key = std::to_string(i);
    int row = 0;
    std::jthread database;
    const auto query = [&](std::string_view, geolru::LoadPromise promise) {
      database = std::jthread{[&row, promise = std::move(promise)]() mutable {
        std::this_thread::sleep_for(1ms);
        row = 1;
        promise.set_value("row");
      }};
    };
    cache.get_or_load_async(key, query, [](auto, auto) {});
    round_trip([&](auto done) {
      cache.get_or_load_async(key, query, [&row, done = std::move(done)](auto, auto) {
        require(row == 1);
        done();
      });
    });
  }
}

/// Runs `call` on two threads, which share one run of `loader`.
void share_load(const auto& loader, const auto& call) {
  Cache cache{{}};
  const auto load = [&] {
    while (cache.stats().loads_shared == 0) std::this_thread::sleep_for(100us);
    return loader();
  };
  const auto caller = [&] { call([&] { return cache.get_or_load("key", load); }); };
  const std::jthread first{caller}, second{caller};
}

void shared_results() {
  int row = 0;
  share_load([&] { return std::optional{std::to_string(++row)}; },
             [&](const auto& get) { require(get() == "1" && row == 1); });
}

void shared_errors() {
  share_load([]() -> std::optional<std::string> { throw std::runtime_error{"down"}; },
             [](const auto& get) {
               try {
                 get();
               } catch (const std::exception& error) {
                 require(std::string{error.what()} == "down");
                 std::this_thread::sleep_for(20ms);  // Outlasts the other thread's use of the cache.
               }
             });
}

/// A caller that comes too late to share a load finds its value.
void hits() {
  Cache cache{{}};
  int row = 0;
  Flag is_loaded;
  const std::jthread late{[&] {
    is_loaded.await();
    require(cache.get("key") == "1" && row == 1);
  }};
  cache.get_or_load("key", [&] { return std::optional{std::to_string(++row)}; });
  is_loaded.raise();
}

/// Two threads read the bytes of one value, and the second thread frees them.
void values() {
  std::optional<geolru::Value> value;
  {
    Cache cache{{.capacity_bytes = 200 << 10}};
    cache.set("page", std::string(1'000, 'p'));
    value = cache.get("page");
  }
  Flag is_dropped;
  const std::jthread last{[&is_dropped, own = value]() mutable {
    is_dropped.await();
    own.reset();
  }};
  require(value->str().back() == 'p');
  value.reset();
  is_dropped.raise();
}

void watches() {
  Cache cache{{}};
  int row = 0;
  Flag is_seen;
  const geolru::Subscription watching = cache.watch({}, [&](const geolru::Event& event) {
    require(event.key == "key" && row == 1);
    is_seen.raise();
  });
  row = 1;
  cache.set("key", "row");
  is_seen.await();
}

/// `close` waits for the log, but does not join its thread.
void logs() {
  std::vector<std::string> lines;
  Cache first{{.listen = "127.0.0.1:0"}};
  Cache cache{{.seeds = {first.members().front().address},
               .log = [&](geolru::LogLevel, std::string_view text) { lines.emplace_back(text); }}};
  require(cache.wait_ready(30s));
  cache.close();
  require(!lines.empty());
}

/// A thread opens files, which get the descriptor numbers of caches that another thread has destroyed.
void descriptors() {
  Flag are_closed;
  const std::jthread opener{[&] {
    are_closed.await();
    std::vector<std::ifstream> files(40);
    for (std::ifstream& file : files) file.open("/dev/null");
  }};
  {
    const Pair pair;
  }
  are_closed.raise();
}

/// The callback and its caller both write after the call has returned.
void racy() {
  Pair pair;
  Flag has_caller_written, has_callback_written;
  const std::thread::id caller = std::this_thread::get_id();
  bool is_done = true;
  for (int i = 0; is_done; ++i) {
    is_done = false;
    pair.follower.fetch_async(std::to_string(i), [&](auto) {
      if (std::this_thread::get_id() == caller) return void(is_done = true);
      has_caller_written.await();
      ++unguarded_answers;
      has_callback_written.raise();
    });
  }
  ++unguarded_answers;
  has_caller_written.raise();
  has_callback_written.await();
  std::_Exit(0);  // The callback may still be using the flags.
}

}  // namespace

int main(int argc, char**) {
  if (argc > 1) racy();
  for (const auto run :
       {callbacks, promises, shared_results, shared_errors, hits, values, watches, logs, descriptors})
    run();
}
