#include "lib/load/failure_log.hpp"

#include "gossip/transport/callbacks.hpp"

namespace geolru {

void FailureLog::note(const std::exception_ptr& error) noexcept {
  const crdt::WallMs now = port_.wall();
  crdt::WallMs due = next_line_at_;
  if (now < due) return;
  gossip::transport::call_and_ignore_exceptions([&] {
    try {
      std::rethrow_exception(error);
    } catch (const std::exception& caught) {
      const std::string_view message = caught.what();
      if (message.empty() || !next_line_at_.compare_exchange_strong(due, now + interval)) return;
      const gossip::EscapedLogText line{
          "a load failed, so an older value is served (see loads_failed; logged once a minute): ",
          gossip::Quoted{message}};
      port_.log({gossip::Severity::warning, line.text()});
    }
  });
}

void FailureLog::note_source_ahead(crdt::Ms lead) {
  const crdt::WallMs now = port_.wall();
  crdt::WallMs due = next_line_at_;
  if (now < due || !next_line_at_.compare_exchange_strong(due, now + interval)) return;
  const gossip::EscapedLogText line{
      "a loader's as_of is ", lead,
      " in the future, so it keeps no old row out of the cache; check its time zone and "
      "the clock of the database (logged once a minute)"};
  port_.log({gossip::Severity::warning, line.text()});
}

void FailureLog::note_ttl_cut(crdt::Ms ttl, crdt::Ms max_ttl) {
  if (has_cut_ttl_ || has_cut_ttl_.exchange(true) || next_line_at_.load() == crdt::WallMs::max()) return;
  const gossip::EscapedLogText line{ttl > crdt::limits::ttl_max
                                        ? gossip::EscapedLogText{"a TTL of over 49 days"}
                                        : gossip::EscapedLogText{"a TTL of ", ttl},
                                    " is cut to max_ttl, which is ", max_ttl,
                                    " (see ttls_cut; logged once). To keep entries longer, raise or remove "
                                    "max_ttl, and upgrade any node of 0.9"};
  port_.log({gossip::Severity::warning, line.text()});
}

void FailureLog::note_bad_options(std::string_view mistake) {
  if (has_met_bad_options_.exchange(true)) return;
  const gossip::EscapedLogText line{
      "a loaded value is returned but not stored, because of its options (see loads_not_stored; logged "
      "once): ",
      gossip::Quoted{mistake}};
  port_.log({gossip::Severity::warning, line.text()});
}

}  // namespace geolru
