// gossip/follow/follower/following.hpp – the engine of a follower, which forwards every call to one member.
// Not thread-safe: the engine serialises all calls.
//
// The follower lists each write until the member's neighbours have it. If the link ends first, the follower
// repeats the list to its next member, before any other call. Each write has a deadline, after which no member
// gives it a new stamp. An unanswered write returns only at that deadline, so it cannot overwrite the caller's
// later writes.
// following.cpp manages the link, following_calls.cpp the calls, and following_writes.cpp the repetition.
#pragma once

#include <deque>
#include <map>

#include "gossip/follow/follower/follower_copies.hpp"
#include "gossip/follow/follower/member_search.hpp"
#include "gossip/follow/follower/write_list.hpp"

namespace geolru::gossip {

class Following : Component {
 public:
  Following(Context& context, Now now, ClusterView& cluster)
      : Component{context},
        names_{context},
        search_{context, now, names_},
        copies_{context, now, cluster},
        listed_{context},
        patient_until_{now.steady + options_.connect_timeout} {}

  [[nodiscard]] const FollowerCopies& copies() const { return copies_; }

  /// FollowerEngine calls these methods. engine.hpp documents them.
  void resolved(const std::string& name, const std::vector<Address>& addresses, const std::string& problem);
  void connected(Now now, LinkId link) { search_.on_connected(now, link); }
  void receive(Now now, LinkId from, const Received& message);
  void disconnected(Now now, LinkId link, const std::string& reason);
  void refused_credentials(LinkId link) { refused_ = link; }
  void heard(Now now, LinkId from);
  void wake(Now now);
  void leave(Now now, Ms timeout);
  [[nodiscard]] bool gone() const { return state_ == State::gone; }
  [[nodiscard]] bool is_drained() const;
  [[nodiscard]] bool is_waiting(CallId id) const { return by_id_.contains(id); }
  [[nodiscard]] bool is_ready() const { return state_ == State::attached || state_ == State::parting; }
  [[nodiscard]] Health health(Now now) const;
  [[nodiscard]] Origin member() const { return has_member() ? member_->hello->origin : Origin::none; }
  [[nodiscard]] std::string_view host_region() const {
    return is_guest() ? member_->hello->region : std::string_view{};
  }
  /// Returns the number of FollowerUpdate messages received from members.
  [[nodiscard]] std::uint64_t updates() const { return updates_; }

  /// Each request ends with one event in the outbox: FetchEnded for fetch(), Confirmed for a call that waits
  /// for an earlier write, and a Decision for any other call.
  void call(Now now, const CallRequest& request, Errand errand, crdt::KeyHash hash = {});
  void fetch(Now now, const FetchRequest& request);

 private:
  /// In the state `repeating`, this node has yet to send some of its list. In `parting`, it has asked its
  /// member to end the link with a goodbye. New calls wait in every state but `attached`.
  enum class State : std::uint8_t { searching, attaching, repeating, attached, parting, gone };
  struct Call {
    CallId id{};
    OwnedOperation operation;
    CallTerms terms;
    Errand errand;
    crdt::KeyHash hash{};  ///< See FollowerCall::hash.
    SteadyMs began{}, sent_at{};
    Stamp deadline = {};  ///< The latest stamp that the member to which a write was sent may give it.
    Stamp write = {};
    /// A write is `lost` if its link ended before the answer. The member may still execute the write, so the
    /// call returns only at its deadline.
    enum class Phase : std::uint8_t { unsent, sent, confirming, lost } phase = Phase::unsent;
    bool has_shed_value = false;  ///< The call was a set, and became an erase because too much was pending.
    bool is_retried = false;      ///< The call is a fetch whose first link has ended.
    bool is_doubted = false;      ///< The answer has no value, but the member may still have to copy it.

    [[nodiscard]] bool is_checked() const { return is<errand::Read>(errand) && terms.timeout > Ms::zero(); }
    [[nodiscard]] bool is_plain_write() const { return is<errand::Set, errand::Erase>(errand); }
    [[nodiscard]] std::span<const crdt::KeyHash> written() const {
      const auto* const erase = std::get_if<errand::Erase>(&errand);
      return erase != nullptr ? std::span{erase->hashes} : std::span{&hash, 1};
    }
    [[nodiscard]] bool is_listed() const { return is_plain_write() || terms.is_update; }
  };
  using Table = std::map<std::uint64_t, Call>;
  /// The part of the list that the member has yet to answer.
  struct Part {
    SteadyMs sent_at{};
    Hlc deadline = {};  ///< Zero if none of the part's writes gets a new stamp.
  };

  /// A write is sent only if at least this much time remains until its deadline, because the member closes the
  /// link if a write arrives late.
  static constexpr Ms sending_margin{200};
  static constexpr std::size_t part_bytes_min = 1 << 10, part_bytes_first = 16 << 10,
                               part_bytes_max = 64 << 10;

  [[nodiscard]] bool has_member() const { return is_ready() || state_ == State::repeating; }
  [[nodiscard]] bool is_guest() const { return member_ && member_->hello->region != options_.region; }
  [[nodiscard]] bool loads_alone(const Call& call) const;
  [[nodiscard]] bool keeps_copy(const Call& call) const;
  void attach(Now now, Contact contact);
  void on_update(Now now, const FollowerUpdate& update);
  void tell(Now now, Errand errand, Hlc time = {});
  void report_hits(Now now);
  void lose_member(Now now, const std::string& reason, bool is_goodbye);
  void part_if_due(Now now);
  [[nodiscard]] SteadyMs overdue_at() const;

  Table::iterator add(Call call);
  void send(Now now, Call& call);
  void interrupt_calls(Now now, bool is_goodbye);
  void review_calls(Now now);
  void on_answer(Now now, Table::iterator entry, const FollowerUpdate& answer);
  void finish_confirming(std::size_t index);
  void give_up(Now now, Table::iterator entry);
  void finish(Table::iterator entry, Decision decision, const crdt::Meta& meta = {});

  void list_answered(Now now, const Call& call, const FollowerUpdate& answer);
  void list_unanswered(Now now, const Call& call);
  void check_listed_times(Now now, Ms listed_offset);
  void repeat_next_part(Now now);
  void send_part(Now now, Repetition part);
  [[nodiscard]] bool answers_part(const FollowerUpdate& update) const;
  void on_part_answered(Now now, const FollowerUpdate& answer);
  void interrupt_repetition(Now now, bool is_goodbye);

  Names names_;
  MemberSearch search_;
  FollowerCopies copies_;
  WriteList listed_;
  std::optional<Part> part_;
  std::size_t part_bytes_ = part_bytes_first;
  State state_ = State::searching;
  std::optional<Contact> member_, next_member_;
  SteadyMs attaching_since_{}, heard_at_{}, told_at_{};
  SteadyMs patient_until_;  // The time at which calls stop waiting for a link to a member.
  std::optional<SteadyMs> suspected_at_, leave_by_;
  LinkId refused_{};
  std::uint64_t updates_ = 0;

  Table calls_;  // The pending calls, keyed by a sequence number that gives their sending order.
  std::map<CallId, Table::iterator> by_id_;  // Invariant: has the same calls as `calls_`.
  // Lists the calls in Phase::confirming, in the order of their writes.
  std::deque<Table::iterator> confirming_;
  std::uint64_t last_call_ = 0;
  std::size_t call_bytes_ = 0;
};

}  // namespace geolru::gossip
