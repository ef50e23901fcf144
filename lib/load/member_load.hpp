// lib/load/member_load.hpp – loads a key on a member or a local cache. If neighbours or followers may load
// the same key, the loader runs under the key's lease. Used by one thread at a time.
#pragma once

#include "lib/load/fetch_operation.hpp"
#include "lib/load/key_load.hpp"

namespace geolru {

class MemberLoad final : public KeyLoad {
 public:
  MemberLoad(gossip::CacheToMemberEnginePort& engine, Core& core, const Miss& miss, const SetOptions& options,
             Waker& waker, std::optional<Refreshes::Attempt> refresh)
      : KeyLoad{core, miss, options, waker, std::move(refresh)}, engine_{engine} {}
  [[nodiscard]] Poll ask(bool may_share) override;

 private:
  [[nodiscard]] Poll claim_refresh() override;
  void end_permission(const gossip::LoadResult& result) noexcept override;
  [[nodiscard]] gossip::LoadResult store_result(const EntryTerms& terms, bool ends_value) override;
  [[nodiscard]] bool is_judged_by_member() const override { return false; }
  void erase_key() override { core_.on_write(core_.store.erase(miss_.key, core_.port.wall())); }

  /// A load needs a lease even while this node owns every key, if other owners or followers may load it too.
  [[nodiscard]] bool uses_leases() const {
    return (core_.store.has_other_owners() || loads_.serves_followers_) && !core_.port.is_alone();
  }
  void claim_lease(bool fetches);
  [[nodiscard]] Poll await_lease(std::optional<gossip::Claimed>& answer);
  void on_claimed(const gossip::Claimed& claimed);
  [[nodiscard]] crdt::BlockRef write(std::string_view value, const EntryTerms& terms);

  gossip::CacheToMemberEnginePort& engine_;
  std::optional<gossip::ClaimId> claim_;  // Set while the call holds or awaits the lease.
  gossip::SteadyMs claimed_at_{};
  bool is_lease_taken_ = false;  // The owner has said that another node holds the lease.
  std::optional<decltype(Loads::claims_)::Wait> claim_wait_;
  std::optional<FetchOperation> fetching_;
};

}  // namespace geolru
