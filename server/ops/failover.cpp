#include "server/ops/failover.hpp"

#include <algorithm>
#include <utility>

#include "server/session/session.hpp"

namespace geolru::server {
namespace {

/// A client first needs the time to lose its subscription on the departed server, and to subscribe here.
constexpr Ms publication_delay{1'000}, repetition_delay{3'000};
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

std::set<std::string> live_neighbours(const Node& node, bool must_serve) {
  const std::vector<Member> members = node.cache.members();
  const auto self = std::ranges::find(members, true, &Member::self);
  std::set<std::string> origins;
  for (const Member& member : members) {
    if (self != members.end() && !member.self && member.region == self->region &&
        member.state == MemberState::alive && (!must_serve || (member.linked && !member.stands_aside)))
      origins.insert(member.origin);
  }
  return origins;
}

std::uint64_t Failover::outages() {
  if (!ticked_at_) return outages_;
  if (const Clock::time_point now = Clock::now(); now - *ticked_at_ > tick_gap_max) {
    ticked_at_ = resumed_at_ = now;
    ++outages_;
  }
  return outages_;
}

std::uint64_t Failover::outages_before_connection() {
  const std::uint64_t all = outages();
  return all != 0 && Clock::now() - resumed_at_ < backlog_time ? all - 1 : all;
}

void Failover::on_tick(Node& node) {
  if (node.settings.sentinel_name.empty()) return;
  static_cast<void>(outages());
  ticked_at_ = Clock::now();
  if (node.is_stopping) return;
  const std::set<std::string> before = std::exchange(neighbours_, live_neighbours(node, true));
  if (!std::ranges::includes(neighbours_, before)) {
    publish_at_.insert(node.now + publication_delay);
    repeat_at_.insert(node.now + repetition_delay);
    if (neighbours_.empty()) ++outages_;
  }
  const auto is_due = [&](Ms due) { return due <= node.now; };
  const bool repeats = std::erase_if(repeat_at_, is_due) != 0 && !neighbours_.empty();
  if ((std::erase_if(publish_at_, is_due) == 0 && !repeats) || !node.names_itself) return;
  for (const auto& [id, session] : node.sessions) {
    if (!session->client.is_subscribed() || !has_address(node.settings, session->transport())) continue;
    const HostPort own = announced_address(node.settings, session->transport());
    const std::string address = ' ' + own.host + ' ' + std::to_string(own.port);
    session->publish("+switch-master",
                     std::string{node.settings.sentinel_name}.append(address).append(address));
  }
}

}  // namespace geolru::server
