// gossip/transport/no_compression.cpp – implements compression.hpp in a build without libzstd.
#include <cstdlib>

#include "gossip/transport/compression.hpp"

namespace geolru::gossip::transport {

bool has_compression() { return false; }
std::unique_ptr<Compressor> make_compressor() { std::abort(); }
std::unique_ptr<Decompressor> make_decompressor() { std::abort(); }

}  // namespace geolru::gossip::transport
