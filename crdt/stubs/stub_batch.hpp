// crdt/stubs/stub_batch.hpp – stubs that are collected to enter a table together, so that the cache misses in
// their buckets overlap. Lives on the stack of a thread that holds the shard's lock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "crdt/base/scratch.hpp"
#include "crdt/stubs/stub.hpp"

namespace geolru::crdt {

class StubBatch {
 public:
  struct Staged {
    Stub stub;
    std::uint32_t bucket;  ///< Where the stub belonged when it was staged.
  };
  static constexpr std::size_t size_max = 32;

  [[nodiscard]] bool is_full() const { return size_ == size_max; }
  [[nodiscard]] std::span<const Staged> staged() { return {staged_.data(), size_}; }
  void add(const Staged& staged) { staged_[size_++] = staged; }
  void clear() { size_ = 0; }

 private:
  std::size_t size_ = 0;
  Scratch<Staged, size_max> staged_;
};

}  // namespace geolru::crdt
