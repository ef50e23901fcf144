"""Mutants of the rules for sessions and kept keys."""

MUTANTS: list[tuple[str, str, str, str]] = [
    ("kept: an arriving value may evict other entries", "crdt/shard/evictor.hpp",
     "    if (kept_.protects(value)) return MayGo::any;\n", "    static_cast<void>(value);\n"),
    ("kept: a snapshot's kept values are all loaded", "gossip/snapshot/read.cpp",
     "return rules_.keeps(key);", "return false;"),
    ("kept: the share is asked for again after an overflow",
     "gossip/replication/handover/handover_receiver.cpp",
     "false)) start_over();", "false)) is_due_ = true;"),
    ("sessions: a change renews further than a touch", "crdt/amendment.cpp",
     "change_lead{3'000}", "change_lead{0}"),
    ("confirm: a large write awaits a copy", "gossip/wait/waiters.cpp",
     "  return is_pulled;\n", "  return is_pulled && false;\n"),
]
