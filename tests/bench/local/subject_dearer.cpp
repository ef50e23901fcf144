// Two cases in which eviction costs geolru more. Both are measured only by reads that fill a full cache.
#include <geolru/cache.hpp>

#include "crdt/store/store.hpp"
#include "crdt/store/store_read.hpp"
#include "lib/config/setup.hpp"
#include "tests/bench/local/measures.hpp"
#include "tests/bench/local/stopwatch.hpp"

namespace geolru::bench {
namespace {

Options node_with(const Room& room) {
  return {.capacity_bytes = room.bytes(), .capacity_entries = room.entries, .listen = "127.0.0.1:0"};
}

/// A node on which one write in 50 has a TTL of 100 ms.
class ShortTtls {
 public:
  static constexpr bool writes = true;

  explicit ShortTtls(const Room& room) : cache_{node_with(room)} {}

  std::size_t get(std::string_view key, char* out) {
    const std::optional<Value> value = cache_.get(key);
    return value ? value->view().copy(out, value->size()) : 0;
  }
  void set(std::string_view key, std::string_view value) {
    ++sets_ % 50 == 0 ? cache_.set(key, value, {.ttl = std::chrono::milliseconds{100}})
                      : cache_.set(key, value);
  }

 private:
  Cache cache_;
  std::size_t sets_ = 0;
};

/// The store of one of three members with two copies. Two in three of its missed values arrive as a neighbour's
/// write. It has no engine, so the calling thread also sweeps.
class MemberStore {
 public:
  static constexpr bool writes = true;

  explicit MemberStore(const Room& room) : store_{prepare(node_with(room)).store, self} {
    const std::vector<crdt::Owners::Member> members{{self}, {crdt::Origin{2}}, {crdt::Origin{3}}};
    store_.share_keys(std::make_shared<crdt::Owners>(members, self, 2));
  }

  std::size_t get(std::string_view key, char* out) {
    const auto reading = store_.begin_reading();
    const auto wanted = store_.prepare(reading, key);
    const crdt::Block* const block = store_.find(reading, key, wanted, now());
    return block != nullptr ? block->value().copy(out, block->value().size()) : 0;
  }
  void set(std::string_view key, std::string_view value) { store_.set(key, value, crdt::Ms{ttl_ms}, now()); }
  void set_missed(std::string_view key, std::string_view value) {
    if (++misses_ % 65'536 == 0) store_.sweep(65'536, now());
    const crdt::Origin writer{1 + misses_ % 3};
    if (writer == self) return set(key, value);
    const crdt::WallMs wall = now();
    const crdt::Hlc stamp = store_.clock().tick(wall);
    store_.apply({{store_.hash(key), {stamp, writer}, stamp, ttl_ms, false}, true, key, value},
                 store_.clock().admit(stamp, wall).value(), {.is_missed = true}, wall);
  }

 private:
  static constexpr crdt::Origin self{1};
  static constexpr std::uint32_t ttl_ms = 3'600'000;

  static crdt::WallMs now() { return crdt::WallMs{crdt::Ms{ns_of(CLOCK_REALTIME) / 1'000'000}}; }

  crdt::Store store_;
  std::uint64_t misses_ = 0;
};

template <Readable C>
bool add_filling_reads(const char* subject) {
  const auto register_speed = [](const Plan& plan, const std::string& name) {
    if (!workload) workload = std::make_unique<Workload>(plan);
    const auto loop = [](benchmark::State& state, Stream stream) { mix<C>(state, stream, 0); };
    register_loop<C, Keys::twice>(name, "pour_100_0", false, loop, 1);
  };
  subjects().push_back({subject, register_speed, memory<C>});
  return true;
}

const bool short_ttls = add_filling_reads<ShortTtls>("geolru-short-ttls");
const bool member = add_filling_reads<MemberStore>("geolru-member");

}  // namespace
}  // namespace geolru::bench
