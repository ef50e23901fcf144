// RocksDB's two caches, with as many shards as it gives a cache of this size by itself.
#include <rocksdb/cache.h>
#include <rocksdb/version.h>
#if ROCKSDB_MAJOR >= 9
#include <rocksdb/advanced_cache.h>
#endif

#include "tests/bench/local/blob.hpp"
#include "tests/bench/local/measures.hpp"

namespace geolru::bench {
namespace {

constexpr int shard_bits = 6;

#if ROCKSDB_MAJOR >= 9
/// HyperClockCache sizes its table by itself. It reserves room for entries of some 450 bytes, so each counts as more.
constexpr std::size_t charge = 1024, estimated_charge = 0;

void insert(rocksdb::Cache& cache, rocksdb::Slice key, Blob* blob) {
  static const rocksdb::Cache::CacheItemHelper helper{
      rocksdb::CacheEntryRole::kMisc,
      [](void* gone, rocksdb::MemoryAllocator*) { Blob::free(static_cast<Blob*>(gone)); }};
  (void)cache.Insert(key, blob, &helper, charge);
}
#else
constexpr std::size_t charge = 1, estimated_charge = 1;

void insert(rocksdb::Cache& cache, rocksdb::Slice key, Blob* blob) {
  (void)cache.Insert(key, blob, charge,
                     [](const rocksdb::Slice&, void* gone) { Blob::free(static_cast<Blob*>(gone)); });
}
#endif

class RocksLru {
 public:
  static constexpr bool shared = true, evicts = true, writes = true;

  explicit RocksLru(const Room& room)
      : cache_{rocksdb::NewLRUCache(room.charge() * charge, shard_bits, false, 0.5, nullptr,
                                    rocksdb::kDefaultToAdaptiveMutex, rocksdb::kDontChargeCacheMetadata)} {}

  std::size_t get(std::string_view key, char* out) {
    rocksdb::Cache::Handle* handle = cache_->Lookup({key.data(), key.size()});
    if (!handle) return 0;
    const std::size_t bytes = static_cast<const Blob*>(cache_->Value(handle))->read(out);
    cache_->Release(handle);
    return bytes;
  }

  void set(std::string_view key, std::string_view value) {
    insert(*cache_, {key.data(), key.size()}, Blob::make({}, value));
  }

 private:
  std::shared_ptr<rocksdb::Cache> cache_;
};

/// It takes keys of 16 bytes only: a hash of the key, and the key itself beside the value. What it holds it does not
/// replace, so that a set has to erase first.
class RocksHyperClock {
 public:
  static constexpr bool shared = true, evicts = true, writes = true;

  explicit RocksHyperClock(const Room& room)
      : cache_{rocksdb::HyperClockCacheOptions{room.charge() * charge, estimated_charge, shard_bits, false,
                                               nullptr, rocksdb::kDontChargeCacheMetadata}
                   .MakeSharedCache()} {}

  std::size_t get(std::string_view key, char* out) {
    const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
    rocksdb::Cache::Handle* handle = cache_->Lookup(slice(hash));
    if (!handle) return 0;
    const Blob* blob = static_cast<const Blob*>(cache_->Value(handle));
    const std::size_t bytes = blob->key() == key ? blob->read(out) : 0;
    cache_->Release(handle);
    return bytes;
  }

  void set(std::string_view key, std::string_view value) {
    const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
    cache_->Erase(slice(hash));
    insert(*cache_, slice(hash), Blob::make(key, value));
  }
  void set_missed(std::string_view key, std::string_view value) {
    const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
    insert(*cache_, slice(hash), Blob::make(key, value));
  }

 private:
  static rocksdb::Slice slice(const XXH128_hash_t& hash) {
    static_assert(sizeof hash == 16);
    return {reinterpret_cast<const char*>(&hash), sizeof hash};
  }

  std::shared_ptr<rocksdb::Cache> cache_;
};

const bool lru = add<RocksLru>("RocksDB-LRU");
const bool hyper_clock = add<RocksHyperClock>("RocksDB-HyperClock");

}  // namespace
}  // namespace geolru::bench
