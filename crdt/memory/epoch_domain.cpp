#include "crdt/memory/epoch_domain.hpp"

#include <algorithm>
#include <bit>
#include <new>

namespace geolru::crdt {

template <typename Self, typename Visit>
void EpochDomain::for_each_participant(Self& self, Visit visit) {
  const unsigned end = ThreadNumber::end();
  for (unsigned i = 0; i < std::min(end, first_count); ++i) visit(self.first_[i]);
  for (unsigned chunk = 0; chunk < chunks_max && chunk_begin(chunk) < end; ++chunk) {
    Participant* const places = self.chunks_[chunk].load(std::memory_order_acquire);
    if (places == nullptr) continue;
    const unsigned count = std::min(end - chunk_begin(chunk), chunk_size(chunk));
    for (unsigned i = 0; i < count; ++i) visit(places[i]);
  }
  visit(self.unnumbered_);
}

EpochDomain::~EpochDomain() {
  for_each_participant(*this, [this](Participant& each) { each.limbo.free_all(deleters_); });
  for (auto& chunk : chunks_) delete[] chunk.load(std::memory_order_relaxed);
}

[[gnu::noinline]] EpochDomain::Participant& EpochDomain::find_participant() noexcept {
  const unsigned number = ThreadNumber::get();
  if (number == ThreadNumber::none) return unnumbered_;
  if (number < first_count) return first_[number];
  const unsigned chunk =
      static_cast<unsigned>(std::bit_width(number + first_count) - std::bit_width(2 * first_count));
  Participant* places = chunks_[chunk].load(std::memory_order_acquire);
  if (places == nullptr) places = make_chunk(chunk);
  return places != nullptr ? places[number - chunk_begin(chunk)] : unnumbered_;
}

/// Null if there is no memory for it: a later call tries again.
EpochDomain::Participant* EpochDomain::make_chunk(unsigned chunk) noexcept {
  static_assert(chunk_begin(chunks_max) >= ThreadNumber::count_max);
  Participant* const made = new (std::nothrow) Participant[chunk_size(chunk)];
  Participant* known = nullptr;
  if (made == nullptr || chunks_[chunk].compare_exchange_strong(known, made, std::memory_order_acq_rel))
    return made;
  delete[] made;  // another thread was faster
  return known;
}

EpochDomain::Entered EpochDomain::enter_slowly(const EpochSlot& slot) noexcept {
  if (&slot != &unnumbered_.slot) return Entered::nested;
  return shared_readers_.enter() == 0 ? Entered::shared_0 : Entered::shared_1;
}

void EpochDomain::leave_slowly(Entered entry) noexcept {
  if (entry != Entered::nested) shared_readers_.leave(entry == Entered::shared_0 ? 0 : 1);
}

void EpochDomain::fence_readers() noexcept {
  if (const FenceAll fence_all = fence_all_.load(std::memory_order_acquire)) {
    if (fence_all()) return;
    // The call can start to fail if the process enters a sandbox, or is restored from a checkpoint.
    readers_fence_.store(true, std::memory_order_seq_cst);
    static_cast<void>(fence_all());  // for readers that began without a fence
    fence_all_.store(nullptr, std::memory_order_release);
  }
  std::atomic_thread_fence(std::memory_order_seq_cst);
}

void EpochDomain::advance() noexcept {
  const std::uint64_t now = epoch_.load(std::memory_order_acquire);
  fence_readers();
  std::uint64_t first = std::min(now, shared_readers_.first_in_use(now));
  // A thread that has read since before that fence has raised ThreadNumber::end() and made its chunk by then.
  for_each_participant(*this, [&](const Participant& each) {
    const std::uint64_t epoch = each.slot.epoch.load(std::memory_order_acquire);
    if (epoch != idle) first = std::min(first, epoch);
  });
  std::uint64_t known = first_in_use();
  while (known < first && !first_in_use_.compare_exchange_weak(known, first, std::memory_order_acq_rel)) {
  }
}

void EpochDomain::reclaim_all() noexcept {
  bool is_waiting = false;
  for_each_participant(*this, [&](Participant& each) { is_waiting |= each.limbo.end_batch(*this); });
  if (!is_waiting) return;
  advance();
  for_each_participant(*this, [this](Participant& each) { each.limbo.free_finished(*this, Limbo::all); });
}

std::uint64_t EpochDomain::hits() const noexcept {
  std::uint64_t sum = 0;
  for_each_participant(
      *this, [&](const Participant& each) { sum += each.slot.hits.load(std::memory_order_relaxed); });
  return sum * golden_step_inverse;
}

}  // namespace geolru::crdt
