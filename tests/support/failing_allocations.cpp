// tests/support/failing_allocations.cpp – see failing_allocations.hpp. Each form is replaced, as sanitizers bring each of their own.
#include "tests/support/failing_allocations.hpp"

#include <malloc.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <cstring>

namespace {

using namespace geolru::test;
using Align = std::align_val_t;
using NoThrow = const std::nothrow_t&;

bool is_granted() {
  if (allocations_left == 0 || all_allocations_fail) {
    ++allocations_failed;
    errno = ENOMEM;
    return false;
  }
  if (allocations_left > 0) --allocations_left;
  return true;
}

void* allocate(std::size_t bytes, Align align = Align{alignof(std::max_align_t)}) {
  return is_granted() ? memalign(static_cast<std::size_t>(align), bytes) : nullptr;
}

void* or_throw(void* memory) { return memory != nullptr ? memory : throw std::bad_alloc{}; }

void release(void* memory) {
  if (frees_visibly && memory != nullptr) explicit_bzero(memory, malloc_usable_size(memory));
  std::free(memory);
}

}  // namespace

extern "C" void* mmap(void* at, std::size_t bytes, int access, int flags, int file, off_t offset) noexcept {
  if (!is_granted()) return MAP_FAILED;
  return reinterpret_cast<void*>(syscall(SYS_mmap, at, bytes, access, flags, file, offset));
}
extern "C" int mprotect(void* at, std::size_t bytes, int access) noexcept {
  return is_granted() ? static_cast<int>(syscall(SYS_mprotect, at, bytes, access)) : -1;
}

void* operator new(std::size_t bytes) { return or_throw(allocate(bytes)); }
void* operator new(std::size_t bytes, Align align) { return or_throw(allocate(bytes, align)); }
void* operator new(std::size_t bytes, NoThrow) noexcept { return allocate(bytes); }
void* operator new(std::size_t bytes, Align align, NoThrow) noexcept { return allocate(bytes, align); }
void operator delete(void* memory) noexcept { release(memory); }
void operator delete(void* memory, std::size_t) noexcept { release(memory); }
void operator delete(void* memory, Align) noexcept { release(memory); }
void operator delete(void* memory, std::size_t, Align) noexcept { release(memory); }
void* operator new[](std::size_t bytes) { return or_throw(allocate(bytes)); }
void* operator new[](std::size_t bytes, Align align) { return or_throw(allocate(bytes, align)); }
void* operator new[](std::size_t bytes, NoThrow) noexcept { return allocate(bytes); }
void* operator new[](std::size_t bytes, Align align, NoThrow) noexcept { return allocate(bytes, align); }
void operator delete[](void* memory) noexcept { release(memory); }
void operator delete[](void* memory, std::size_t) noexcept { release(memory); }
void operator delete[](void* memory, Align) noexcept { release(memory); }
void operator delete[](void* memory, std::size_t, Align) noexcept { release(memory); }
