// crdt/base/scratch.hpp – an array on the stack whose elements are written before they are read. Unlike
// std::array, it does not run their default initialisers, which would cost more than using a few of them.
// Used by one thread at a time.
#pragma once

#include <cstddef>
#include <new>
#include <type_traits>

namespace geolru::crdt {

template <typename T, std::size_t size>
class Scratch {
  static_assert(std::is_trivially_copyable_v<T>);

 public:
  [[nodiscard]] T* data() { return std::launder(reinterpret_cast<T*>(bytes_)); }
  [[nodiscard]] T& operator[](std::size_t i) { return data()[i]; }

 private:
  alignas(T) std::byte bytes_[size * sizeof(T)];
};

}  // namespace geolru::crdt
