// gossip/transport/driver_tls.cpp – the TLS handshakes of connections.
#include <stdexcept>
#include <utility>

#include "gossip/core/address.hpp"
#include "gossip/transport/driver.hpp"

namespace geolru::gossip::transport {

namespace {

/// For the engine, whose words go into the log by themselves.
const char* words_of(TlsFailure failure) {
  switch (failure) {
    case TlsFailure::secret:
      return "it has not the secret";
    case TlsFailure::certificate:
      return "its certificate is refused";
    case TlsFailure::malformed:
      return "its bytes are no TLS 1.3, or were changed";
    case TlsFailure::refused:
      return "it refuses this node";
    case TlsFailure::unfinished:
      break;
  }
  return "closed by the peer";
}

}  // namespace

ByteLink Driver::make_bytes(TlsRole role, const Address& remote) {
  if (!tls_) return PlainLink{};
  return TlsLink{*tls_, role, tls_->spelling_for(remote)};
}

/// A name may lead to another machine than it says.
void Driver::check_listening(const std::string& listen, const FileDescriptor& socket) const {
  if (tls_ || may_be_plain_ || is_loopback(local_address(socket.get()))) return;
  throw std::invalid_argument{"geolru: Options::listen is \"" + listen +
                              "\", which others can reach, and links would be plain; set Options::secrets or "
                              "Options::tls, or Options::insecure if that is meant"};
}

TlsStats Driver::tls_stats() const {
  const auto of = [this](TlsFailure failure) {
    return tls_failures_[static_cast<std::size_t>(failure)].load(std::memory_order_relaxed);
  };
  TlsStats stats;
  stats.tls_handshakes = handshakes_.load(std::memory_order_relaxed);
  stats.tls_wrong_secret = of(TlsFailure::secret);
  stats.tls_wrong_certificate = of(TlsFailure::certificate);
  stats.tls_malformed = of(TlsFailure::malformed);
  stats.tls_refused_by_peers = of(TlsFailure::refused);
  stats.tls_unfinished = of(TlsFailure::unfinished);
  stats.steps_in_turn = steps_in_turn_.load(std::memory_order_relaxed);
  return stats;
}

/// A few steps of those that wait for one longest. Each may cost as much as a thousand messages.
void Driver::shake_hands(Now now) {
  std::vector<Log> folded;
  book_.review(now.steady, parting_, folded);
  tell(std::move(folded));
  int steps = 0;
  for (; steps < handshake_steps_per_turn_max && !shaking_.empty(); ++steps) {
    const LinkId link = shaking_.front();
    shaking_.pop_front();
    const auto found = connections_.find(link);
    if (found == connections_.end() || !found->second->is_shaking()) continue;
    Connection& connection = *found->second;
    if (const auto problem = connection.shake_hands()) {
      failed(connection, *problem);
      continue;
    }
    touched_.push_back(link);
    const auto after = connections_.find(link);
    if (after != connections_.end() && !after->second->is_shaking())
      handshakes_.fetch_add(1, std::memory_order_relaxed);
  }
  if (steps > steps_in_turn_.load(std::memory_order_relaxed))
    steps_in_turn_.store(steps, std::memory_order_relaxed);
  if (!tls_) return;
  if (const auto problem = tls_->take_problem())
    warn(Topic::tls_files, {},
         Words{tls_->has_secrets()
                   ? Words{"the secret file was not read again, the previous secrets stay in use: "}
                   : Words{"the TLS files were not read again, those before stay in use: "},
               std::string_view{*problem}});
}

void Driver::handshake_due(Connection& connection) {
  guarded([&] { shaking_.push_back(connection.link()); });
}

void Driver::failed(Connection& connection, const TlsProblem& problem) {
  guarded([&] {
    const auto found = connections_.find(connection.link());
    const auto closing = std::move(found->second);
    connections_.erase(found);
    if (closing->hung_up()) return;
    if (closing->is_shaking() || problem.failure != TlsFailure::unfinished) tell_failure(*closing, problem);
    if (closing->is_shaking() && closing->is_dialled() && problem.failure == TlsFailure::refused)
      tls_->on_refused(closing->remote());
    static_cast<void>(closing->flush());  // the alert, as far as the network takes it now
    input([&](Engine& engine, Now now) {
      engine.disconnected(now, closing->link(), words_of(problem.failure));
    });
  });
}

/// A connection goes that was not open yet. Of one that has sent nothing there is nothing to say: it may be a probe.
void Driver::note_unfinished(const Connection& connection, const char* reason) {
  if (!connection.is_shaking()) return;
  if (connection.is_dialled() || connection.was_heard()) {
    tell_failure(connection,
                 {TlsFailure::unfinished, Words{"it was not finished: ", std::string_view{reason}}});
  } else {
    count(TlsFailure::unfinished);
  }
}

/// Logs the likely cause if the peer keeps closing connections without answering the ClientHello.
void Driver::note_closed_by_peer(const Connection& connection) {
  if (!connection.is_dialled()) return;
  const Address& remote = connection.remote();
  if (!connection.is_shaking() || connection.was_heard()) return silent_closes_.forget(remote);
  if (!silent_closes_.note(steady_now(), remote)) return;
  warn(Topic::tls_failed, remote,
       Words{remote,
             " keeps closing connections without answering the TLS handshake; perhaps it has neither secrets "
             "nor "
             "certificates, or is a proxy with no node behind it"});
}

void Driver::tell_failure(const Connection& connection, const TlsProblem& problem) {
  count(problem.failure);
  const Address& remote = connection.remote();
  warn(Topic::tls_failed, host_of(remote),
       Words{connection.is_shaking() ? Words{"TLS handshake with "} : Words{"TLS link with "}, remote, ": ",
             problem.reason});
}

void Driver::warn(Topic topic, std::string_view subject, const Words& words) {
  std::vector<Log> told;
  book_.add(steady_now(), Severity::warning, topic, subject, words, told);
  tell(std::move(told));
}

void Driver::tell(std::vector<Log> lines) {
  for (Log& line : lines) log_thread_.tell(std::move(line));
}

}  // namespace geolru::gossip::transport
