// gossip/replication/replication.hpp – owns the replication components, in the order of their construction.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/replication/handover/handover_receiver.hpp"
#include "gossip/replication/handover/handover_sender.hpp"
#include "gossip/replication/handover/spare_keeper.hpp"
#include "gossip/replication/handover/spare_sender.hpp"
#include "gossip/replication/repair/auditor.hpp"
#include "gossip/replication/repair/invitations.hpp"
#include "gossip/replication/streams/backlog.hpp"
#include "gossip/replication/streams/receiver.hpp"

namespace geolru::gossip {

struct Replication {
  /// `on_transfer_over` is called with the key of each large value whose transfer has completed or failed.
  Replication(Context& context, Now now, ClusterState& cluster,
              std::function<void(crdt::KeyHash)> on_transfer_over)
      : replica{context, cluster.watermarks, cluster.origin_evictor, cluster.clock_watch},
        restoration{context, now, cluster},
        digests{context, cluster, replica, restoration},
        transfers{context, replica, std::move(on_transfer_over)},
        sender{context, cluster, digests, replica, transfers, restoration},
        backlog{context, now, cluster, digests, sender},
        catch_up_client{context, digests, replica, cluster, sender, restoration},
        invitations{context, cluster, digests, catch_up_client},
        receiver{context, cluster, replica, digests, sender, catch_up_client, transfers},
        auditor{context, now, digests, replica, cluster, catch_up_client, invitations, transfers},
        handover_sender{context, replica, cluster.ownership},
        handover_receiver{context, cluster, replica, catch_up_client, transfers},
        spare_sender{context, replica, cluster.ownership},
        spare_keeper{context, replica, transfers} {}

  Replica replica;
  Restoration restoration;
  Digests digests;
  Transfers transfers;
  Sender sender;
  Backlog backlog;
  CatchUpClient catch_up_client;
  Invitations invitations;
  Receiver receiver;
  Auditor auditor;
  HandoverSender handover_sender;
  HandoverReceiver handover_receiver;
  SpareSender spare_sender;
  SpareKeeper spare_keeper;
};

}  // namespace geolru::gossip
