#include "demo/sim/users/list_users.hpp"

#include <format>

namespace geolru::sim {
namespace {

constexpr Ms row_period{4'000};
constexpr unsigned listed_rows = 3;

std::string session_key(std::size_t number) { return "session:" + std::to_string(number); }

/// A sweep's erase and a dropped save are backdated, and a user's erase or clear is not.
bool is_called_erase(const Write& write) { return write.deleted && write.as_of == write.stamp.hlc; }

}  // namespace

crdt::KeyRules ListUsers::lists() {
  crdt::KeyRules rules;
  rules.period = row_period;
  rules.add("row:", crdt::KeyRule::database);
  rules.add("session:", crdt::KeyRule::session);
  for (const char* kept : {"session:", "lock:"}) rules.add(kept, crdt::KeyRule::none);
  return rules;
}

void ListUsers::run() {
  timers_.repeat([this] { return Us{random_.between(1, 200'000)}; },
                 [this] { act(random_.below(world_.size())); });
}

void ListUsers::act(NodeId node) {
  if (!callers_.may_call(node)) return;
  const std::uint64_t choice = random_.below(100);
  const std::string row = "row:" + std::to_string(random_.below(listed_rows));
  if (choice < 4) return world_.erase(node, row);
  if (choice < 25) return set_row(node, row);
  if (choice < 95 && !logins_.empty()) return visit(node, random_.below(logins_.size()));
  if (logins_.size() == Faults::sessions) return;
  const std::string key = session_key(logins_.size());
  logins_.push_back(world_.now());
  bystanders_.confirm(node, key, set(node, key).stamp);
}

/// Every third session stays idle, so that only `kept_keys` protects it.
void ListUsers::visit(NodeId node, std::size_t session) {
  const std::string key = session_key(session);
  if (session % 3 == 0 || world_.now() - logins_[session] < 2s || !world_.look_up(node, key)) return;
  if (random_.chance(100)) world_.erase(node, key);
  timers_.after(Us{random_.between(1, 2'000'000)},
                [=, this, began = world_.now(), run = world_.store(node).self()] {
                  if (world_.member_of(run) && !world_.paused_since(node, began))
                    save(node, key, logins_[session]);
                });
}

void ListUsers::save(NodeId node, const std::string& key, Us logged_in_at) {
  const Write saved = set(node, key);
  const auto is_logout = [&](const Write& write) { return is_called_erase(write) && !write.is_clear(); };
  const Write* const logout = checker_.history().newest(saved.hash, is_logout);
  if (logout == nullptr || !checker_.were_clocks_right(logged_in_at - 2s)) return;
  ++checked_;
  if (!saved.deleted && saved.version() > logout->version())
    checker_.fail("Logout", node, std::format("{} is logged in again by #{}", key, saved.id));
}

/// A member that withholds a snapshot may have missed the erase in a partition, and leaves its row to the sweep.
void ListUsers::set_row(NodeId node, const std::string& key) {
  const Write row = set(node, key);
  const Write* const erase = checker_.history().newest(row.hash, is_called_erase);
  const Ms drift = world_.spec(node).store.max_drift;
  if (erase == nullptr || world_.now() - erase->made_at > row_period - drift ||
      !checker_.were_clocks_right(erase->made_at - row_period) ||
      world_.engine(node).gauges().withheld_up_to >= erase->as_of)
    return;
  ++checked_;
  if (row.version() > erase->version() && row.as_of.ms() + row.ttl > erase->as_of.ms() + row_period + drift)
    checker_.fail("Old row", node, std::format("{} #{} outlives erase #{}", key, row.id, erase->id));
}

Write ListUsers::set(NodeId node, const std::string& key) {
  const std::uint64_t id = world_.writes() + 1;
  world_.set(node, key, 1h);
  const History& history = checker_.history();
  const Write& made = *history.by_id(id);
  if (made.deleted && history.newest(made.hash, is_called_erase) == nullptr &&
      !history.any_lost(made.hash, is_called_erase) && !history.contains(crdt::clear_hash))
    checker_.fail("Login", node, "a set of " + key + " was dropped without a logout");
  return made;
}

}  // namespace geolru::sim
