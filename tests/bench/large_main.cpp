// tests/bench/large_main.cpp – measures the CPU time of hits, overwrites and evicting writes of large values,
// beside the caches of LevelDB and RocksDB where those are installed.
//
//   bench-large [SEED [SIZE]]     SIZE is a label of the first column, such as "100 KB".
//
// All caches make the same calls in short turns, so that other load on the machine slows them alike.
#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <limits>
#include <memory>
#include <numeric>
#include <random>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

#include <geolru/cache.hpp>

#ifdef GEOLRU_HAS_LEVELDB
#include <leveldb/cache.h>
#endif
#ifdef GEOLRU_HAS_ROCKSDB
#include <rocksdb/cache.h>
#include <rocksdb/version.h>
#include <xxhash.h>
#if ROCKSDB_MAJOR >= 9
#include <rocksdb/advanced_cache.h>
#endif
#endif

#include "tests/bench/local/blob.hpp"

namespace geolru::bench {
namespace {

constexpr std::size_t capacity = std::size_t{256} << 20;
constexpr std::size_t bytes_per_turn = capacity / 8;
constexpr std::size_t rounds = 25;

/// The sizes of the values of one row. Their logarithms are uniformly distributed.
struct Sizes {
  std::string_view label;
  double least;
  double most;

  [[nodiscard]] std::size_t mean() const {
    return static_cast<std::size_t>((most - least) / std::log(most / least));
  }
  [[nodiscard]] std::size_t draw(std::mt19937_64& random) const {
    return static_cast<std::size_t>(least * std::pow(most / least, std::uniform_real_distribution{}(random)));
  }
};

constexpr std::array<Sizes, 5> all_sizes{{{"4 KB", 3e3, 5e3},
                                          {"20 KB", 15e3, 25e3},
                                          {"100 KB", 75e3, 125e3},
                                          {"1 MB", 750e3, 1'250e3},
                                          {"4 KB to 1 MB", 4e3, 1e6}}};

class Subject {
 public:
  virtual ~Subject() = default;
  [[nodiscard]] virtual const char* name() const = 0;
  [[nodiscard]] virtual bool is_peer() const { return true; }
  /// Copies the value to `out`. Returns false on a miss.
  virtual bool get(std::string_view key, char* out) = 0;
  virtual void set(std::string_view key, std::string_view value) = 0;
};
using Subjects = std::vector<std::unique_ptr<Subject>>;

class Geolru final : public Subject {
 public:
  Geolru(const char* name, const Options& options) : name_{name}, cache_{options} {}
  [[nodiscard]] const char* name() const override { return name_; }
  [[nodiscard]] bool is_peer() const override { return false; }
  bool get(std::string_view key, char* out) override {
    const std::optional<Value> value = cache_.get(key);
    if (value) std::memcpy(out, value->view().data(), value->size());
    return value.has_value();
  }
  void set(std::string_view key, std::string_view value) override { cache_.set(key, value); }

 private:
  const char* name_;
  Cache cache_;
};

#ifdef GEOLRU_HAS_LEVELDB
class LevelDb final : public Subject {
 public:
  [[nodiscard]] const char* name() const override { return "LDB"; }
  bool get(std::string_view key, char* out) override {
    leveldb::Cache::Handle* const handle = cache_->Lookup({key.data(), key.size()});
    if (handle == nullptr) return false;
    static_cast<const Blob*>(cache_->Value(handle))->read(out);
    cache_->Release(handle);
    return true;
  }
  void set(std::string_view key, std::string_view value) override {
    const auto free = [](const leveldb::Slice&, void* blob) { Blob::free(static_cast<Blob*>(blob)); };
    cache_->Release(cache_->Insert({key.data(), key.size()}, Blob::make({}, value), value.size(), free));
  }

 private:
  std::unique_ptr<leveldb::Cache> cache_{leveldb::NewLRUCache(capacity)};
};
#endif

#ifdef GEOLRU_HAS_ROCKSDB
/// With RocksDB's default of 64 shards, some shards would overflow with values of 1 MB in a cache with room.
constexpr int shard_bits = 4;

void insert(rocksdb::Cache& cache, const rocksdb::Slice& key, Blob* blob) {
#if ROCKSDB_MAJOR >= 9
  static const rocksdb::Cache::CacheItemHelper helper{
      rocksdb::CacheEntryRole::kMisc,
      [](void* gone, rocksdb::MemoryAllocator*) { Blob::free(static_cast<Blob*>(gone)); }};
  static_cast<void>(cache.Insert(key, blob, &helper, blob->value_size));
#else
  const auto free = [](const rocksdb::Slice&, void* gone) { Blob::free(static_cast<Blob*>(gone)); };
  static_cast<void>(cache.Insert(key, blob, blob->value_size, free));
#endif
}

bool look_up(rocksdb::Cache& cache, const rocksdb::Slice& key, char* out) {
  rocksdb::Cache::Handle* const handle = cache.Lookup(key);
  if (handle == nullptr) return false;
  static_cast<const Blob*>(cache.Value(handle))->read(out);
  cache.Release(handle);
  return true;
}

class RocksLru final : public Subject {
 public:
  [[nodiscard]] const char* name() const override { return "RLRU"; }
  bool get(std::string_view key, char* out) override { return look_up(*cache_, key, out); }
  void set(std::string_view key, std::string_view value) override {
    insert(*cache_, key, Blob::make({}, value));
  }

 private:
  std::shared_ptr<rocksdb::Cache> cache_ = rocksdb::NewLRUCache(capacity, shard_bits);
};

/// HyperClockCache takes only keys of 16 bytes, and does not replace an entry, so `set` erases it first.
class RocksHyperClock final : public Subject {
 public:
  explicit RocksHyperClock(std::size_t value_bytes)
      : cache_{rocksdb::HyperClockCacheOptions{capacity, value_bytes, shard_bits}.MakeSharedCache()} {}
  [[nodiscard]] const char* name() const override { return "HCC"; }
  bool get(std::string_view key, char* out) override {
    return look_up(*cache_, slice(XXH3_128bits(key.data(), key.size())), out);
  }
  void set(std::string_view key, std::string_view value) override {
    const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
    cache_->Erase(slice(hash));
    insert(*cache_, slice(hash), Blob::make(key, value));
  }

 private:
  static rocksdb::Slice slice(const XXH128_hash_t& hash) {
    return {reinterpret_cast<const char*>(&hash), sizeof hash};
  }

  std::shared_ptr<rocksdb::Cache> cache_;
};
#endif

Subjects make_subjects([[maybe_unused]] const Sizes& sizes) {
  Subjects subjects;
  subjects.push_back(
      std::make_unique<Geolru>("node", Options{.capacity_bytes = capacity, .listen = "127.0.0.1:0"}));
  subjects.push_back(std::make_unique<Geolru>("local", Options{.capacity_bytes = capacity}));
#ifdef GEOLRU_HAS_LEVELDB
  subjects.push_back(std::make_unique<LevelDb>());
#endif
#ifdef GEOLRU_HAS_ROCKSDB
  subjects.push_back(std::make_unique<RocksLru>());
  subjects.push_back(std::make_unique<RocksHyperClock>(sizes.mean()));
#endif
  return subjects;
}

/// Returns the user and system time in microseconds. The time of geolru includes its background threads.
double cpu_time(const Subject& subject) {
  timespec time{};
  clock_gettime(subject.is_peer() ? CLOCK_THREAD_CPUTIME_ID : CLOCK_PROCESS_CPUTIME_ID, &time);
  return static_cast<double>(time.tv_sec) * 1e6 + static_cast<double>(time.tv_nsec) / 1e3;
}

enum class Workload { hit, overwrite, new_key };

/// Runs the workloads of one size on caches of its own.
class Measurement {
 public:
  Measurement(const Sizes& sizes, std::uint64_t seed)
      : sizes_{sizes},
        random_{seed},
        subjects_{make_subjects(sizes)},
        source_(static_cast<std::size_t>(sizes.most) + 1, 'v'),
        target_(source_) {}

  void run() {
    // Two turns fill a quarter of the capacity. Hits and overwrites use these keys.
    for (int turn = 0; turn < 2; ++turn) run_round(Workload::new_key);
    measure(Workload::overwrite, "overwrite");
    measure(Workload::hit, "hit");
    measure(Workload::new_key, "new key");
  }

 private:
  struct Call {
    std::string key;
    std::size_t bytes;
  };

  /// Prints each cache's mean time of a call, and the ratios of geolru's times to the best peer's.
  void measure(Workload workload, const char* label) {
    const std::size_t warm_up = workload == Workload::hit ? 1 : 2 * capacity / bytes_per_turn;
    for (std::size_t round = 0; round < warm_up; ++round) run_round(workload);
    std::vector<double> means(subjects_.size());
    for (std::size_t round = 0; round < rounds; ++round) {
      const std::vector<double> times = run_round(workload);
      for (std::size_t i = 0; i < means.size(); ++i) means[i] += times[i] / rounds;
    }
    std::printf("%-12s  %-9s", sizes_.label.data(), label);
    double best = std::numeric_limits<double>::infinity();
    for (std::size_t i = 0; i < means.size(); ++i) {
      std::printf("  %s %6.2f", subjects_[i]->name(), means[i]);
      if (subjects_[i]->is_peer()) best = std::min(best, means[i]);
    }
    for (std::size_t i = 0; i < means.size() && std::isfinite(best); ++i) {
      if (!subjects_[i]->is_peer()) std::printf("  %s/best %.2f", subjects_[i]->name(), means[i] / best);
    }
    std::printf("\n");
    std::fflush(stdout);
  }

  /// Gives each cache one turn, in random order. Returns their times of a call.
  std::vector<double> run_round(Workload workload) {
    std::vector<Call> calls(bytes_per_turn / sizes_.mean());
    for (Call& call : calls) {
      const std::size_t number = workload == Workload::new_key ? keys_++ : random_() % keys_;
      call = {"key:" + std::to_string(number), sizes_.draw(random_)};
    }
    std::vector<std::size_t> order(subjects_.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::shuffle(order, random_);
    std::vector<double> times(subjects_.size());
    for (const std::size_t i : order) times[i] = run_turn(*subjects_[i], workload, calls);
    return times;
  }

  double run_turn(Subject& subject, Workload workload, std::span<const Call> calls) {
    const double began = cpu_time(subject);
    for (const Call& call : calls) {
      if (workload != Workload::hit) {
        subject.set(call.key, {source_.data(), call.bytes});
      } else if (!subject.get(call.key, target_.data())) {
        throw std::runtime_error{std::string{subject.name()} + " evicted a key although it has room"};
      }
    }
    return (cpu_time(subject) - began) / static_cast<double>(calls.size());
  }

  const Sizes sizes_;
  std::mt19937_64 random_;
  const Subjects subjects_;
  const std::string source_;
  std::string target_;
  std::size_t keys_ = 0;  // Number of keys that were written.
};

}  // namespace
}  // namespace geolru::bench

int main(int argc, char** argv) try {
  using namespace geolru::bench;
  const std::uint64_t seed = argc > 1 ? std::stoull(argv[1]) : std::random_device{}();
  std::printf("seed %s; CPU time of one call in microseconds\n", std::to_string(seed).c_str());
  for (const Sizes& sizes : all_sizes) {
    if (argc <= 2 || sizes.label == argv[2]) Measurement{sizes, seed}.run();
  }
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "bench-large: %s\nusage: bench-large [SEED [SIZE]]\n", error.what());
  return 1;
}
