#include "gossip/follow/follower/member_search.hpp"

#include <algorithm>
#include <tuple>

#include "crdt/mix.hpp"
#include "gossip/core/address.hpp"

namespace geolru::gossip {
namespace {

constexpr Backoff search_retry{Ms{20}, Ms{1'000}};
/// A follower looks for a better member at about this interval.
constexpr Backoff return_retry{Ms{4'000}, Ms{4'000}};
/// Timeout for a contacted node's answer. It grows with each failed round of the search.
constexpr Backoff contact_wait{Ms{500}, Ms{8'000}};
constexpr std::size_t named_failures_max = 8;

}  // namespace

bool MemberSearch::lists_serving_neighbour(const Members& members, Origin sender) const {
  return std::ranges::any_of(members.members, [&](const Member& member) {
    return member.serves && member.region == options_.region && member.origin != sender;
  });
}

void MemberSearch::learn(const Members& members, Origin sender) {
  const auto is_candidate = [&](const Member& member) {
    return member.region == options_.region && !member.address.empty();
  };
  const auto is_neighbour = [&](const Member& member) {
    return member.origin != sender && is_candidate(member);
  };
  const bool may_be_cut_off = present_ && !lists_serving_neighbour(members, sender) &&
                              std::ranges::count_if(members.members, is_neighbour) >= 2;
  const auto own = std::ranges::find(members.members, sender, &Member::origin);
  doubts_member_ = may_be_cut_off || (present_ && own != members.members.end() && !own->serves);
  std::vector<std::tuple<bool, bool, std::uint64_t, std::string>> ranked;
  for (const Member& member : members.members) {
    if (!is_candidate(member) || !(member.serves || may_be_cut_off)) continue;
    const std::uint64_t draw = crdt::hash_content(member.address) ^ static_cast<std::uint64_t>(store_.self());
    ranked.emplace_back(member.serves, !options_.is_own_zone(member.zone), crdt::mix(draw), member.address);
  }
  std::ranges::sort(ranked);
  members_.clear();
  for (auto& [is_listed, is_in_other_zone, draw, address] : ranked) members_.push_back(std::move(address));
  has_known_member_ = has_known_member_ || !members_.empty();
}

/// Returns the addresses that this round has not tried yet, best first. If the follower has a member, returns
/// only the addresses that rank above that member.
std::vector<std::string> MemberSearch::targets() const {
  std::vector<std::string> all = members_;
  if (!options_.preferred_member.empty() && !(present_ && doubts_member_))
    all.insert(all.begin(), options_.preferred_member);
  if (!present_) all.insert(all.end(), options_.seeds.begin(), options_.seeds.end());
  const auto is_present = [&](const std::string& each) {
    return present_ && (each == present_->target || each == present_->hello->address);
  };
  all.erase(std::ranges::find_if(all, is_present), all.end());
  std::erase_if(all, [&](const std::string& each) { return tried_.contains(each); });
  return all;
}

void MemberSearch::on_tick(Now now) {
  if (contact_) {
    const bool is_suspect = !has_known_member_ && contact_->link != LinkId{};
    return fail(now, Words{"no answer in time",
                           is_suspect ? Words{" (a firewall, or the port for Redis clients?)"} : Words{}});
  }
  const std::vector<std::string> left = targets();
  if (left.empty()) {
    tried_.clear();
    if (started_at_ && !has_known_member_ && !was_refused_ &&
        now.steady - *started_at_ >= options_.connect_timeout) {
      started_at_.reset();
      outbox_.log(now, Severity::error, Topic::no_member, std::string_view{},
                  "no member has answered since this follower started. Start one with `python -m geolru` or "
                  "geolru-server, or run gunicorn with GEOLRU_FOLLOW=true and `-c python:geolru.gunicorn`");
    }
    if (!present_ && rounds_failed_ >= 5)
      outbox_.log(now, Severity::warning, Topic::seed_unreachable, std::string_view{},
                  "this follower has no member, and caches nothing: ", describe_failures());
    return timers_.set(Timer::search,
                       now.steady + (present_ ? return_retry.jittered(0, random_)
                                              : search_retry.jittered(rounds_failed_++, random_)));
  }
  contact_ = Contact{.target = *tried_.insert(left.front()).first};
  if (is_numeric(contact_->target)) return on_resolved(now, contact_->target, {contact_->target}, {});
  timers_.set(Timer::search, now.steady + options_.connect_timeout);
  outbox_.add(Resolve{contact_->target});
}

void MemberSearch::on_resolved(Now now, const std::string& name, const std::vector<Address>& addresses,
                               const std::string& problem) {
  if (!has(LinkId{}) || contact_->target != name) return;
  addresses_ = addresses;
  addresses.empty() ? fail(now, Words{problem}) : dial_next(now);
}

void MemberSearch::dial_next(Now now) {
  std::swap(addresses_[random_.below(addresses_.size())], addresses_.back());
  contact_ = Contact{links_.next_id(), contact_->target};
  timers_.set(Timer::search,
              now.steady + std::min(contact_wait.after(rounds_failed_), options_.connect_timeout));
  outbox_.add(Dial{contact_->link, addresses_.back()});
  addresses_.pop_back();
}

void MemberSearch::on_connected(Now now, LinkId link) {
  if (!has(link)) return;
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
  const auto* const members = std::get_if<Members>(&message);
  if (const auto* hello = std::get_if<Hello>(&message)) {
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
  }
  if (members == nullptr || !contact_->hello) return std::nullopt;
  const Hello& hello = *contact_->hello;
  const auto own = std::ranges::find(members->members, hello.origin, &Member::origin);
  if (!present_) learn(*members, hello.origin);
  const bool has_company = lists_serving_neighbour(*members, hello.origin);
  // A member that stands aside still takes a follower that has reached no other.
  const bool is_last_resort = !present_ && rounds_failed_ >= 2 && hello.serves && has_company;
  // Once the region has had a serving member, other nodes that cannot take this follower are no sign of a
  // wrong configuration. They are only tried because that member is down.
  if (hello.region != options_.region) {
    const Words remedy = has_known_member_ ? Words{}
                                           : Words{"; if it runs there, set region to ", Quoted{hello.region},
                                                   " on the follower"};
    fail(
        now,
        Words{"region differs: ", Quoted{hello.region}, " there, ", Quoted{options_.region}, " here", remedy},
        !has_known_member_);
  } else if (own == members->members.end() || !(own->serves || is_last_resort)) {
    fail(now,
         hello.serves ? Words{"it is joining or leaving, or stands aside"}
                      : Words{"it lacks the option serve_followers"},
         !hello.serves && !has_known_member_);
  } else if (present_ && !has_company) {
    hang_up();
  } else {
    const std::optional<Contact> earlier = std::exchange(present_, contact_);
    if (!earlier && own->serves && !targets().empty()) {
      // The follower has no member yet, and better addresses are untried. Tries those first, and marks this
      // node as untried so that the search can return to it. Two last resorts would never end the round.
      tried_.erase(std::exchange(present_, std::nullopt)->target);
    } else if (!earlier || earlier->hello->origin != hello.origin) {
      timers_.set(Timer::search, now.steady + return_retry.most);
      return std::exchange(contact_, std::nullopt);
    }
    hang_up();
  }
  return std::nullopt;
}

void MemberSearch::fail(Now now, const Words& reason, bool is_refusal) {
  was_refused_ = is_refusal || (was_refused_ && tried_.size() > 1);
  std::erase_if(failures_, [&](const auto& each) { return each.first == contact_->target; });
  if (failures_.size() == named_failures_max) failures_.pop_back();
  failures_.emplace(is_refusal ? failures_.begin() : failures_.end(), contact_->target, reason);
  if (addresses_.empty() || contact_->link == LinkId{}) return hang_up();
  outbox_.add(Disconnect{contact_->link});
  dial_next(now);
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
  tried_ = {lost.target, lost.hello->address};
  rounds_failed_ = 0;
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
              "); check that a member of its region runs with serve_followers and the same settings");
}

}  // namespace geolru::gossip
