#include "gossip/cluster/clear_log.hpp"

#include <algorithm>

namespace geolru::gossip {

Words ClearLog::name_of_writer(Origin writer) const {
  const auto named = [](const auto& node) { return Words{Quoted{node.name}, " in ", Quoted{node.region}}; };
  if (writer == store_.self()) return Words{"this node, ", named(options_)};
  if (const Member* const member = membership_.find(writer)) return named(*member);
  if (const Link* const link = links_.with(writer)) return named(link->peer());
  return Words{"the life ", writer};
}

void ClearLog::log_latest(Now now, crdt::KeyHash hash, const Words* follower) {
  const std::optional<crdt::Outgoing> clear = store_.peek(hash);
  if (!clear) return;
  const Stamp stamp = clear->meta.stamp;
  const Words writer = follower != nullptr
                           ? Words{name_of_writer(stamp.origin), ", for the follower ", *follower}
                           : name_of_writer(stamp.origin);
  const Ms age = std::max(store_.clock().last().ms() - stamp.hlc.ms(), Ms{0});
  const std::string what = hash == crdt::clear_hash ? "the cache was cleared " : "database 0 was flushed ";
  outbox_.log(now, Severity::info, Topic::cleared, what + writer.text(), what, age, " ago by ", writer);
}

}  // namespace geolru::gossip
