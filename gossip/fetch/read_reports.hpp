// gossip/fetch/read_reports.hpp – tells the owners of keys that this node's callers read copies of them, and
// acts on such reports. Not thread-safe: the engine serialises all calls.
//
// A hit on a copy never reaches the owner, which would evict the region's most used keys. Reports are best
// effort: a key that is still in use is reported again by the next pass.
#pragma once

#include "gossip/fetch/fetcher.hpp"

namespace geolru::gossip {

class ReadReports : Component {
 public:
  ReadReports(Context& context, const Ownership& ownership, Fetcher& fetcher)
      : Component{context}, ownership_{ownership}, fetcher_{fetcher} {}

  /// Called after each message and wake-up. Cheap unless a report is due.
  void send_if_due();
  void on_report(Now now, const Link& link, const ReadReport& reads);
  /// Counts the hits of a follower as uses, here and at the owners of their keys.
  void on_follower_hits(Now now, const std::vector<crdt::KeyHash>& hits);

 private:
  void tell_owners(const std::vector<crdt::KeyHash>& read);

  const Ownership& ownership_;
  Fetcher& fetcher_;
};

}  // namespace geolru::gossip
