// crdt/memory/address_limit.hpp – the limit on the process's address space (RLIMIT_AS, `ulimit -v`).
// Thread-safe. The exceptions are std::bad_alloc, with a message that names the limit.
#pragma once

#include <cstddef>

namespace geolru::crdt {

[[nodiscard]] bool is_address_space_limited() noexcept;

/// Throws if the limit leaves too little to fill a cache of this capacity.
void require_address_space(std::size_t capacity_bytes);

/// Called when an allocation has failed. Throws a plain std::bad_alloc if there is no limit.
[[noreturn]] void throw_out_of_memory();

}  // namespace geolru::crdt
