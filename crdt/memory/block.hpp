// crdt/memory/block.hpp – a live entry in one allocation: the metadata of its write, its key and its value.
// Shared by reference count. Thread-safe as each part says.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <new>
#include <string_view>
#include <utility>

#include "crdt/attributes.hpp"
#include "crdt/base/sized.hpp"
#include "crdt/lifetime.hpp"
#include "crdt/memory/arena.hpp"
#include "crdt/memory/retired.hpp"
#include "crdt/provenance.hpp"
#include "crdt/stamp.hpp"

namespace geolru::crdt {

/// Last use of an entry, in ticks of its shard, and whether it was ever read on this node.
struct Use {
  std::uint32_t tick = 0;  ///< In 31 bits.
  bool read = false;
};

class Block {
 public:
  /// Expiry and use end within so many bytes from the beginning.
  static constexpr std::size_t use_bytes = 23;

  /// Returns a new block with one reference, which the caller owns. If `is_load` is set, the block has extra
  /// space for the stamp. `attributes` must be valid. Throws std::bad_alloc.
  [[nodiscard]] static Block* make(Arena& arena, std::string_view key, std::string_view value,
                                   bool is_load = false, std::string_view attributes = {},
                                   std::string_view lineage = {});
  /// Like the above, for a block that belongs to no cache. Allocates on the heap.
  [[nodiscard]] static Block* make(std::string_view key, std::string_view value, bool is_load = false,
                                   std::string_view attributes = {}, std::string_view lineage = {});

  // -- Before it is published ------------------------------------------------------------------------

  /// `stamp` counts for the result of a load; the stamp of any other write is `as_of`.
  void set_write(Hlc as_of, Hlc stamp, std::uint32_t ttl_ms, std::uint16_t origin) {
    as_of_ = as_of.raw;
    ttl_ms_ = ttl_ms;
    kept_.origin = origin;
    if (is_load()) std::memcpy(bytes() + key_size_ + value_size(), &stamp, sizeof stamp);
  }

  // -- Under the lock of its shard -------------------------------------------------------------------

  [[nodiscard]] std::uint16_t origin() const { return kept_.origin; }
  [[nodiscard]] std::uint32_t last_event() const { return kept_.last_event; }
  void set_last_event(std::uint32_t event) { kept_.last_event = event; }
  [[nodiscard]] Provenance provenance() const {
    return static_cast<Provenance>(kept_.provenance & provenance_mask);
  }
  /// Whether a change of this block was queued for links.
  [[nodiscard]] bool was_queued() const { return (kept_.provenance & queued_flag) != 0; }
  void set_queued() { set_flag(queued_flag, true); }
  /// Whether the entry counts as unowned, because a neighbour owns its key. See UnownedEntries.
  [[nodiscard]] bool is_unowned() const { return (kept_.provenance & unowned_flag) != 0; }
  void set_unowned(bool is_unowned) { set_flag(unowned_flag, is_unowned); }
  /// Whether the value is one of a kept key. See KeptValues.
  [[nodiscard]] bool is_kept() const { return (kept_.provenance & kept_flag) != 0; }
  void set_kept(bool is_kept) { set_flag(kept_flag, is_kept); }
  /// Whether another node has told when the value was last used, or it has replaced a value that was in use.
  [[nodiscard]] bool is_dated() const { return (kept_.provenance & dated_flag) != 0; }
  void set_dated() { set_flag(dated_flag, true); }
  /// Whether the entry has a stale period, whose beginning the shard has not yet noticed.
  [[nodiscard]] bool awaits_staleness() const { return (kept_.provenance & staleness_flag) != 0; }
  void set_awaits_staleness(bool awaits) { set_flag(staleness_flag, awaits); }
  /// Returns when the shard must next look at the entry.
  [[nodiscard]] WallMs due() const { return awaits_staleness() ? fresh_until() : expires(); }
  [[nodiscard]] CoarseMs arrived_after() const { return CoarseMs::from_code(kept_.arrived_after); }
  /// Also resets the flags above.
  void set_provenance(Provenance provenance, CoarseMs after) {
    kept_.provenance = static_cast<std::uint8_t>(provenance) & provenance_mask;
    kept_.arrived_after = after.code();
  }
  /// The same once more, where compaction wants it. Returns null if the system has no memory.
  [[nodiscard]] Block* make_moved(Arena& arena) const noexcept;

  // -- By any thread ---------------------------------------------------------------------------------

  [[nodiscard]] std::string_view key() const { return {bytes(), key_size_}; }
  /// Whether that is its key. How much is compared is known before the block is in the cache.
  [[nodiscard]] bool has_key(std::string_view key) const {
    return key_size_ == key.size() && are_equal(bytes(), key.data(), key.size());
  }
  [[nodiscard]] std::string_view value() const { return {bytes() + key_size_, value_size()}; }
  /// Returns the key followed by the value, which is the form in which they are sent in chunks.
  [[nodiscard]] std::string_view content() const { return {bytes(), key_size_ + value_size()}; }
  [[nodiscard]] Hlc as_of() const { return Hlc{as_of_}; }
  [[nodiscard]] Hlc stamp() const {
    if (!is_load()) return as_of();
    Hlc stamp;
    std::memcpy(&stamp, bytes() + key_size_ + value_size(), sizeof stamp);
    return stamp;
  }
  [[nodiscard]] std::uint32_t ttl_ms() const { return ttl_ms_; }
  [[nodiscard]] WallMs expires() const { return expiry_of(as_of().ms(), ttl_ms_); }
  /// Equals `expires() <= now`, but a hit need not decode the TTL.
  [[nodiscard]] bool has_expired(WallMs now) const {
    return __builtin_expect(as_of().ms() + Ms{ttl_ms_} <= now, 0) && expires() <= now;
  }

  [[nodiscard]] bool has_attributes() const { return (shape_ & attributes_flag) != 0; }
  [[nodiscard]] Attributes attributes() const {
    if (!has_attributes()) return {};
    return Attributes{{extras(), Attributes::size_for(*extras())}};
  }
  /// A lineage is no attribute, so a read of a counter takes the path of a plain hit.
  [[nodiscard]] bool has_lineage() const { return (shape_ & lineage_flag) != 0; }
  [[nodiscard]] std::string_view lineage() const {
    return has_lineage() ? sized::at(extras() + attributes().bytes().size()) : std::string_view{};
  }
  /// Whether the entry records that the source has no value for the key.
  [[nodiscard]] bool is_absent() const { return attributes().is_absent(); }
  [[nodiscard]] bool is_hash() const { return attributes().is_hash(); }
  /// Returns the logical expiry. From then until `expires()`, the entry is stale.
  [[nodiscard]] WallMs fresh_until() const {
    const std::optional<Ms> fresh_for = attributes().fresh_for();
    return fresh_for ? std::min(as_of().ms() + *fresh_for, expires()) : expires();
  }
  /// Returns when the entry should be loaded again, or WallMs::max() if never.
  [[nodiscard]] WallMs refresh_at() const {
    const std::optional<Ms> after = attributes().refresh_after();
    return after ? as_of().ms() + *after : WallMs::max();
  }

  [[nodiscard]] Use use() const {
    const std::uint32_t bits = use_.load(std::memory_order_relaxed);
    return {.tick = bits >> 1, .read = (bits & 1) != 0};
  }
  /// Stores only a changed value, so that concurrent readers of one block do not contend for its cache line.
  void note_use(Use use) const {
    const std::uint32_t bits = use.tick << 1 | (use.read ? 1 : 0);
    if (use_.load(std::memory_order_relaxed) != bits) use_.store(bits, std::memory_order_relaxed);
  }

  /// Bytes it takes up, the allocator's rounding included.
  [[nodiscard]] std::size_t footprint() const { return Arena::footprint(bytes_in_all()); }
  [[nodiscard]] static constexpr std::size_t footprint(std::size_t bytes) {
    return Arena::footprint(header_bytes + bytes);
  }
  /// Returns the bytes that a block has between its value and its attributes.
  [[nodiscard]] static constexpr std::size_t stamp_bytes(bool is_load) { return is_load ? sizeof(Hlc) : 0; }
  /// Returns the bytes that this lineage takes in a block or a message.
  [[nodiscard]] static constexpr std::size_t lineage_bytes(std::string_view lineage) {
    return lineage.empty() ? 0 : sized::prefix_bytes + lineage.size();
  }
  /// Whether only the cache refers to the block. A reader may take a reference right after.
  [[nodiscard]] bool is_unshared() const { return refs_.load(std::memory_order_relaxed) == 1; }

  /// For `EpochDomain::retire`, once the block is out of the index. The deleter calls `of`.
  [[nodiscard]] Retired& as_retired() { return *new (&retired_) Retired{}; }
  [[nodiscard]] static Block& of(Retired& retired) { return reinterpret_cast<Block&>(retired); }

  void retain() const { refs_.fetch_add(1, std::memory_order_relaxed); }
  void release() const {
    if (refs_.fetch_sub(1, std::memory_order_acq_rel) == 1) destroy();
  }

 private:
  // The header is followed by the key, the value, the stamp of a load, the attributes and the lineage.
  static constexpr std::size_t header_bytes = 34;
  // The parts of `shape_`. The home is in the highest five bits.
  static constexpr std::uint32_t value_size_mask = 0xffffff, load_flag = 1 << 24, attributes_flag = 1 << 25,
                                 lineage_flag = 1 << 26;
  static constexpr unsigned home_shift = 27;
  // The parts of `Kept::provenance`.
  static constexpr std::uint8_t provenance_mask = 0x07, dated_flag = 0x08, kept_flag = 0x10,
                                staleness_flag = 0x20, unowned_flag = 0x40, queued_flag = 0x80;

  void set_flag(std::uint8_t flag, bool is_set) {
    kept_.provenance = static_cast<std::uint8_t>(is_set ? kept_.provenance | flag : kept_.provenance & ~flag);
  }

  Block(std::uint16_t key_size, std::uint32_t value_size, bool is_load, bool has_attributes, Home home)
      : shape_{value_size | (is_load ? load_flag : 0) | (has_attributes ? attributes_flag : 0) |
               static_cast<std::uint32_t>(home) << home_shift},
        key_size_{key_size} {}
  [[nodiscard]] static Block* make_in(void* memory, Home home, std::string_view key, std::string_view value,
                                      bool is_load, std::string_view attributes, std::string_view lineage);
  [[nodiscard]] Home home() const { return Home{static_cast<std::uint8_t>(shape_ >> home_shift)}; }
  [[nodiscard]] std::size_t value_size() const { return shape_ & value_size_mask; }
  [[nodiscard]] std::size_t bytes_in_all() const {
    if ((shape_ & (load_flag | attributes_flag | lineage_flag)) == 0) [[likely]]
      return header_bytes + content().size();
    return header_bytes + content().size() + stamp_bytes(is_load()) + attributes().bytes().size() +
           (has_lineage() ? sized::prefix_bytes + lineage().size() : 0);
  }
  /// Returns where the attributes and the lineage begin.
  [[nodiscard]] const char* extras() const { return bytes() + content().size() + stamp_bytes(is_load()); }
  [[nodiscard]] bool is_load() const { return (shape_ & load_flag) != 0; }
  [[nodiscard]] const char* bytes() const { return reinterpret_cast<const char*>(this) + header_bytes; }
  [[nodiscard]] char* bytes() { return reinterpret_cast<char*>(this) + header_bytes; }
  void destroy() const;

  /// Without a call for keys of 8 to 32 bytes, so that a look-up keeps its variables in registers.
  [[nodiscard]] static bool are_equal(const char* a, const char* b, std::size_t size) {
    if (size < 8 || size > 32) return std::memcmp(a, b, size) == 0;
    const auto difference = [&](std::size_t at) {
      std::uint64_t x = 0;
      std::uint64_t y = 0;
      std::memcpy(&x, a + at, sizeof x);
      std::memcpy(&y, b + at, sizeof y);
      return x ^ y;
    };
    // Compares words from both ends. They overlap, and so cover every size.
    std::uint64_t differences = difference(0) | difference(size - 8);
    if (size > 16) differences |= difference(8) | difference(size - 16);
    return differences == 0;
  }

  struct Kept {
    std::uint32_t last_event;
    std::uint16_t origin;  // its number in the shard
    std::uint8_t provenance;
    std::uint8_t arrived_after;
  };

  union {  // First: readers do not look at it.
    Kept kept_{};
    Retired retired_;  // Once no new reader can reach the block.
  };
  std::uint64_t as_of_ = 0;
  std::uint32_t ttl_ms_ = 0;
  mutable std::atomic<std::uint32_t> use_{0};
  mutable std::atomic<std::uint32_t> refs_{1};
  std::uint32_t shape_;
  std::uint16_t key_size_;  // Must be the last member: the key starts in the padding after it.
};

/// Shares one block. A moved-from or default reference is empty.
class BlockRef {
 public:
  BlockRef() = default;
  /// Takes over the caller's reference.
  explicit BlockRef(Block* owned) : block_{owned} {}
  BlockRef(const BlockRef& other) : block_{other.block_} {
    if (block_) block_->retain();
  }
  BlockRef(BlockRef&& other) noexcept : block_{std::exchange(other.block_, nullptr)} {}
  BlockRef& operator=(BlockRef other) noexcept {
    std::swap(block_, other.block_);
    return *this;
  }
  ~BlockRef() {
    if (block_) block_->release();
  }

  static BlockRef share(const Block* block) {
    if (block) block->retain();
    return BlockRef{const_cast<Block*>(block)};
  }
  /// Gives the reference to the caller.
  [[nodiscard]] Block* detach() { return std::exchange(block_, nullptr); }

  explicit operator bool() const { return block_ != nullptr; }
  const Block* operator->() const { return block_; }
  const Block& operator*() const { return *block_; }
  [[nodiscard]] const Block* get() const { return block_; }
  [[nodiscard]] Block* get() { return block_; }

 private:
  Block* block_ = nullptr;
};

}  // namespace geolru::crdt
