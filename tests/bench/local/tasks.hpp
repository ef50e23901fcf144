// tests/bench/local/tasks.hpp – measures of geolru alone, each printing one line of JSON. Serialised.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace geolru::bench {

/// What a stub takes up on a node that evicts nearly everything: of the first, and what as many more add some seconds
/// later, when the first are old.
void measure_stubs(std::size_t entries, std::size_t seconds);

/// Entries of 100 bytes that a node of `capacity` bytes holds after new keys for twice as much. Then its resident bytes while
/// the sizes of values change: at the peak, and after pauses of 4 ms for each MiB.
void measure_resident(std::size_t capacity, std::size_t writers);

/// The slowest get and set while many entries expire at the same moment, and while nothing happens.
void measure_expiry(std::size_t entries);

/// The slowest sets of large values, for whose room small ones have to go, and the slowest calls beside them. Before that,
/// the slowest set while a cache fills.
void measure_burst(std::size_t entries);

/// The slowest set of 1 MiB into a cache that is full of small entries, with 1,000 small sets between two of them.
void measure_large(std::size_t entries);

/// What a set costs at a steady rate on a node with one peer, and what it costs the network threads of both.
void measure_paced(std::size_t per_second);

/// What `get` and `read` cost if two threads read the same value of 1 KiB.
void measure_hot_key(std::size_t calls);

/// Hits on recorded requests, beside those of an exact LRU of as many entries.
void measure_traces(const std::vector<std::string>& files);

}  // namespace geolru::bench
