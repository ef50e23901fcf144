// gossip/session/connector.cpp – see connector.hpp.
#include "gossip/session/connector.hpp"

#include <algorithm>
#include <map>
#include <string_view>

#include "gossip/core/address.hpp"
#include "gossip/core/timing.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

namespace {

/// Of the host that has most of the accepted links the newest, unless `host` has as many: none may lock others out.
const Link* surplus_link(const Links& links, std::string_view host) {
  struct Host {
    std::size_t count = 0;
    const Link* newest = nullptr;
  };
  std::map<std::string_view, Host> hosts;
  for (const Link& link : links) {
    if (link.session.is_dialled()) continue;
    Host& of = hosts[host_of(link.session.remote())];
    ++of.count;
    of.newest = &link;
  }
  const std::size_t own = hosts[host].count;
  const auto most = std::ranges::max_element(
      hosts, [](const auto& one, const auto& other) { return one.second.count < other.second.count; });
  return most->second.count > own + 1 ? most->second.newest : nullptr;
}

/// So that all addresses which are put off are looked at again together.
SteadyMs next_multiple(SteadyMs now, Ms of) { return SteadyMs{now.time_since_epoch() / of * of + of}; }

}  // namespace

void Connector::resolve_names(Now now) {
  for (std::string& name : dialer_.take_resolutions(now.steady)) outbox_.add(Resolve{std::move(name)});
}

void Connector::dial(Now now) {
  resolve_names(now);
  const std::vector<Dialer::Due> all = dialer_.due(now.steady);
  if (all.empty()) return;
  strangers_left_ = strangers_to_dial(now);
  std::size_t dialling = 0, doubtful = 0;
  for (const Link& link : links_) {
    if (!link.session.is_dialled() || link.is_established()) continue;
    ++dialling;
    doubtful += link.session.dialled().presumed_dead ? 1 : 0;
  }
  dials_left_ = limits::dials_max - std::min(limits::dials_max, dialling);
  presumed_dead_left_ = limits::dials_presumed_dead_max - std::min(limits::dials_presumed_dead_max, doubtful);
  for (const Dialer::Due& due : all) {
    if (const auto until = defer(now, due)) {
      dialer_.postpone(*until, due.target);
    } else if (const auto place = dialer_.place_of(now.steady, due.target)) {
      if (may_be_shared(due)) defer_shared(now);
      open_link(now, due, *place);
    }
  }
  resolve_names(now);  // of members, now that they were to be dialled
}

/// Until when there is no use in a link with a target that is due; nothing: it is dialled now.
std::optional<SteadyMs> Connector::defer(Now now, const Dialer::Due& due) {
  const Member* member = membership_.find(due.origin);
  const bool is_linked = due.origin != Origin::none && links_.with(due.origin) != nullptr;
  const bool is_cut = member != nullptr && topology_.is_cut(member->region);
  if (is_cut || links_.size() >= limits::links_max) return next_multiple(now.steady, timing::dial_again);
  // A seed that is gone is dialled all the same: the way back from a partition that outlived the membership. Of one
  // that has just come its digest will be heard of.
  const bool is_new =
      member != nullptr && store_.clock().now(now.wall) - member->stamp.ms() < timing::unreachable_after;
  const bool is_lost_seed = due.is_seed && !is_new && topology_.standing(now, due.origin) == Standing::gone;
  const bool is_unwanted = member != nullptr && !is_lost_seed && !topology_.wants_link_with(*member);
  if (is_linked || is_unwanted) {
    if (!may_be_shared(due) || now.steady < next_shared_)
      return next_multiple(now.steady, is_linked ? timing::dial_again : timing::unwanted_wait);
    return std::nullopt;
  }
  if (member == nullptr && due.is_seed) {
    if (strangers_left_ == 0) return now.steady + timing::dial_again;
    --strangers_left_;
    next_stranger_ = now.steady + timing::dial_again;
  }
  if (dials_left_ == 0) return now.steady + timing::dial_again;
  if (is_doubtful(now, due)) {
    if (now.steady < due.rests_until) return std::min(due.rests_until, now.steady + timing::gone_dial_again);
    if (presumed_dead_left_ == 0) return now.steady + timing::dial_again;
    --presumed_dead_left_;
  }
  --dials_left_;
  return std::nullopt;
}

/// A member who seems to be gone, or was one.
bool Connector::is_doubtful(Now now, const Dialer::Due& due) const {
  const Member* member = membership_.find(due.origin);
  return !due.is_seed && (member == nullptr || origin_evictor_.looks_gone(now, *member));
}

/// All nodes together dial such seeds about once a second at most.
void Connector::defer_shared(Now now) {
  const Ms pause = std::max(timing::shared_dial_again, Ms{1'000} * static_cast<int>(membership_.size()));
  next_shared_ = now.steady + pause / 2 +
                 Ms{static_cast<Ms::rep>(random_.below(static_cast<std::uint64_t>(pause.count())))};
}

/// A seed that its node does not know as its own address: a balancer's, perhaps, behind which are others.
bool Connector::may_be_shared(const Dialer::Due& due) const {
  const Member* member = membership_.find(due.origin);
  return due.is_seed && member != nullptr && member->address != due.target;
}

/// The first node that is reached knows the others. The rest of many seeds is tried one by one: there may be a network
/// apart behind it.
std::size_t Connector::strangers_to_dial(Now now) const {
  if (!links_.established().empty()) return now.steady >= next_stranger_ ? 1 : 0;
  std::size_t dialling = 0;
  for (const Link& link : links_) dialling += link.session.dialled().expected == Origin::none;
  return limits::strangers_max - std::min(limits::strangers_max, dialling);
}

void Connector::open_link(Now now, const Dialer::Due& due, const Address& place) {
  const LinkId id = links_.next_id();
  links_.add(id, {now.steady,
                  place,
                  {.as = due.is_seed ? dialer_.seed_at(due.target) : due.target,
                   .expected = due.origin,
                   .presumed_dead = is_doubtful(now, due)}});
  dialer_.dialled(due.target, id);
  outbox_.add(Dial{id, place});
}

void Connector::note_answer(Now now, Link& link) {
  const Member* expected = membership_.find(link.session.dialled().expected);
  const bool is_another = link.session.dialled().expected != link.peer().origin && expected != nullptr &&
                          !expected->left && expected->name != link.peer().name &&
                          dialer_.target_of(link.id) == expected->address;
  if (!is_another) {
    dialer_.succeeded(link.id, link.peer().origin);
    // Another may answer there next time, whether this link lasts or not.
    const auto target = dialer_.target_of(link.id);
    if (target && !dialer_.seed_of(link.id).empty() && link.peer().address != *target)
      dialer_.let_go(now.steady + timing::dial_again, link.id);
    return;
  }
  topology_.failed(link.session.dialled().expected, now.steady);
  if (const auto wait = dialer_.misled(now.steady, link.id)) {
    outbox_.log(now, Severity::info, Topic::led_astray, link, "at ", expected->address, " answers ",
                Quoted{link.peer().name}, ", not ", Quoted{expected->name}, ": it is dialled again in ",
                *wait);
  }
}

void Connector::forget_addresses(Now now) {
  if (std::exchange(addresses_hash_, membership_.hash()) == membership_.hash()) return;
  std::set<std::string> addresses;
  for (const auto& [origin, member] : membership_.all()) {
    if (!member.left) addresses.insert(member.address);
  }
  dialer_.keep_only(now.steady, addresses);
}

const Link* Connector::surplus_for(const Address& remote) const {
  return links_.size() >= limits::links_max ? surplus_link(links_, host_of(remote)) : nullptr;
}

std::optional<LinkId> Connector::stranger_for(Now now, const Address& remote) {
  struct Host {
    std::size_t count = 0;
    LinkId oldest{};
  };
  std::map<std::string_view, Host> hosts;
  std::size_t unspoken = 0;
  for (const Link& link : links_) {
    if (link.session.is_dialled() || link.is_established()) continue;
    ++unspoken;
    Host& host = hosts[host_of(link.session.remote())];
    if (host.count++ == 0) host.oldest = link.id;
  }
  const auto own = hosts.find(host_of(remote));
  const bool is_over = own != hosts.end() && own->second.count >= limits::accepted_unspoken_per_host_max;
  if (!is_over && unspoken < limits::accepted_unspoken_max) return std::nullopt;
  const auto most = std::ranges::max_element(
      hosts, [](const auto& one, const auto& other) { return one.second.count < other.second.count; });
  const LinkId goes = is_over ? own->second.oldest : most->second.oldest;
  outbox_.log(now, Severity::warning, Topic::turned_away, host_of(remote), "hang up on ",
              links_.find(goes)->session.remote(), ": of ", unspoken,
              " connections that have yet to greet it is the oldest of its host");
  return goes;
}

}  // namespace geolru::gossip
