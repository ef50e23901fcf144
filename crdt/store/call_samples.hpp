// crdt/store/call_samples.hpp – keeps the keys of a sample of the calls until a reader takes them.
// Thread-safe.
//
// A caller only copies its key, and never waits: if another thread is in the buffer, the sample is lost. All
// analysis is left to the reader, which the store's upkeep calls.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "crdt/base/mix.hpp"
#include "crdt/memory/block.hpp"
#include "crdt/register.hpp"

namespace geolru::crdt {

class CallSamples {
 public:
  enum Type : std::uint8_t { hit, miss, write, types };
  struct Sample {
    Type type{};
    std::uint64_t calls = 0;  ///< The number of calls that the sample stands for.
    std::string_view key;     ///< Its first 1,024 bytes. Empty if only `hash` and `kind` are known.
    std::optional<KeyHash> hash;
    std::uint64_t kind = 0;
  };

  /// Starts the sampling. Call it before any other thread uses the store.
  void set_reader(std::function<void(SteadyMs)> reader);
  void run_reader(SteadyMs now) const {
    if (reader_) reader_(now);
  }

  /// No hit is sampled whose draw is this large. A constant spares most hits a read of the current limit.
  static constexpr std::uint32_t hit_draw_end = std::uint32_t{1} << 28;
  /// Returns whether a call is in the sample. `draw` is its serial number times `golden_step`.
  [[nodiscard]] bool wants(Type type, std::uint32_t draw) const noexcept {
    return draw < limits_[type].load(std::memory_order_relaxed);
  }
  /// The same, by a count of this thread's own.
  [[nodiscard]] bool wants(Type type) const noexcept;
  void add(Type type, std::string_view key) noexcept { append(type, key, false); }
  void add(Type type, KeyHash hash, std::uint64_t kind) noexcept;
  void note_hit(const Block& entry, std::uint32_t draw) noexcept;
  void note_write(std::string_view key) noexcept {
    if (wants(write)) add(write, key);
  }
  /// The same for a write whose stamp can be the serial number, which spares the thread's count.
  void note_write(std::string_view key, Hlc stamp) noexcept {
    if (wants(write, static_cast<std::uint32_t>(stamp.raw * mix_step >> 32))) [[unlikely]]
      add(write, key);
  }

  /// Passes on the samples since the last call. Only one thread may call it at a time.
  void take(SteadyMs now, const std::function<void(const Sample&)>& visit);

 private:
  struct Header {
    Type type;
    std::uint8_t shift : 7;
    std::uint8_t is_hashed : 1;
    std::uint16_t size;
  };
  struct Unmap {
    void operator()(char* buffer) const noexcept;
  };
  using Bytes = std::unique_ptr<char, Unmap>;

  void append(Type type, std::string_view bytes, bool is_hashed) noexcept;
  void set_rate(Type type) noexcept;

  std::array<std::atomic<std::uint32_t>, types> limits_{};
  std::function<void(SteadyMs)> reader_;
  Bytes taken_;  // The buffer that `take` reads, while callers fill the other.

  alignas(64) std::atomic<bool> is_locked_{false};  // Guards the members below.
  Bytes buffer_;
  std::size_t used_ = 0;
  std::array<std::uint32_t, types> recent_{};  // Counts the samples, and is halved at intervals.
  std::array<std::uint8_t, types> shifts_{};   // One call in 2^shift is sampled.
  SteadyMs halved_at_{};
};

}  // namespace geolru::crdt
