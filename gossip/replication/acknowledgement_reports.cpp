#include "gossip/replication/acknowledgement_reports.hpp"

#include <algorithm>
#include <utility>

namespace geolru::gossip {
namespace {

bool speaks_reports(const Link& link) {
  return link.is_near() && link.peer().version >= protocol_version_of_acknowledgements;
}

}  // namespace

bool AcknowledgementReports::request(const Stamp& write) {
  Link* const writer = links_.with(write.origin);
  if (writer == nullptr || !speaks_reports(*writer)) return false;
  send(*writer, {.awaited = write.hlc});
  return true;
}

void AcknowledgementReports::send(Link& link, const Acknowledgements& message) {
  if (outbox_.can_send(link, Priority::control)) outbox_.send(link, message);
}

void AcknowledgementReports::on_message(Link& link, const Acknowledgements& message) {
  if (!speaks_reports(link)) return;
  if (!message.awaited.is_zero()) return on_request(link, message.awaited);
  Stamps& reported = peers_[link].reported;
  learn_stamps(reported, message.by_peer);
  std::erase_if(reported, [&](const auto& row) { return membership_.find(row.first) == nullptr; });
  ++received_;
}

void AcknowledgementReports::on_request(Link& link, Hlc write) {
  if (write > store_.clock().last()) return;  // An invented write would cause reports without end.
  peers_[link].awaited = std::max(peers_[link].awaited, write);
  awaited_ = std::max(awaited_, write);
  Acknowledgements report;
  for (const auto& [origin, peer] : links_.established()) {
    const Hlc acknowledged = peer->progress.watermarks().find(store_.self());
    if (peer != &link && acknowledged >= write) learn_stamp(report.by_peer, origin, acknowledged);
  }
  if (!report.by_peer.empty()) send(link, report);
  timers_.now(Timer::acknowledgements);
}

void AcknowledgementReports::begin_round(Now now) {
  timers_.stop(Timer::acknowledgements);
  sender_.begin_round(now, true);
}

void AcknowledgementReports::on_heartbeat(const Link& link) {
  const Hlc acknowledged = link.progress.watermarks().find(store_.self());
  const Hlc earlier = std::exchange(peers_[link].acknowledged, acknowledged);
  if (acknowledged <= earlier || earlier >= awaited_) return;
  for (const auto& [origin, waiter] : links_.established()) {
    if (waiter != &link && earlier < peers_[*waiter].awaited)
      send(*waiter, {.by_peer = {{link.peer().origin, acknowledged}}});
  }
}

std::vector<const Member*> AcknowledgementReports::acknowledgers(const Stamp& write) const {
  std::vector<const Member*> members;
  const Link* const writer = links_.with(write.origin);
  if (writer == nullptr) return members;
  for (const auto& [origin, acknowledged] : peers_[*writer].reported) {
    const Member* const member = membership_.find(origin);
    if (member != nullptr && !member->left && acknowledged >= write.hlc) members.push_back(member);
  }
  return members;
}

}  // namespace geolru::gossip
