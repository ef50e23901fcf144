"""Mutants of followers. Each entry is the rule, the file, the text to replace, and its replacement."""

CALLS = "gossip/follow/following_calls.cpp"
LINKS = "gossip/follow/follower_links.cpp"

MUTANTS: list[tuple[str, str, str, str]] = [
    ("followers: a write has a deadline", CALLS, "member_time(now) + left)", "member_time(now) + 60 * left)"),
    ("followers: a lost write is listed", CALLS,
     "if (call.is_listed()) list_unanswered(now, call);\n      if", "if"),
    ("followers: a goodbye shows that a call has not run", CALLS,
     "= !is_goodbye &&", "= (is_goodbye || 1) &&"),
    ("followers: an increment is atomic in the region", "gossip/follow/serving.cpp",
     "call.operation, call.terms}", "call.operation, {.is_alone = true}}"),
    ("followers: values go with their link", "gossip/follow/following.cpp",
     "if (was_attached) store_.drop_copies(crdt::clear_hash);", ""),
    ("followers: a lagging member is distrusted", "gossip/follow/follower_copies.cpp",
     "lacked_ = seen_;", ""),
    ("followers: a dropped row leaves a notice", "crdt/store/follower_rows.cpp",
     "drop(row, {.hash = row->first.first})", "drop(row, {.hash = KeyHash{1}})"),
    ("followers: a confirmation waits for the notices", LINKS,
     "barrier_.settle(first_awaited,", "barrier_.settle(first_awaited * 0,"),
]
