// tests/bench/turns_main.cpp – runs one turn of a workload for each line of its input, and prints the thread's CPU
// time of a call in nanoseconds. tests/bench/releases.py compiles it against each release, so it uses only calls
// that 0.4.0 has. With USES_LEVELDB it measures LevelDB's cache instead.
#include <ctime>
#include <iostream>
#include <memory>
#include <string>

#include "tests/bench/local/workload.hpp"

#ifdef USES_LEVELDB
#include <leveldb/cache.h>

#include "tests/bench/local/blob.hpp"
#else
#include <geolru/cache.hpp>
#endif

namespace geolru::bench {
namespace {

constexpr std::size_t entries = 1'000'000, value_bytes = 100, calls_per_turn = 200'000, turns_prepared = 10;

#ifdef USES_LEVELDB
class Subject {
 public:
  bool get(std::string_view key, char* out) {
    leveldb::Cache::Handle* const handle = cache_->Lookup({key.data(), key.size()});
    if (handle == nullptr) return false;
    static_cast<const Blob*>(cache_->Value(handle))->read(out);
    cache_->Release(handle);
    return true;
  }
  void set(std::string_view key, std::string_view value) {
    const auto free = [](const leveldb::Slice&, void* blob) { Blob::free(static_cast<Blob*>(blob)); };
    cache_->Release(cache_->Insert({key.data(), key.size()}, Blob::make({}, value), 1, free));
  }

 private:
  std::unique_ptr<leveldb::Cache> cache_{leveldb::NewLRUCache(entries)};
};
#else
class Subject {
 public:
  bool get(std::string_view key, char* out) {
    const std::optional<Value> value = cache_.get(key);
    if (value) std::memcpy(out, value->view().data(), value->size());
    return value.has_value();
  }
  void set(std::string_view key, std::string_view value) { cache_.set(key, value); }

 private:
  Cache cache_{
      {.capacity_bytes = std::size_t{1} << 30, .capacity_entries = entries, .listen = "127.0.0.1:0"}};
};
#endif

double thread_ns() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return 1e9 * static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec);
}

/// Runs one turn for each input line. Of every two calls, `writes` are sets, and the others are reads. A read that
/// misses is followed by a set of its key.
void serve_turns(std::size_t key_count, bool is_zipf, std::size_t writes, std::uint64_t seed) {
  const Strings keys = make_keys(key_count, seed);
  const Values values{value_bytes};
  const Requests requests{keys, is_zipf ? Popularity::zipf(key_count) : Popularity::uniform(key_count),
                          turns_prepared * calls_per_turn, seed};
  Subject subject;
  for (const std::uint32_t number : shuffled(key_count, seed)) subject.set(keys[number], values[number]);
  std::string out(value_bytes, ' ');
  std::size_t at = 0;
  for (std::string line; std::getline(std::cin, line); at %= requests.size()) {
    const double began = thread_ns();
    for (const std::size_t end = at + calls_per_turn; at < end; ++at) {
      if (at % 2 < writes || !subject.get(requests.keys[at], out.data()))
        subject.set(requests.keys[at], values[requests.numbers[at]]);
    }
    std::cout << (thread_ns() - began) / calls_per_turn << '\n' << std::flush;
  }
}

}  // namespace
}  // namespace geolru::bench

int main(int count, char** words) {
  if (count != 5) {
    std::cerr << "usage: turns KEYS zipf|uniform WRITES_AMONG_TWO_CALLS SEED\n";
    return 2;
  }
  geolru::bench::serve_turns(std::stoul(words[1]), words[2] == std::string_view{"zipf"}, std::stoul(words[3]),
                             std::stoul(words[4]));
}
