// demo/sim/users/list_users.hpp – an application that only gets, sets and erases, in a random cluster with the
// manual's lists of keys. Not thread-safe. While the clocks are right, it checks these rules:
//
//   Logout   A request that has read a session saves it within 2 s. That save loses to every logout.
//   Login    A save is dropped only after a logout or a clear.
//   Old row  A row that is set within a period after its erase loses to that erase, or expires within the period.
//
// Each confirmed login is a bystander, and the other checkers see all these writes.
#pragma once

#include "demo/sim/checkers/bystanders.hpp"

namespace geolru::sim {

class ListUsers {
 public:
  ListUsers(World& world, const Checker& checker, Callers& callers, Bystanders& bystanders)
      : world_{world}, checker_{checker}, callers_{callers}, bystanders_{bystanders} {}

  [[nodiscard]] static crdt::KeyRules lists();
  void run();
  void stop() { timers_.cancel(); }
  /// Returns the number of sets that were checked against an erase.
  [[nodiscard]] std::uint64_t checked() const { return checked_; }

 private:
  void act(NodeId node);
  void visit(NodeId node, std::size_t session);
  void save(NodeId node, const std::string& key, Us logged_in_at);
  void set_row(NodeId node, const std::string& key);
  Write set(NodeId node, const std::string& key);

  World& world_;
  const Checker& checker_;
  Callers& callers_;
  Bystanders& bystanders_;
  Random random_{world_.seed() ^ 0x1157};
  Timers timers_{world_.events()};
  std::vector<Us> logins_;  // The time of each session's login.
  std::uint64_t checked_ = 0;
};

}  // namespace geolru::sim
