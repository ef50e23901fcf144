"""Mutants of amendments, deciders and confirmed writes.

Each entry is the rule, the file, the text to replace, and its replacement.
"""

AMENDMENT = "crdt/amendment.cpp"
ELECTION = "gossip/elect/election.cpp"
DECIDER = "gossip/decide/decider.cpp"
CALLS = "gossip/decide/calls.cpp"
CONFIRMATIONS = "gossip/wait/confirmations.cpp"
REPORTS = "gossip/wait/waiters_peers.cpp"

MUTANTS: list[tuple[str, str, str, str]] = [
    ("amendment: it competes as of the value that it read", "crdt/store/store_atomic.cpp",
     "is_set || !options_.replicated", "true"),
    ("amendment: a change beats a touch", AMENDMENT, "change_step = 16", "change_step = 1"),
    ("amendment: a node's own touches keep their version", AMENDMENT,
     "keeps_version ? held.as_of :", "keeps_version && changes_value ? held.as_of :"),
    ("amendment: it ends by max_ttl after its version", AMENDMENT,
     "has_ttl ? end_from(as_of.ms()) :", "has_ttl ? expires :"),
    ("amendment: a renewal keeps its margin", AMENDMENT,
     "std::min(needed, rules.now - margin)", "std::min(needed, rules.now)"),
    ("amendment: a short-lived load is not lengthened", AMENDMENT,
     "held.as_of.raw % 2 == 1 &&", "held.as_of.raw % 2 == 2 &&"),
    ("amendment: a first TTL beats concurrent changes", AMENDMENT, "gets_first_ttl, rules",
     "false, rules"),
    ("amendment: first TTLs do not push the clock ahead", AMENDMENT, "Ms{0}, Ms{31}", "Ms{0}, Ms{0}"),
    ("decide: a stub is not an absent key", "crdt/store/store_atomic.cpp",
     "return {meta, {}, true};", "return {meta, {}, false};"),
    ("decide: a higher rank waits for the neighbours to yield", ELECTION,
     "if (state == State::elected) granted_", "if (state != State::contested) granted_"),
    ("decide: a lower rank counts only after its node's decisions", ELECTION,
     "cluster_.watermarks.of(origin) >= neighbour.heard.after", "origin != Origin::none"),
    ("decide: a request carries the caller's record", CALLS,
     "if (record) request.records.push_back(*std::move(record));", ""),
    ("decide: a request follows the caller's writes", CALLS, "sender_.pump(now, link);", ""),
    ("decide: a request that a leaving decider ignored is asked again", CALLS,
     "!(is_lost && is_withdrawn)", "true"),
    ("decide: a call whose link is lost lasts until its deadline", CALLS,
     "if (now.steady >= call.give_up_at) {",
     "if (now.steady >= call.give_up_at || (is_lost && is_under_way)) {"),
    ("decide: a silent decider gets no requests", CALLS,
     "if (link != nullptr) overdue_[*link] = now.steady;", ""),
    ("decide: a lost swap reserves its key", DECIDER,
     "return reserve(now, reservations_[hash], request.asker, std::move(step));",
     "return answer(request.asker, std::move(step.decision));"),
    ("decide: a holder that has lost is answered at its next turn", DECIDER,
     "    enqueue(now, reservation->second, request, operation);\n    return pass_on",
     "    answer(request.asker, std::move(step.decision));\n    return pass_on"),
    ("decide: a value that has not arrived is not absent", "gossip/fetch/fetcher.cpp",
     "rewrites && !record.block && locate(", "false && locate("),
    ("confirm: a neighbour that missed a write is skipped", CONFIRMATIONS,
     "missed_[*link] = write;", ""),
    ("confirm: the neighbours are asked at once", REPORTS,
     "question.goal == Goal::copied ? Hlc{~std::uint64_t{0}} : write", "Hlc{}"),
    ("acknowledgements: the writer asks its peers at once", REPORTS,
     "round_.of_all = true;", ""),
    ("acknowledgements: earlier ones are reported at once", REPORTS,
     "if (!report.by_peer.empty()) send(link, report);", ""),
    ("acknowledgements: a large value is awaited", "gossip/replication/streams/sender_heartbeats.cpp",
     "= transfers_.oldest_awaited(link);", "= std::min(Hlc{}, transfers_.oldest_awaited(link));"),
    ("acknowledgements: a value that is not pulled is not awaited",
     "gossip/replication/streams/transfers.cpp",
     "  return oldest;", "  return oldest.is_zero() ? last_announced(writer) : oldest;"),
    ("acknowledgements: one of an earlier write does not count", "gossip/wait/waiters.cpp",
     "!member->left && up_to >= write.hlc", "!member->left"),
    ("acknowledgements: an invented write causes no reports", REPORTS,
     "if (message.awaited > store_.clock().last()) return;", ""),
    ("acknowledgements: older neighbours are not asked", REPORTS,
     " && link.peer().version >= protocol_version_of_acknowledgements", ""),
]
