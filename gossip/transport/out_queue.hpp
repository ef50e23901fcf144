// gossip/transport/out_queue.hpp – the frames that wait to be written to a connection. Not thread-safe.
#pragma once

#include <uv.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <deque>
#include <span>
#include <utility>

#include "gossip/engine.hpp"
#include "gossip/transport/bounds.hpp"

namespace geolru::gossip::transport {

/// Buffers for one vectored write. The memory that they point to must stay valid until it has been written.
struct WriteBuffers {
  std::array<uv_buf_t, write_buffers_max> buffers;
  unsigned count = 0;
  std::size_t bytes = 0;

  void add(const std::byte* data, std::size_t size) {
    // uv_buf_t also serves reads, so its pointer is not const. Writes do not modify the bytes.
    auto* plain = reinterpret_cast<char*>(const_cast<std::byte*>(data));
    buffers[count++] = uv_buf_init(plain, static_cast<unsigned>(size));
    bytes += size;
  }
};

class OutQueue {
 public:
  void push(Frame frame) { frames_.push_back(std::move(frame)); }
  void clear() { frames_.clear(); }
  [[nodiscard]] bool empty() const { return frames_.empty(); }

  /// Returns up to `write_bytes_max` bytes from the front of the queue, without removing them.
  [[nodiscard]] WriteBuffers peek() const {
    WriteBuffers next;
    auto skip = offset_;
    for (const auto& frame : frames_) {
      if (next.count == write_buffers_max || next.bytes == write_bytes_max) break;
      next.add(frame->data() + skip, std::min(frame->size() - skip, write_bytes_max - next.bytes));
      skip = 0;
    }
    return next;
  }

  void consume(std::size_t bytes) {
    offset_ += bytes;
    while (!frames_.empty() && offset_ >= frames_.front()->size()) {
      offset_ -= frames_.front()->size();
      frames_.pop_front();
    }
  }

  /// Moves as many bytes as fit from the front of the queue to `into`, and returns their number.
  [[nodiscard]] std::size_t take(std::span<std::byte> into) {
    std::size_t taken = 0;
    while (taken < into.size() && !frames_.empty()) {
      const std::span<const std::byte> rest = std::span{*frames_.front()}.subspan(offset_);
      const std::size_t some = std::min(rest.size(), into.size() - taken);
      std::memcpy(into.data() + taken, rest.data(), some);
      taken += some;
      consume(some);
    }
    return taken;
  }

 private:
  std::deque<Frame> frames_;  // No frame is empty.
  std::size_t offset_ = 0;    // Bytes of the first frame that have been consumed.
};

}  // namespace geolru::gossip::transport
