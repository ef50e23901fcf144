#include "server/ops/failover.hpp"

#include <algorithm>
#include <utility>

#include "server/base/error.hpp"

namespace geolru::server {
namespace {

/// A client first needs the time to lose its subscription on the departed server, and to subscribe here.
constexpr std::chrono::milliseconds publication_delay{1'000}, repetition_delay{3'000};
/// A longer gap between two ticks is a stall. The requests that it held up are read within `backlog_time`.
constexpr std::chrono::milliseconds tick_gap_max{750}, backlog_time{500};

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

std::optional<std::string> switch_message(const Settings& settings, const Transport& client) {
  if (!has_address(settings, client)) return std::nullopt;
  const HostPort own = announced_address(settings, client);
  const std::string address = ' ' + own.host + ' ' + std::to_string(own.port);
  return settings.sentinel_name + address + address;
}

std::set<std::string> live_neighbours(const Cache& cache, bool must_serve) {
  const std::vector<Member> members = cache.members();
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

bool Failover::on_tick(const Cache& cache, std::chrono::milliseconds now, bool is_stopping) {
  static_cast<void>(outages());
  ticked_at_ = Clock::now();
  if (is_stopping) return false;
  const std::set<std::string> before = std::exchange(neighbours_, live_neighbours(cache, true));
  if (!std::ranges::includes(neighbours_, before)) {
    publish_at_.insert(now + publication_delay);
    repeat_at_.insert(now + repetition_delay);
    const auto may_serve_on = [&](const Member& member) {
      return before.contains(member.origin) && member.state != MemberState::left && !member.stands_aside;
    };
    if (neighbours_.empty() && std::ranges::any_of(cache.members(), may_serve_on)) ++outages_;
  }
  const auto is_due = [&](std::chrono::milliseconds due) { return due <= now; };
  const bool repeats = std::erase_if(repeat_at_, is_due) != 0 && !neighbours_.empty();
  return std::erase_if(publish_at_, is_due) != 0 || repeats;
}

}  // namespace geolru::server
