// crdt/memory/slab.hpp – the bookkeeping of a slab, which is a part of an arena that holds blocks of one
// size. The comments on the fields say which lock guards them.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <new>

namespace geolru::crdt {

struct Slab {
  static constexpr std::uint16_t none = 0xffff;

  // Guarded by the lock of the stripe, or of the arena where slots are of whole pages.
  Slab* next = nullptr;  // Links the slab into a list of slabs with free blocks.
  Slab* previous = nullptr;
  std::uint64_t free_slots = 0;  // For slots of whole pages: one bit per slot.
  // For smaller blocks: the offset of the most recently freed block, in units of eight bytes.
  std::uint16_t free_block = 0;
  std::uint16_t carved = 0;  // Number of leading blocks that were ever handed out. The rest are free.
  std::atomic<std::uint16_t> used{0};
  bool is_listed = false;
  // Constant while the slab is in use; written under the lock of the arena.
  std::uint8_t size_class = 0;
  std::uint8_t stripe = 0;
  // These follow from the above and from the slab's place, and spare each allocation the arithmetic. They are
  // not set for slots of whole pages.
  std::uint16_t block_bytes = 0;
  std::uint16_t blocks = 0;  // Number of blocks that fit.
  std::uint32_t area = 0;
  std::byte* memory = nullptr;
};

using Slabs = std::unique_ptr<Slab[], void (*)(void*)>;

/// Records of all the slabs that an arena could have. They are zero, and a page of them costs nothing until
/// it is used. Throws std::bad_alloc.
inline Slabs make_slabs(std::size_t count) {
  Slabs slabs{static_cast<Slab*>(std::calloc(count + 1, sizeof(Slab))), std::free};
  if (!slabs) throw std::bad_alloc{};
  return slabs;
}

class SlabList {
 public:
  [[nodiscard]] Slab* front() const { return front_; }
  void push(Slab& slab) {
    slab.is_listed = true;
    slab.previous = nullptr;
    slab.next = front_;
    if (front_ != nullptr) front_->previous = &slab;
    front_ = &slab;
  }
  void remove(Slab& slab) {
    slab.is_listed = false;
    if (slab.next != nullptr) slab.next->previous = slab.previous;
    (slab.previous != nullptr ? slab.previous->next : front_) = slab.next;
  }

 private:
  Slab* front_ = nullptr;
};

}  // namespace geolru::crdt
