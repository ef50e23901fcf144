// The works on LevelDB's cache. That cache has no TTLs, so a call about a TTL is a lookup.
#include <algorithm>
#include <memory>
#include <optional>

#include <leveldb/cache.h>

#include "tests/bench/wide/calls.hpp"

namespace wide {
namespace {

class LevelDbCalls {
 public:
  LevelDbCalls(std::string value, std::size_t entries)
      : value_{std::move(value)}, cache_{leveldb::NewLRUCache(entries)} {}

  Calls all() {
    const auto find = [this](Key key) { return contains(key); };
    const auto set = [this](Key key) { return insert(key, value_); };
    const auto add = [this](Key key) { return !contains(key) && insert(key, value_); };
    const auto remove = [this](Key key) { return erase(key); };
    const auto count_up = [this](Key key) { return increment(key); };
    return {
        peer("read", find),
        peer("contains", find),
        peer("ttl", find),
        peer("expire", find),
        peer("copy", [this](Key key) { return copy(key).has_value(); }),
        peer("set", set),
        peer("overwrite", set),
        peer("confirm", set),
        peer("add", add),
        peer("load", add),
        peer("update", [this](Key key) { return rewrite(key); }),
        peer("erase", remove),
        peer("take", [this](Key key) { return contains(key) && erase(key); }),
        peer("increment", count_up),
        peer("count", count_up),
        peer("read_many", for_batch(find)),
        peer("set_many", for_batch(set)),
        peer("load_many", for_batch(add)),
        peer("erase_many", for_batch(remove)),
    };
  }

 private:
  template <typename Function>
  static std::function<std::size_t(Keys)> for_batch(Function function) {
    return [function](Keys keys) { return std::ranges::count_if(keys, function); };
  }

  bool contains(Key key) {
    leveldb::Cache::Handle* handle = cache_->Lookup({key.data(), key.size()});
    if (handle) cache_->Release(handle);
    return handle != nullptr;
  }

  std::optional<std::string> copy(Key key) {
    leveldb::Cache::Handle* handle = cache_->Lookup({key.data(), key.size()});
    if (!handle) return std::nullopt;
    std::string value = *static_cast<std::string*>(cache_->Value(handle));
    cache_->Release(handle);
    return value;
  }

  bool insert(Key key, std::string value) {
    const auto destroy = [](const leveldb::Slice&, void* held) { delete static_cast<std::string*>(held); };
    cache_->Release(cache_->Insert({key.data(), key.size()}, new std::string{std::move(value)}, 1, destroy));
    return true;
  }

  bool erase(Key key) {
    cache_->Erase({key.data(), key.size()});
    return true;
  }

  bool rewrite(Key key) {
    std::optional<std::string> held = copy(key);
    return held && insert(key, std::move(*held));
  }

  bool increment(Key key) { return insert(key, std::to_string(std::stoll(copy(key).value_or("0")) + 1)); }

  std::string value_;
  std::unique_ptr<leveldb::Cache> cache_;
};

}  // namespace

void serve_leveldb(const std::string& value, std::size_t entries) {
  serve(LevelDbCalls{value, entries}.all());
}

}  // namespace wide
