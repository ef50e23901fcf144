// gossip/fetch/fetcher_ahead.cpp – the part of Fetcher that asks the neighbours for a value while a request
// to the key's owner or decider is under way. The two requests overlap, which saves one round trip.

#include "gossip/fetch/fetcher.hpp"

namespace geolru::gossip {

void Fetcher::ask_ahead(Now now, crdt::KeyHash hash) {
  const std::optional<crdt::Version> version = store_.wanted(hash, now.wall);
  const bool has_room = fetching_.size() < limits::fetches_max / 2 && denials_.size() < limits::fetches_max;
  if (!version || !has_room || options_.fetch_timeout == Ms::zero() || store_.hides_replicas() ||
      fetching_.contains(hash) || !sources_.are_asked_together(hash, *version) ||
      locate(now, hash) == Whereabouts::absent)
    return;
  const SteadyMs until = now.steady + options_.fetch_timeout;
  try {
    denials_.insert_or_assign(hash, Denials{*version, until});
    if (Fetching* const fetching = find_or_add(now, hash, true))
      extend(now, hash, *fetching, within_region, until);
    sources_.send_requests(now);
  } catch (const std::bad_alloc&) {
    // Abandons this fetch, which is only an optimisation. The caller has already requested the lease to load
    // the key. If the exception escaped, nobody would end that request.
    fetching_.erase(hash);
    denials_.erase(hash);
  }
}

void Fetcher::on_claim(Now now, const ReceivedClaim& claim) {
  const bool has_value = claim.kind == Claim::Kind::value;
  if (claim.kind != Claim::Kind::granted) end_ahead(claim.hash);
  if ((!has_value && claim.kind != Claim::Kind::granted) || !leases_.awaits_owner(claim.hash)) return;
  if (const auto version = store_.wanted(claim.hash, now.wall))
    sources_.on_first_answer(claim.hash, *version, has_value);
}

void Fetcher::adopt_denials(Now now, crdt::KeyHash hash, Fetching& fetching) {
  const auto denials = denials_.extract(hash);
  if (denials.empty() || !fetching.attempts.empty()) return;
  if (denials.mapped().version == fetching.version && now.steady < denials.mapped().until)
    fetching.attempts = std::move(denials.mapped().attempts);
}

}  // namespace geolru::gossip
