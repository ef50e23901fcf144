// gossip/member_engine.hpp – the engine of a member, or of a local cache. Its components are listed in the
// order of their construction, and each knows only those before it. Not thread-safe.
#pragma once

#include "gossip/cluster/distance_watch.hpp"
#include "gossip/decide/deciding.hpp"
#include "gossip/engine_state.hpp"
#include "gossip/fetch/key_lister.hpp"
#include "gossip/follow/member/serving.hpp"
#include "gossip/replication/repair/reserve_watch.hpp"
#include "gossip/replication/repair/row_sweep.hpp"
#include "gossip/session/flush_guard.hpp"
#include "gossip/session/incarnation.hpp"

namespace geolru::gossip {

class MemberEngine final : public Engine, Component {
 public:
  MemberEngine(EngineOptions options, crdt::Store& store, Now now);

  void resolved(Now now, const std::string& name, const std::vector<Address>& addresses,
                const std::string& problem) override {
    sessions_.on_resolved(now, name, addresses, problem);
  }
  void connected(Now now, LinkId link) override {
    if (Link* found = links_.find(link)) sessions_.on_connected(now, *found);
  }
  void bound_to(LinkId link, const Address& local) override {
    if (Link* found = links_.find(link)) found->session.set_local(local);
  }
  void sends_by(LinkId link, const std::string& congestion) override {
    if (Link* found = links_.find(link)) found->session.set_congestion(congestion);
  }
  void lacks_descriptors(bool lacks) override { followers_.set_lacks_descriptors(lacks); }
  LinkId accepted(Now now, const Address& remote) override { return sessions_.on_accepted(now, remote); }
  void disconnected(Now now, LinkId link, const std::string& reason) override;
  void refused_credentials(LinkId link) override {
    if (Link* found = links_.find(link)) found->session.on_credentials_refused();
  }
  void heard(Now now, LinkId from) override;
  void receive(Now now, LinkId from, std::span<const std::byte> payload) override;
  void garbled(Now now, LinkId from, const std::string& reason) override;
  void sent(Now now, LinkId link, std::size_t bytes) override;
  void wake(Now now) override;
  void clock_stepped(Now now, const ClockStep& step) override { incarnation_.on_clock_step(now, step); }
  bool may_flush(Now now) override { return flush_guard_.may_flush(now); }
  std::uint64_t changes_found() const override { return replication_.sender.changes_found(); }
  SteadyMs deadline() const override;

  void fetch(Now now, std::span<const FetchRequest> requests) override { fetcher_.fetch(now, requests); }
  bool is_chasing(Now now, crdt::KeyHash hash) const override { return fetcher_.is_chasing(now, hash); }
  bool knows_absent(Now now, crdt::KeyHash hash) override {
    return fetcher_.locate(now, hash) == Whereabouts::absent;
  }
  void claim(Now now, crdt::KeyHash hash, ClaimId id, bool reports_taken) override;
  void end_claim(Now now, crdt::KeyHash hash, ClaimId id, const LoadResult& result) override;
  std::optional<Decision> decide(Now now, const CallRequest& request) override {
    return deciding_.decide(now, request);
  }
  std::optional<bool> wait(Now now, CallId id, const Wait& wait) override {
    return deciding_.wait(now, id, wait);
  }
  bool is_waiting(CallId id) const override { return deciding_.waiters().contains(id); }
  ListingId begin_listing(Now now, std::span<const PeerPosition> peers, std::size_t count,
                          std::string_view prefix) override {
    return key_lister_.begin(now, peers, count, prefix);
  }
  std::optional<PeerPages> poll_listing(Now now, ListingId id) override { return key_lister_.poll(now, id); }
  void cancel_listing(ListingId id) override { key_lister_.cancel(id); }
  void drain(Now now) override { replication_.handover_sender.drain(now); }
  bool is_drained() const override { return replication_.handover_sender.is_drained(); }
  void leave(Now now, Ms timeout) override;
  bool gone() const override { return cluster_.lifecycle.is_closing() && links_.empty(); }
  SavedState save(Now now) override;
  void cut(Now now, const std::set<std::string>& regions) override;

  std::vector<MemberView> members(Now now) const override;
  Health health(Now now) const override;
  bool is_ready(Now now) const override { return cluster_.lifecycle.is_ready(now); }
  bool is_joining(Now now) const override { return cluster_.lifecycle.is_joining(now); }
  bool is_behind(Now now) const override { return cluster_.stalls.is_behind(now); }
  Hlc withheld_up_to() const override { return replication_.restoration.withheld_up_to(); }
  Acknowledged acknowledged(const Stamp& write) const override {
    return deciding_.waiters().acknowledged(write);
  }
  std::uint64_t acknowledgements() const override;
  std::vector<Origin> owners() const override;
  bool decides(crdt::KeyHash hash) const override { return deciding_.decides(hash); }
  Ms clock_offset() const override { return cluster_.clock_watch.peers().middle(); }
  std::size_t followers() const override { return followers_.attached(); }
  Ms cut_tolerance() const override { return reserve_watch_.cut_tolerance(); }
  PeerMedian peers_clock(Now now) const override { return cluster_.clock_watch.peers(now); }
  std::size_t clocks_apart() const override { return cluster_.clock_watch.clocks_apart(); }
  bool clock_is_wrong() const override { return cluster_.clock_watch.is_wrong(); }
  std::vector<LinkView> links() const override;
  std::optional<Refusal> refusal(crdt::KeyHash hash) const override {
    return replication_.receiver.refusal_of(hash);
  }
  std::string_view check() const override;
  bool established(LinkId link) const override;
  bool is_compressed(LinkId link) const override;

 private:
  struct Dispatch;

  [[nodiscard]] Verdict dispatch(Now now, Link& link, std::span<const std::byte> payload);
  void receive_from_follower(Now now, LinkId from, std::span<const std::byte> payload);
  void settle(Now now);
  void on_round(Now now);
  void report_reads(Now now, std::size_t slots);
  void on_gossip_round(Now now);

  ClusterState cluster_;
  ClearLog& clear_log_ = state_->clear_log;
  Replication replication_;
  Leases leases_{*state_, replication_.replica, cluster_, replication_.transfers, replication_.sender};
  Fetcher fetcher_ =
      Fetcher(*state_, replication_.replica, cluster_, leases_, replication_.transfers, replication_.sender,
              std::bind_front(&FetchServer::on_region_searched, &fetch_server_));
  FetchServer fetch_server_{*state_, replication_.replica, cluster_.ownership, replication_.transfers,
                            fetcher_};
  Sessions sessions_;
  Incarnation incarnation_;
  FlushGuard flush_guard_{*state_, cluster_, sessions_};
  Deciding deciding_{*state_, cluster_, replication_, fetcher_, sessions_};
  ReserveWatch reserve_watch_{*state_};
  DistanceWatch distance_watch_{*state_};
  RowSweep row_sweep_{*state_, cluster_, replication_.replica, replication_.invitations};
  KeyLister key_lister_{*state_};
  ReadReports read_reports_{*state_, cluster_.ownership, fetcher_};
  FollowerLinks followers_{*state_, cluster_, replication_, sessions_};
  Serving serving_;
  SteadyMs leave_by_{};
  bool has_logged_dropped_save_ = false;
};

}  // namespace geolru::gossip
