#include "gossip/follow/follower/member_search.hpp"

#include <algorithm>
#include <bit>
#include <tuple>

#include "crdt/base/mix.hpp"
#include "gossip/core/address.hpp"

namespace geolru::gossip {
namespace {

constexpr Backoff search_retry{Ms{20}, Ms{1'000}};
/// A follower looks for a better member at about these intervals.
constexpr Backoff return_retry{Ms{4'000}, Ms{4'000}}, guest_retry{Ms{1'000}, Ms{1'000}};
/// Timeout for a contacted node's answer. It grows with each failed round of the search.
constexpr Backoff contact_wait{Ms{500}, Ms{8'000}};
constexpr Ms contact_wait_abroad{2'000};
constexpr std::size_t named_failures_max = 8;

bool lists_serving_neighbour(const Members& members, const Hello& sender) {
  return std::ranges::any_of(members.members, [&](const Member& member) {
    return member.serves && member.region == sender.region && member.origin != sender.origin;
  });
}

}  // namespace

void MemberSearch::learn(Now now, const Members& members, const Hello& sender) {
  fallback_.learn(now, members, sender, present_.has_value());
  const auto is_neighbour = [&](const Member& member) {
    return member.origin != sender.origin && member.region == sender.region && !member.address.empty();
  };
  const bool may_be_cut_off = present_ && !lists_serving_neighbour(members, sender) &&
                              std::ranges::count_if(members.members, is_neighbour) >= 2;
  const auto own = std::ranges::find(members.members, sender.origin, &Member::origin);
  doubts_member_ = may_be_cut_off || (present_ && own != members.members.end() && !own->serves);
  // Another region may merely be cut off from the members at home.
  const bool tries_all = may_be_cut_off || (fallback_.is_enabled() && sender.region != options_.region);
  std::vector<std::tuple<bool, bool, std::uint64_t, std::string>> ranked;
  for (const Member& member : members.members) {
    if (member.region != options_.region || member.address.empty() || !(member.serves || tries_all)) continue;
    const std::uint64_t draw = crdt::hash_content(member.address) ^ static_cast<std::uint64_t>(store_.self());
    ranked.emplace_back(member.serves == may_be_cut_off, !options_.is_own_zone(member.zone), crdt::mix(draw),
                        member.address);
  }
  std::ranges::sort(ranked);
  members_.clear();
  for (auto& [is_listed, is_in_other_zone, draw, address] : ranked) members_.push_back(std::move(address));
  has_known_member_ = has_known_member_ || !members_.empty();
}

/// Returns the addresses that this round has not tried yet, best first. If the follower has a member at home,
/// returns only the addresses that rank above that member.
std::vector<std::string> MemberSearch::targets() const {
  std::vector<std::string> all = members_;
  const bool is_home = present_ && !is_guest();
  if (!options_.preferred_member.empty() && !(is_home && doubts_member_))
    all.insert(all.begin(), options_.preferred_member);
  if (!is_home) all.insert(all.end(), options_.seeds.begin(), options_.seeds.end());
  const auto is_present = [&](const std::string& each) {
    return is_home && (each == present_->target || each == present_->hello->address);
  };
  all.erase(std::ranges::find_if(all, is_present), all.end());
  std::erase_if(all,
                [&](const std::string& each) { return tried_.contains(each) || fallback_.is_foreign(each); });
  return all;
}

void MemberSearch::on_tick(Now now) {
  if (contact_) {
    const bool is_suspect = !has_known_member_ && contact_->link != LinkId{};
    return fail(now, Words{"no answer in time",
                           is_suspect ? Words{" (a firewall, or the port for Redis clients?)"} : Words{}});
  }
  const std::size_t ranks =
      present_ ? fallback_.rank_of(present_->hello->region) + (doubts_member_ ? 1 : 0) : SIZE_MAX;
  if (const std::vector<std::string> left = targets(); !left.empty()) {
    contact_ = Contact{.target = *tried_.insert(left.front()).first};
  } else if (fallback_.is_enabled() && !present_ && !skipped_.empty()) {
    // The lost member may still be running, so it is tried again before any other region.
    contact_ = Contact{.target = std::exchange(skipped_, {})};
  } else if (const std::optional<std::string> abroad = fallback_.next_target(ranks)) {
    contact_ = Contact{.target = *abroad, .is_abroad = true};
  } else {
    return end_round(now);
  }
  if (is_numeric(contact_->target)) return on_resolved(now, contact_->target, {contact_->target}, {});
  timers_.set(Timer::search, now.steady + options_.connect_timeout);
  outbox_.add(Resolve{contact_->target});
}

void MemberSearch::end_round(Now now) {
  if (!fallback_.end_round()) ++rounds_as_guest_;
  silent_rounds_ -= silent_rounds_ != 0 ? 1 : 0;
  tried_.clear();
  if (started_at_ && !present_ && !has_known_member_ && !was_refused_ &&
      now.steady - *started_at_ >= options_.connect_timeout) {
    started_at_.reset();
    outbox_.log(now, Severity::error, Topic::no_member, std::string_view{},
                "no member has answered since this follower started. Start one with `python -m geolru` or "
                "geolru-server, or run gunicorn with GEOLRU_FOLLOW=true and `-c python:geolru.gunicorn`");
  }
  if (!present_ && rounds_failed_ >= 5)
    outbox_.log(now, Severity::warning, Topic::seed_unreachable, std::string_view{},
                "this follower has no member, and caches nothing: ", describe_failures());
  const Backoff& retry = !present_ ? search_retry : is_guest() && expects_home() ? guest_retry : return_retry;
  timers_.set(Timer::search, now.steady + retry.jittered(present_ ? 0 : rounds_failed_++, random_));
}

void MemberSearch::on_resolved(Now now, const std::string& name, const std::vector<Address>& addresses,
                               const std::string& problem) {
  if (!has(LinkId{}) || contact_->target != name) return;
  addresses_ = addresses;
  addresses.empty() ? fail(now, Words{problem}) : dial_next(now);
}

void MemberSearch::dial_next(Now now) {
  if (!contact_->is_abroad)
    std::erase_if(addresses_, [&](const Address& each) { return fallback_.is_foreign(each); });
  if (contact_->link != LinkId{}) outbox_.add(Disconnect{std::exchange(contact_->link, {})});
  if (addresses_.empty()) return hang_up();
  std::swap(addresses_[random_.below(addresses_.size())], addresses_.back());
  contact_ = Contact{links_.next_id(), contact_->target, contact_->is_abroad, addresses_.back()};
  // Most rounds of a guest are quick, while every second, fourth and eighth waits longer for a slow home.
  const Ms wait = contact_wait.after(is_guest() ? std::countr_zero(rounds_as_guest_) : rounds_failed_);
  timers_.set(Timer::search,
              now.steady + std::min(contact_->is_abroad ? std::max(wait, contact_wait_abroad) : wait,
                                    options_.connect_timeout));
  outbox_.add(Dial{contact_->link, contact_->address});
  addresses_.pop_back();
}

void MemberSearch::on_connected(Now now, LinkId link) {
  if (!has(link)) return;
  contact_->measured_at = now.steady;
  outbox_.send(link, Hello{.cluster = options_.cluster,
                           .max_ttl = store_.options().max_ttl,
                           .max_drift = store_.options().max_drift,
                           .origin = store_.self(),
                           .region = options_.region,
                           .name = options_.name,
                           .wall = now.wall,
                           .version_lowest = protocol_version_of_followers,
                           .follows = true,
                           .other_max_ttl = store_.options().other_max_ttl});
}

std::optional<MemberSearch::Contact> MemberSearch::on_message(Now now, const Received& message) {
  if (contact_->is_on_trial) {
    if (const auto* first = std::get_if<FollowerUpdate>(&message)) on_trial(now, *first);
  } else if (const auto* hello = std::get_if<Hello>(&message)) {
    contact_->round_trip = now.steady - contact_->measured_at;
    contact_->hello = *hello;
    if (const auto found = hello->version < protocol_version_of_followers
                               ? Mismatch{Words{"it is older than version 0.4"}}
                               : mismatch(*hello, options_, store_.options())) {
      if (found->severity == Severity::error)
        outbox_.log(now, Severity::error, Topic::node_refused, contact_->target, "refuse ", contact_->target,
                    ": ", found->reason, found->remedy);
      fail(now, Words{found->reason, found->remedy}, true);
    }
  } else if (const auto* goodbye = std::get_if<Goodbye>(&message)) {
    fail(now, Words{Quoted{goodbye->reason}}, true);
  } else if (const auto* members = std::get_if<Members>(&message); members != nullptr && contact_->hello) {
    return on_members(now, *members);
  }
  return std::nullopt;
}

std::optional<MemberSearch::Contact> MemberSearch::on_members(Now now, const Members& members) {
  const Hello& hello = *contact_->hello;
  const auto own = std::ranges::find(members.members, hello.origin, &Member::origin);
  const bool serves = own != members.members.end() && own->serves, is_home = hello.region == options_.region;
  fallback_.on_answer(contact_->address, hello, serves);
  if (!present_) learn(now, members, hello);
  const bool has_company = lists_serving_neighbour(members, hello);
  // A member that stands aside still takes a follower that has reached no other.
  const bool is_last_resort = !present_ && is_home && rounds_failed_ >= 2 && hello.serves && has_company;
  const bool returns =
      present_ && fallback_.rank_of(hello.region) < fallback_.rank_of(present_->hello->region);
  // Once the region has had a serving member, other nodes that cannot take this follower are no sign of a
  // wrong configuration. They are only tried because that member is down.
  if (!fallback_.is_listed(hello.region)) {
    const Words remedy = has_known_member_ ? Words{}
                                           : Words{"; if it runs there, set region to ", Quoted{hello.region},
                                                   " on the follower"};
    fail(
        now,
        Words{"region differs: ", Quoted{hello.region}, " there, ", Quoted{options_.region}, " here", remedy},
        !has_known_member_);
  } else if (!serves && !is_last_resort) {
    fail(now,
         hello.serves ? Words{"it is joining or leaving, or stands aside"}
                      : Words{"it lacks the option serve_followers"},
         !hello.serves && !has_known_member_);
  } else if (!is_home && !(contact_->is_abroad && targets().empty())) {
    dial_next(now);
  } else if (!is_home && !present_ && !fallback_.agrees(members, hello)) {
    fail(now, Words{"it is a fallback, and reports that a preferred region is still up"});
  } else if (returns && contact_->has_passed != hello.origin) {
    contact_->is_on_trial = true;
    outbox_.send(contact_->link, FollowerCall{.errand = errand::Attach{}});
  } else if (present_ && !returns && !(has_company && hello.region == present_->hello->region)) {
    hang_up();
  } else {
    return accept(now, serves);
  }
  return std::nullopt;
}

std::optional<MemberSearch::Contact> MemberSearch::accept(Now now, bool may_defer) {
  const std::optional<Contact> earlier = std::exchange(present_, contact_);
  if (!earlier && may_defer && !targets().empty()) {
    // The follower has no member yet, and better addresses are untried. Tries those first, and marks this
    // node as untried so that the search can return to it. Two last resorts would never end the round.
    tried_.erase(std::exchange(present_, std::nullopt)->target);
  } else if (!earlier || earlier->hello->origin != present_->hello->origin) {
    timers_.set(Timer::search, now.steady + (is_guest() ? guest_retry : return_retry).most);
    return std::exchange(contact_, std::nullopt);
  }
  hang_up();
  return std::nullopt;
}

/// The move takes a new link, because the guest must first part from its host to know the floor of its clock.
void MemberSearch::on_trial(Now now, const FollowerUpdate& first) {
  const Origin member = contact_->hello->origin;
  const bool has_passed = fallback_.has_caught_up(now, *contact_->hello, first);
  if (has_passed && contact_->has_passed == Origin::none) addresses_ = {contact_->address};
  dial_next(now);
  if (has_passed && contact_) contact_->has_passed = member;
}

void MemberSearch::fail(Now now, const Words& reason, bool is_refusal) {
  was_refused_ = is_refusal || (was_refused_ && tried_.size() > 1);
  std::erase_if(failures_, [&](const auto& each) { return each.first == contact_->target; });
  if (failures_.size() == named_failures_max) failures_.pop_back();
  failures_.emplace(is_refusal ? failures_.begin() : failures_.end(), contact_->target, reason);
  if (!contact_->hello && !contact_->is_abroad) silent_rounds_ = 2;
  contact_->link == LinkId{} ? hang_up() : dial_next(now);
}

void MemberSearch::hang_up() {
  if (contact_ && contact_->link != LinkId{}) outbox_.add(Disconnect{contact_->link});
  contact_.reset();
  timers_.now(Timer::search);
}

void MemberSearch::on_member_lost(const Contact& lost, bool was_attached) {
  hang_up();
  present_.reset();
  if (!was_attached) return;
  started_at_.reset();
  tried_ = {lost.target, lost.hello->address};
  skipped_ = lost.target;
  rounds_failed_ = 0;
  fallback_.end_round();
  failures_ = {{lost.target, Words{"the link was lost"}}};
  was_refused_ = false;
}

Words MemberSearch::describe_failures() const {
  std::optional<Words> all;
  for (const auto& [target, reason] : failures_)
    all = all ? Words{*all, "; ", target, ": ", reason} : Words{target, ": ", reason};
  return all.value_or(Words{"none has answered yet"});
}

void MemberSearch::add_to(Health& health) const {
  if (was_refused_) add_problem(health.problems, "refused", describe_failures());
  add_problem(health.problems, "no_member", "this follower has no member, and caches nothing (",
              describe_failures(),
              "); check that a member of its region runs with serve_followers and the same settings",
              fallback_.is_enabled() ? Words{", or that it can reach its fallback_regions"} : Words{});
}

}  // namespace geolru::gossip
