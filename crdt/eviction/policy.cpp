// crdt/eviction/policy.cpp – the policies by name.
#include "crdt/eviction/policy.hpp"

namespace geolru::crdt {

std::unique_ptr<EvictionPolicy> EvictionPolicy::make(Eviction eviction, const Index& index) {
  switch (eviction) {
    case Eviction::lru:
      return make_lru();
    case Eviction::sieve:
      return make_sieve();
    case Eviction::s3fifo:
      return make_s3fifo(index);
  }
  return nullptr;
}

}  // namespace geolru::crdt
