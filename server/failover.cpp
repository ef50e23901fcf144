#include "server/failover.hpp"

#include <algorithm>
#include <utility>

#include "server/session/session.hpp"

namespace geolru::server {
namespace {

/// A client first needs the time to lose its subscription on the departed server, and to subscribe here.
constexpr Ms publication_delay{1'000};
/// A longer gap between two ticks is a stall. The requests that it held up are read within `backlog_time`.
constexpr Ms tick_gap_max{750}, backlog_time{500};

bool has_address(const Settings& settings, const Transport& client) {
  return settings.sentinel_announce || !client.info().local.ends_with(":0");
}

}  // namespace

HostPort announced_address(const Settings& settings, const Transport& client) {
  if (!has_address(settings, client))
    throw CommandError{
        "ERR a Unix socket has no address to announce; connect by TCP, or set sentinel_announce"};
  return settings.sentinel_announce ? *settings.sentinel_announce : parse_host_port(client.info().local);
}

std::set<std::string> live_neighbours(const Node& node) {
  const std::vector<Member> members = node.cache.members();
  const auto self = std::ranges::find(members, true, &Member::self);
  std::set<std::string> origins;
  for (const Member& member : members) {
    if (self != members.end() && !member.self && member.region == self->region &&
        member.state == MemberState::alive)
      origins.insert(member.origin);
  }
  return origins;
}

bool Failover::has_just_stalled() const {
  if (!ticked_at_) return false;
  const Clock::time_point now = Clock::now();
  return now - *ticked_at_ > tick_gap_max || now - resumed_at_ < backlog_time;
}

void Failover::on_tick(Node& node) {
  if (node.settings.sentinel_name.empty()) return;
  const Clock::time_point now = Clock::now();
  if (now - std::exchange(ticked_at_, now).value_or(now) > tick_gap_max) resumed_at_ = now;
  if (node.is_stopping) return;
  const std::set<std::string> before = std::exchange(neighbours_, live_neighbours(node));
  if (!std::ranges::includes(neighbours_, before)) publish_at_.insert(node.now + publication_delay);
  if (std::erase_if(publish_at_, [&](Ms due) { return due <= node.now; }) == 0) return;
  for (const auto& [id, session] : node.sessions) {
    if (!session->client.is_subscribed() || !has_address(node.settings, session->transport())) continue;
    const HostPort own = announced_address(node.settings, session->transport());
    const std::string address = ' ' + own.host + ' ' + std::to_string(own.port);
    session->publish("+switch-master",
                     std::string{node.settings.sentinel_name}.append(address).append(address));
  }
}

}  // namespace geolru::server
