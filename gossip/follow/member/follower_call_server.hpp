// gossip/follow/member/follower_call_server.hpp – executes the calls of followers as this node's own. Not thread-safe:
// the engine serialises all calls.
//
// A follower's call that must wait passes through the same components as a call of the local application. The
// call's id has Outbox::follower_bit set, so the Outbox routes the result back to this class.
// follower_call_server_loads.cpp implements the loads.
#pragma once

#include "crdt/store/store.hpp"
#include "gossip/cluster/clear_logger.hpp"
#include "gossip/decide/atomic_call_components.hpp"
#include "gossip/fetch/owner_read_notifier.hpp"
#include "gossip/follow/member/answers_to_followers_queue.hpp"
#include "gossip/follow/member/member_side_follower_links.hpp"
#include "gossip/follow/member/resent_follower_write_merger.hpp"

namespace geolru::gossip {

class FollowerCallServer : Component {
 public:
  using Follower = MemberSideFollowerLinks::Follower;

  FollowerCallServer(Context& context, crdt::CallerStore& store, Replica& replica,
                     MemberSideFollowerLinks& followers, LoadLeases& leases, Fetcher& fetcher,
                     AtomicCallComponents& atomic_calls, OwnerReadNotifier& read_reports,
                     ClearLogger& clear_log)
      : Component{context},
        caller_store_{store},
        repeated_{context, replica},
        followers_{followers},
        leases_{leases},
        fetcher_{fetcher},
        atomic_calls_{atomic_calls},
        read_reports_{read_reports},
        clear_log_{clear_log} {}

  void on_call(Now now, Follower& follower, const FollowerCall& call);
  void on_repetition(Now now, Follower& follower, const ReceivedRepetition& part);
  /// Sends each postponed answer whose link has room again, and whose turn has come if its value is large.
  void resume(Now now);
  /// Called after every input. Answers the calls that have ended.
  void settle(Now now);

 private:
  /// A follower's call that has not been answered yet.
  struct Running {
    Asker asker;
    crdt::KeyHash hash{};
    bool is_write = false;  // If set, this node answers the call before it says goodbye to the follower.
    bool is_listed = false, keeps_entry = false, is_confirmation = false;
    bool changes_value = false;
    std::size_t bytes = 0;
  };
  struct Claimant {
    std::uint64_t call = 0;
    // Identifies an entry (by identify_entry()) that the caller does not accept as the answer, or is 0.
    std::uint64_t seen = 0;
    Hlc floor = {};
    SteadyMs patient_until{}, alone_at{};
    // True if no write had invalidated the running load when this call began, so the call may use its result.
    bool may_share = true;
  };
  /// The load of one key. All followers that miss the key (the claimants) share one claim of the lease, one
  /// fetch from peers, and one grant, which is the permission for one follower to run its loader.
  struct Flight {
    std::string key;
    // The request that fetches the key from peers. Its id also identifies the lease claim.
    FetchRequest fetch;
    std::vector<Claimant> claimants = {};
    bool is_loading = false;  // A loader runs, on a follower of this node or elsewhere.
    std::uint64_t grant = 0;
    SteadyMs grant_until = SteadyMs::max();
  };
  struct Grant {
    LinkId link{};
    crdt::Load load;
  };
  using Flights = std::map<crdt::KeyHash, Flight>;

  [[nodiscard]] static std::uint64_t number_of(LinkId link, std::uint64_t id);
  void sample(Now now, const FollowerCall& call);
  [[nodiscard]] bool has_room(const Follower& follower, const Running& call) const;
  void begin(Follower& follower, std::uint64_t number, const Running& call);
  [[nodiscard]] Follower* asker_of(std::uint64_t number);
  [[nodiscard]] std::pair<Follower*, Running> end(std::uint64_t number);
  void write(Now now, Follower& follower, const FollowerCall& call);
  [[nodiscard]] crdt::Meta erase_for(Now now, const Follower& follower, crdt::KeyHash hash,
                                     std::string_view key = {});
  [[nodiscard]] bool await_confirmation(Now now, Follower& follower, CallId id, Stamp stamp,
                                        bool is_large = false);
  void read(Now now, const FollowerCall& call, std::uint64_t number);
  void answer(Now now, std::uint64_t number, Outcome outcome);
  void answer_with_value(Now now, std::uint64_t number, Outcome outcome = Outcome::kept,
                         const crdt::Outgoing& found = {});
  void take(Now now, const Decision& decision);
  void take(Now now, const FetchEnded& ended);
  void forget(Now now, LinkId link);

  void on_load(Now now, Follower& follower, const FollowerCall& call, std::uint64_t number);
  void on_loaded(Now now, Follower& follower, const FollowerCall& call);
  void claim(Now now, Flights::iterator flight);
  void take(Now now, const Claimed& claimed);
  void grant_first(Now now, Flights::iterator flight);
  void grant(Now now, std::string_view key, const Claimant& claimant);
  [[nodiscard]] bool serve_claimants(Now now, Flights::iterator flight, const crdt::Outgoing& found = {});
  void land(Now now, Flights::iterator flight, const LoadResult& result);
  void review_flights(Now now);

  crdt::CallerStore& caller_store_;
  ResentFollowerWriteMerger repeated_;
  MemberSideFollowerLinks& followers_;
  LoadLeases& leases_;
  Fetcher& fetcher_;
  AtomicCallComponents& atomic_calls_;
  OwnerReadNotifier& read_reports_;
  ClearLogger& clear_log_;
  std::map<std::uint64_t, Running> running_;
  std::size_t running_bytes_ = 0;
  AnswersToFollowersQueue postponed_{followers_};
  Flights flights_;
  std::map<std::uint64_t, Grant> grants_;
  std::uint64_t last_claim_ = 0;
};

}  // namespace geolru::gossip
