#include "lib/load/loads.hpp"

namespace geolru {

std::optional<Refreshes::Attempt> Loads::try_verify(std::string_view key, double share,
                                                    const crdt::Block* found) {
  if (share == 0 || is_closed()) return std::nullopt;
  const std::optional<Verifications::Check> check = verifications_.try_begin(key, share, found);
  if (!check) return std::nullopt;
  return refreshes_.begin_verification(*check->entry, check->round, found != nullptr);
}

std::optional<Refreshes::Attempt> Loads::try_renew(std::string_view key, const crdt::Block* found,
                                                   const SetOptions& options) {
  if (found == nullptr || !found->has_key(key)) return std::nullopt;  // An unstored result has no key.
  if (auto attempt = try_refresh(*found, true)) return attempt;
  return try_verify(key, policy_.verify_share_of(options), found);
}

void Loads::note_ttl_cut(crdt::Ms ttl, crdt::Ms max_ttl) {
  counts_.count(&LoadCounters::ttls_cut);
  failure_log_.note_ttl_cut(ttl, max_ttl);
}

}  // namespace geolru
