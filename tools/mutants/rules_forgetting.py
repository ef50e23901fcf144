"""Mutants of the rules by which a member forgets stubs. Every history that a row names must fail."""

BACKLOG = "gossip/replication/streams/write_retention.cpp"
FLOOD = "only a settled listener"

RULES: list[tuple[str, str, str, str, list[str]]] = [
    ("acknowledgements count late", BACKLOG, "tables_[1].first >= delay)", "tables_[1].first >= delay * 0)",
     ["a restarted listener", "a relay crashes", "a distant peer", "an acknowledgement counts"]),
    ("a region that has left may return", BACKLOG, "regions_before > regions_known_", "regions_known_ == 0",
     ["a whole region leaves"]),
    ("an absent region's last report counts", BACKLOG, "if (link.is_near() ||", "if (true ||",
     ["a second partition"]),
    ("a region that has acknowledged nothing needs all", "gossip/liveness/absent_peers.cpp",
     "each.is_guessed ?", "false ?", ["a member starts between"]),
    ("a peer needs stubs from before its start", BACKLOG, "std::min(stamp, theirs);",
     "std::min(stamp, std::max(theirs, Hlc::at(link->peer().began - provisional_for)));",
     ["a new member's slow clock", "a new peer has copied"]),
    ("beside a wrong clock, ended writers count again", BACKLOG, "!has_wrong_clock && ", "",
     ["a new member's slow clock"]),
    ("the own watermarks limit the horizons", BACKLOG, "limited_to(cluster_.watermarks.all(),",
     "limited_to(*latest,", ["no horizon passes"]),
    ("provisional stubs go before unacknowledged ones", "crdt/shard/stub_ledger.cpp",
     "; provisional_) {", "; false) {", ["a full reserve"]),
    ("a flood skips the delay", BACKLOG, "pressure.level == Level::flooded", "false", [FLOOD]),
    ("but not on a member that only dials", BACKLOG, "!options_.advertise.empty()", "true", [FLOOD]),
    ("nor after a lost link", BACKLOG, "unsettled_at_ = now.steady;", "{}", [FLOOD]),
    ("nor with lists", BACKLOG, "? latest : lasting", "? latest : latest", [FLOOD]),
]

FORGETTING = [(f"forgetting: {rule}", [(path, old, new)], [f"gossip forgetting: {name}" for name in tests])
              for rule, path, old, new, tests in RULES]
