#include "crdt/store/call_samples.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "crdt/base/flatten.hpp"
#include "crdt/memory/address_range.hpp"

namespace geolru::crdt {
namespace {

/// At first, one hit in 16, every miss and one write in 8 are sampled. Each `samples_per_step` recent samples
/// halve that share, which bounds the work for any rate of calls.
constexpr std::array<std::uint32_t, CallSamples::types> first_shifts{4, 0, 3};
constexpr std::uint32_t samples_per_step = 8'192, shift_max = 24;
constexpr Ms halving_interval{10'000};
/// Only a burst touches more than the first pages.
constexpr std::size_t buffer_bytes = std::size_t{1} << 20, sampled_key_bytes_max = 1'024;

}  // namespace

void CallSamples::Unmap::operator()(char* buffer) const noexcept { unmap_pages(buffer, buffer_bytes); }

void CallSamples::set_reader(std::function<void(SteadyMs)> reader) {
  reader_ = std::move(reader);
  for (const Type type : {hit, miss, write}) set_rate(type);
}

void CallSamples::set_rate(Type type) noexcept {
  shifts_[type] =
      static_cast<std::uint8_t>(std::min(first_shifts[type] + recent_[type] / samples_per_step, shift_max));
  limits_[type].store(~std::uint32_t{0} >> shifts_[type], std::memory_order_relaxed);
}

bool CallSamples::wants(Type type) const noexcept {
  thread_local std::array<std::uint32_t, types> serials{};
  return wants(type, serials[type] += golden_step);
}

[[gnu::noinline]] GEOLRU_FLATTEN void CallSamples::note_hit(const Block& entry, std::uint32_t draw) noexcept {
  static_assert(hit_draw_end == std::uint64_t{1} << (32 - first_shifts[hit]));
  if (wants(hit, draw)) add(hit, entry.key());
}

void CallSamples::add(Type type, KeyHash hash, std::uint64_t kind) noexcept {
  const std::array<std::uint64_t, 2> words{static_cast<std::uint64_t>(hash), kind};
  append(type, {reinterpret_cast<const char*>(words.data()), sizeof words}, true);
}

void CallSamples::append(Type type, std::string_view bytes, bool is_hashed) noexcept {
  if (is_locked_.exchange(true, std::memory_order_acquire)) return;
  // A buffer has pages of its own. Freeing such a block of malloc would make glibc keep all later ones.
  if (!buffer_) buffer_.reset(static_cast<char*>(map_pages(buffer_bytes, Pages::on_demand)));
  if (buffer_ && used_ <= buffer_bytes - sizeof(Header) - sampled_key_bytes_max) [[likely]] {
    const Header header{type, static_cast<std::uint8_t>(shifts_[type] & 0x7fU), is_hashed,
                        static_cast<std::uint16_t>(std::min(bytes.size(), sampled_key_bytes_max))};
    char* const at = buffer_.get() + std::exchange(used_, used_ + sizeof header + header.size);
    if (++recent_[type] % samples_per_step == 0) set_rate(type);
    std::memcpy(at, &header, sizeof header);
    std::copy_n(bytes.data(), header.size, at + sizeof header);
  }
  is_locked_.store(false, std::memory_order_release);
}

void CallSamples::take(SteadyMs now, const std::function<void(const Sample&)>& visit) {
  if (is_locked_.exchange(true, std::memory_order_acquire)) return;
  buffer_.swap(taken_);
  const std::size_t size = std::exchange(used_, 0);
  if (const auto halvings = std::min<std::int64_t>((now - halved_at_) / halving_interval, 31); halvings > 0) {
    halved_at_ = now;
    for (const Type type : {hit, miss, write}) {
      recent_[type] >>= halvings;
      set_rate(type);
    }
  }
  const bool is_idle = size == 0 && recent_ == decltype(recent_){};
  const Bytes unused = is_idle ? std::move(buffer_) : nullptr;
  is_locked_.store(false, std::memory_order_release);

  for (std::size_t at = 0; at < size;) {
    Header header{};
    std::memcpy(&header, taken_.get() + at, sizeof header);
    Sample sample{
        header.type, std::uint64_t{1} << header.shift, {taken_.get() + at + sizeof header, header.size}, {}};
    at += sizeof header + header.size;
    if (header.is_hashed != 0) {
      std::array<std::uint64_t, 2> words{};
      std::memcpy(words.data(), std::exchange(sample.key, {}).data(), sizeof words);
      sample.hash = KeyHash{words[0]};
      sample.kind = words[1];
    }
    visit(sample);
  }
}

}  // namespace geolru::crdt
