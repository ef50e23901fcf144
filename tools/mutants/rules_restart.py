"""Mutants of warm restarts.

Each entry is the rule, its changes, and the tests that must all fail, as in defences.py.
"""

RESTORATION = "gossip/replication/restoration.cpp"

RESTARTS: list[tuple[str, list[tuple[str, str, str]], list[str]]] = [
    ("restart: restored values are withheld",
     [(RESTORATION, "withhold_up_to(saved->closed)", "withhold_up_to(Hlc{})")],
     ["sim restart: empty new peers"]),
    ("restart: withheld values are not sent",
     [("crdt/shard/shard.hpp", "withholds(meta.as_of)", "false")],
     ["sim restart: empty new peers"]),
    ("restart: a witness must span the downtime",
     [(RESTORATION, "heard.testimony.witnessed > std::max(downtime, Ms{0}) + store_.options().max_drift",
       "downtime != Ms::max()")],
     ["sim restart: empty new peers"]),
    ("restart: a peer inherits what its source has witnessed",
     [(RESTORATION, "heard.at - testimony.witnessed", "heard.at")],
     ["sim restart: a peer vouches with what it inherited"]),
    ("restart: a returned run counts only with the members that it knew",
     [(RESTORATION, "testimony.awaited.begin()", "testimony.awaited.end()")],
     ["sim restart: a node also awaits"]),
    ("restart: a member that left with a snapshot is awaited",
     [("gossip/cluster/roster.cpp", "left && options_.saves_store", "false")],
     ["sim restart: the last node to close"]),
    ("restart: an unconfirmed node passes its downtime on",
     [(RESTORATION, "unconfirmed_ ? restored().down_since : now.wall", "now.wall")],
     ["sim restart: closing an unconfirmed node"]),
    ("restart: a changed testimony is fetched by another catch-up",
     [(RESTORATION, "peer.revision == peer.merged", "true")],
     ["sim restart: a whole cluster"]),
    ("restart: values that nobody confirms are dropped",
     [(RESTORATION, "!store_.drop_withheld(unconfirmed_->dropped_up_to, limits::slots_per_turn_max)",
       "false")],
     ["sim restart: values that nobody confirms"]),
]
