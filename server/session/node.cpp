#include "server/session/node.hpp"

#include <algorithm>

#include "server/ops/status.hpp"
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
               }} {
  cache.host_callbacks([this] { mailbox.ring(); });
  check_health();
}

void Node::check_health() {
  const bool held = holds_commands();
  // The hold outlasts the engine's own timeout, so that a silent seed gives no held command LOADING.
  is_starting =
      std::chrono::steady_clock::now() - services.constructed_at < settings.cache.connect_timeout + Ms{10};
  const Health health = cache.health();
  metrics.loading.set(health.joining);
  withholds = has_problem(health, "snapshot_unconfirmed");
  stands_aside = has_problem(health, "stands_aside");
  const bool is_copying = health.joining || (!health.ready && has_problem(health, "catching_up"));
  const bool has_silent_seeds =
      withholds && health.ready && !health.warm &&
      std::ranges::none_of(cache.members(), [](const Member& each) { return each.linked && !each.self; });
  names_itself = !is_copying && !stands_aside && !has_silent_seeds &&
                 !has_problem(health, "region_changed") && (health.warm || !has_problem(health, "refused"));
  if (!held || holds_commands()) return;
  for (const auto& [id, session] : sessions) session->resume();
}

void Node::resume(ClientId id) const {
  if (Session* const session = find_session(id)) session->resume();
}

Caller* Node::find_caller(ClientId id) const { return find_session(id); }

std::vector<Caller*> Node::callers() const {
  std::vector<Caller*> all;
  all.reserve(sessions.size());
  for (const auto& [id, session] : sessions) all.push_back(session);
  return all;
}

}  // namespace geolru::server
