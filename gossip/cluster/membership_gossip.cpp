#include "gossip/cluster/membership_gossip.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "crdt/base/text.hpp"
#include "gossip/cluster/key_ownership.hpp"
#include "gossip/core/address.hpp"

namespace geolru::gossip {

void MembershipGossip::on_members(Now now, const Link& link, const Members& members) {
  bool has_peer_changed = false;
  for (const Member& member : members.members) {
    if (!store_.clock().admit(member.stamp, now.wall)) {
      ++stats_.refused_stamps;
      continue;
    }
    if (member.origin == store_.self() || reclaim_address_from(now, member)) continue;
    const bool is_new = view_.membership.find(member.origin) == nullptr;
    if (!view_.membership.merge(member, store_.clock().now(now.wall))) continue;
    if (member.left && member.never_wrote) view_.watermarks.forget(member.origin, member.stamp);
    if (is_new && !member.left) {
      warn_of_similar(now, member, "region", member.region, options_.region);
      if (member.region == options_.region) warn_of_similar(now, member, "zone", member.zone, options_.zone);
    }
    has_peer_changed = has_peer_changed || links_.with(member.origin) != nullptr;
    // A loopback address is usable only if the peer that reported it runs on this machine.
    if (!is_loopback(member.address) || is_loopback(link.handshake.remote())) learn_targets(now, member);
    // A member sends its record to only one node of each other region, which forwards it within that region.
    if (members.are_news && !link.is_near()) news_.insert(member.origin);
  }
  // A peer's new address may change which links seem to use a load balancer, and thus this node's own host.
  if (has_peer_changed) learn_own_host(now);
  // Shrinking scans all members, which is too costly per message. A small excess waits for the gossip round.
  if (view_.membership.size() > limits::members_max + limits::members_max / 16) bound_members(now);
}

/// Names are compared bytewise, so a typo in one node's configuration would split a region or zone in two.
void MembershipGossip::warn_of_similar(Now now, const Member& member, std::string_view place,
                                       const std::string& theirs, const std::string& ours) {
  if (theirs == ours || !text::looks_alike(theirs, ours)) return;
  outbox_.log(now, Severity::warning, Topic::similar_region, theirs, "member ", Quoted{member.name},
              " is in ", place, " ", Quoted{theirs}, " and this node is in ", Quoted{ours},
              ". The names differ only by case or spaces, but count as two ", place, "s; if one ", place,
              " is meant, spell it the same on every node");
}

/// Returns true if `member` is another node's newer record with this node's address and name. Merging it
/// would remove this node's record, so this node ignores it and schedules an early renewal of its own. The
/// renewals back off, because the other node may be alive and reacting in the same way.
bool MembershipGossip::reclaim_address_from(Now now, const Member& member) {
  const Member* own = view_.membership.find(store_.self());
  const bool is_here = own != nullptr && !own->left && !own->address.empty() &&
                       own->address == member.address && own->name == member.name &&
                       own->region == member.region;
  if (!is_here || member.stamp < own->stamp) return false;
  if (reclaims_ == 1)
    outbox_.log(now, Severity::warning, Topic::own_address, own->address,
                "another node is a member under this node's address and name, ", own->address);
  const SteadyMs due = self_written_at_ + timing::reclaim_retry.after(reclaims_);
  if (due < self_due_at_) {
    self_due_at_ = due;
    ++reclaims_;
  }
  return true;
}

std::vector<Member> MembershipGossip::forget_members(Now now) {
  std::vector<Member> lost;
  for (Member& gone : view_.membership.expire(store_.clock().now(now.wall))) {
    if (gone.origin == store_.self()) self_due_at_ = now.steady;
    if (gone.left || gone.origin == store_.self()) continue;
    dialer_.note_lost(now.steady, gone.address);
    lost.push_back(std::move(gone));
  }
  bound_members(now);
  return lost;
}

void MembershipGossip::bound_members(Now now) {
  const WallMs recent = view_.peers.lost_before(now);
  const std::size_t dropped = view_.membership.shrink(
      limits::members_max, store_.self(), recent, [&](Origin origin) { return view_.watermarks.of(origin); });
  if (dropped == 0) return;
  outbox_.log(now, Severity::warning, Topic::members_full, std::string_view{}, "too many members: ", dropped,
              " are forgotten, those that left and those that were silent longest first");
}

void MembershipGossip::send_members(Now now, Link& link) {
  if (members_sent_at_[link] && now.steady - *members_sent_at_[link] < options_.gossip_interval) return;
  const bool is_long = view_.membership.size() > members_short;
  if (is_long && now.steady < next_long_list_) return;
  if (!outbox_.can_send(link, Priority::control)) {
    Outbox::defer(link).members = true;
    return;
  }
  members_sent_at_[link] = now.steady;
  if (is_long) next_long_list_ = now.steady + timing::long_list_wait;
  const auto all = view_.membership.list();
  for (std::span<const Member> rest{all}; !rest.empty();) {
    const auto some = rest.first(std::min(rest.size(), limits::members_per_frame));
    rest = rest.subspan(some.size());
    outbox_.send(link, Members{.members = {some.begin(), some.end()}});
  }
}

void MembershipGossip::learn_targets(Now now, const Member& member) {
  if (member.address.empty() || member.left) return;
  // The member is not dialled if another holds its address: a newer incarnation, or, since private networks
  // reuse addresses, a member of this node's region.
  const auto claim = [&](const Member& each) {
    return std::pair{each.region == options_.region, each.stamp};
  };
  for (const Origin origin : {store_.self(), dialer_.expected_at(member.address)}) {
    const Member* other = origin == member.origin ? nullptr : view_.membership.find(origin);
    if (other != nullptr && other->address == member.address && claim(*other) > claim(member) && !other->left)
      return;
  }
  // A node that has just started dials the members of its own region without delay. The node is not ready
  // until it has links to them, and they may not know of it yet.
  const bool is_urgent = member.region == options_.region && now.wall - began_ < options_.connect_timeout;
  dialer_.learn(now.steady, member.address, member.origin, !is_urgent && member.origin < store_.self());
}

void MembershipGossip::spread_news() {
  std::vector<Member> changed;
  for (const Origin origin : std::exchange(news_, {})) {
    if (const Member* member = view_.membership.find(origin)) changed.push_back(*member);
  }
  if (!changed.empty()) broadcast(std::move(changed), Audience::neighbours);
}

/// Sends the changed records to `audience`. A peer whose send window is full gets the whole list later.
void MembershipGossip::broadcast(std::vector<Member> changed, Audience audience) {
  const Members members{.members = std::move(changed), .are_news = true};
  Frame frame;
  for (Link& link : links_) {
    if (!link.is_established() || (audience == Audience::neighbours && !link.is_near())) continue;
    if (!outbox_.can_send(link, Priority::control)) {
      Outbox::defer(link).members = true;
      continue;
    }
    if (!frame) frame = outbox_.encode_once(members);
    outbox_.send(link, frame);
  }
}

void MembershipGossip::on_established(Now now, const Link& link) {
  if (!dialer_.seed_of(link.id).empty()) own_host_.on_seed_answered(link.handshake.remote());
  if (!has_met_other_host_ && !is_loopback(link.handshake.remote())) {
    has_met_other_host_ = true;
    has_address_ = !own_address().empty();
    if (is_loopback(options_.advertise)) write_self(now, false);
  }
  learn_own_host(now);
}

void MembershipGossip::learn_own_host(Now now) {
  if (!options_.advertise.starts_with(':')) return;
  const std::string before = own_host_.get();
  if (!own_host_.update()) return;
  if (!before.empty()) {
    outbox_.log(now, Severity::info, Topic::own_address, std::string_view{}, "this node is seen at ",
                own_host_.get(), ", no longer at ", before);
  }
  const Member* own = view_.membership.find(store_.self());
  write_self(now, own != nullptr && own->left);
}

std::string MembershipGossip::own_address() const {
  std::string address = options_.advertise;
  if (address.starts_with(':')) {
    const auto port = parse_host_port(address);
    address = own_host_.get().empty() || !port ? std::string{} : to_address(own_host_.get(), port->port);
  }
  return has_met_other_host_ && is_loopback(address) ? std::string{} : address;
}

bool MembershipGossip::lacks_address() const {
  return !options_.advertise.empty() && !links_.established().empty() && !has_address_;
}

void MembershipGossip::new_incarnation(Now now) {
  began_ = now.wall;
  write_self(now, false);
}

void MembershipGossip::write_self(Now now, bool left, bool never_wrote) {
  has_address_ = !own_address().empty();
  // A record stamped by a wrong clock would be refused, or would advance the peers' hybrid clocks.
  if (clock_skew_.is_wrong()) return;
  const Member own{.origin = store_.self(),
                   .stamp = store_.clock().tick(now.wall),
                   .lifetime = timing::member_lifetime,
                   .left = left,
                   .began = began_,
                   .region = options_.region,
                   .name = options_.name,
                   .address = own_address(),
                   .capacity = capacity_of(store_.options()),
                   .returns = left && options_.saves_store,
                   .never_wrote = never_wrote,
                   .serves = options_.serves_followers,
                   .zone = options_.zone,
                   .version = version_};
  if (now.steady >= self_written_at_ + timing::member_rewrite) reclaims_ = 0;
  self_written_at_ = now.steady;
  self_due_at_ = now.steady + timing::member_rewrite;
  if (view_.membership.merge(own, store_.clock().now(now.wall))) announce(own);
  bound_members(now);
}

}  // namespace geolru::gossip
