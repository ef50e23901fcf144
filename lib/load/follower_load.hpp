// lib/load/follower_load.hpp – loads a key on a follower. Its member holds the key's lease, gives the
// follower a grant to run the loader, and stores the result. The follower's own crdt::Load only tells whether
// a write has overtaken the load. Used by one thread at a time.
#pragma once

#include "lib/atomic/operations.hpp"
#include "lib/load/key_load.hpp"

namespace geolru {

class FollowerLoad final : public KeyLoad {
 public:
  FollowerLoad(gossip::CacheToFollowerEnginePort& engine, Core& core, const Miss& miss,
               const SetOptions& options, Waker& waker, std::optional<Refreshes::Attempt> refresh)
      : KeyLoad{core, miss, options, waker, std::move(refresh)}, engine_{engine} {}
  [[nodiscard]] Poll ask(bool may_share) override;

 private:
  [[nodiscard]] Poll claim_refresh() override { return finished; }
  void end_permission(const gossip::LoadResult& result) noexcept override;
  [[nodiscard]] gossip::LoadResult store_result(const EntryTerms& terms, bool ends_value) override;
  [[nodiscard]] bool is_judged_by_member() const override { return grant_.has_value(); }
  void erase_key() override {
    engine_.delegate({.id = core_.next_id()},
                     gossip::forwarded::Erase::of(miss_.key, core_.store.hash(miss_.key)));
  }
  void request_grant(gossip::forwarded::Load::Mode mode);

  gossip::CacheToFollowerEnginePort& engine_;
  std::optional<DecisionRequest> asking_;
  std::optional<gossip::CallId> grant_;  // The id of the request, while the call awaits or holds the grant.
  crdt::Operation to_store_;
  std::optional<crdt::WallMs> source_;
  bool is_source_reported_ = false;
};

}  // namespace geolru
