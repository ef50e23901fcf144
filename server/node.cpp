#include "server/node.hpp"

#include "server/session/session.hpp"

namespace geolru::server {
namespace {

/// The loop must never wait for a neighbour, so sessions confirm their writes themselves.
Options without_blocking(Options options) {
  options.confirm_writes = false;
  return options;
}

}  // namespace

Node::Node(Settings given)
    : settings{std::move(given)},
      cache{without_blocking(settings.cache)},
      tracking{cache, mailbox, settings.max_tracking_bytes,
               [this](ClientId id, std::optional<std::string_view> key) {
                 if (Session* session = find_session(id)) session->invalidate(key);
               }},
      keyspace{cache, tracking, settings} {
  metrics.loading.set(cache.health().joining);
}

void Node::check_loading() {
  if (!is_loading() || cache.health().joining) return;
  metrics.loading.set(0);
  for (const auto& [id, session] : sessions) session->resume();
}

void Node::resume(ClientId id) const {
  if (Session* const session = find_session(id)) session->resume();
}

Session* Node::find_session(ClientId id) const {
  const auto found = sessions.find(id);
  return found == sessions.end() ? nullptr : found->second;
}

}  // namespace geolru::server
