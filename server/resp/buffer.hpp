// server/resp/buffer.hpp – a queue of bytes in contiguous memory. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <new>
#include <string_view>
#include <utility>

namespace geolru::server {

/// Unlike std::string, a Buffer grows by realloc, so a large one does not need twice its size while it grows.
class Buffer {
 public:
  Buffer() = default;
  Buffer(Buffer&& other) noexcept { swap(other); }
  Buffer& operator=(Buffer&& other) noexcept {
    Buffer{std::move(other)}.swap(*this);
    return *this;
  }
  ~Buffer() { std::free(data_); }

  [[nodiscard]] std::string_view view() const { return {data_ + begin_, size()}; }
  [[nodiscard]] std::size_t size() const { return end_ - begin_; }
  [[nodiscard]] bool empty() const { return end_ == begin_; }

  /// Returns room for `bytes` more bytes. They become part of the buffer by `commit`.
  [[nodiscard]] char* prepare(std::size_t bytes) {
    if (capacity_ - end_ < bytes) [[unlikely]]
      grow(bytes);
    return data_ + end_;
  }

  /// Appends the bytes from the result of `prepare` up to `end`.
  void commit(const char* end) { end_ = static_cast<std::size_t>(end - data_); }

  void append(std::string_view bytes) {
    if (bytes.empty()) return;
    std::memcpy(prepare(bytes.size()), bytes.data(), bytes.size());
    end_ += bytes.size();
  }

  /// Removes bytes from the front, and frees the memory if none remain.
  void consume(std::size_t bytes) {
    begin_ += bytes;
    if (empty()) *this = Buffer{};
  }

  /// Keeps only the first `bytes` bytes, and all memory.
  void truncate(std::size_t bytes) { end_ = begin_ + bytes; }

 private:
  void swap(Buffer& other) noexcept {
    std::swap(data_, other.data_);
    std::swap(begin_, other.begin_);
    std::swap(end_, other.end_);
    std::swap(capacity_, other.capacity_);
  }

  [[gnu::noinline]] void grow(std::size_t bytes) {
    if (begin_ != 0) {
      std::memmove(data_, data_ + begin_, size());
      end_ -= std::exchange(begin_, 0);
    }
    const std::size_t capacity = end_ + std::max(bytes, end_ / 2);
    if (capacity <= capacity_) return;
    void* const grown = std::realloc(data_, capacity);
    if (grown == nullptr) throw std::bad_alloc{};
    data_ = static_cast<char*>(grown);
    capacity_ = capacity;
  }

  char* data_ = nullptr;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  std::size_t capacity_ = 0;
};

}  // namespace geolru::server
