"""Mutants of followers. Each entry is the rule, the file, the text to replace, and its replacement."""

CALLS = "gossip/follow/follower/following_calls.cpp"
LIST = "gossip/follow/follower/write_list.cpp"
WRITES = "gossip/follow/follower/following_writes.cpp"
REPEATED = "gossip/follow/member/repeated_writes.cpp"
LINKS = "gossip/follow/member/follower_links.cpp"

MUTANTS: list[tuple[str, str, str, str]] = [
    ("followers: a write has a deadline", CALLS, "member_time(now) + left)", "member_time(now) + 60 * left)"),
    ("followers: a lost write is listed", CALLS,
     "if (call.is_listed()) list_unanswered(now, call);\n      if", "if"),
    ("followers: a goodbye shows that a call has not run", CALLS,
     "= !is_goodbye &&", "= (is_goodbye || 1) &&"),
    ("followers: an increment is atomic in the region", "gossip/follow/member/serving.cpp",
     "call.operation, call.terms}", "call.operation, {.is_alone = true}}"),
    ("followers: values go with their link", "gossip/follow/follower/following.cpp",
     "if (was_attached) store_.drop_copies(crdt::clear_hash);", ""),
    ("followers: a parting one keeps no copies", "gossip/follow/follower/following.cpp",
     "  answer.has_row = false;\n", ""),
    ("followers: a lagging member is distrusted", "gossip/follow/follower/follower_copies.cpp",
     "lacked_ = seen_;", ""),
    ("followers: a dropped row leaves a notice", "crdt/store/follower_rows.cpp",
     "drop(row, {.hash = row->first.first})", "drop(row, {.hash = KeyHash{1}})"),
    ("followers: a confirmation waits for the notices", LINKS,
     "barrier_.settle(first_awaited,", "barrier_.settle(first_awaited * 0,"),
    ("repetition: an unanswered erase stays an erase", LIST,
     "if (before->meta.deleted) record = {.meta = before->meta};", ""),
    ("repetition: a row is answered once", LIST, "found->second->second.meta = record;", ""),
    ("repetition: a full list drops sets first", LIST,
     "remove(set == rows_.end() ? rows_.begin() : set);", "remove(rows_.begin());"),
    ("repetition: the first member corrects the times", WRITES, "listed_.shift_times(-ahead);", "{}"),
    ("repetition: an atomic call drops the listed value", WRITES,
     "listed_.drop_value(call.hash);", "{}"),
    ("repetition: other calls go behind the last part", WRITES, "if (listed_.has_unsent()) return;", ""),
    ("repetition: the member streams what it holds", REPEATED,
     "if (held && !is_revived && may_be", "if (held && is_revived && may_be"),
    ("repetition: no value is stored below a GC horizon", REPEATED,
     "set.meta.as_of > forgotten_up_to)", "set.meta.as_of > std::min(forgotten_up_to, Hlc{}))"),
    ("repetition: a set supplies the value to its own stub", REPEATED,
     "is_of_call || is_of_repetition", "(is_of_call && false) || is_of_repetition"),
    ("repetition: and to the stub of an earlier repetition", REPEATED,
     "held.as_of == set.meta.as_of", "false"),
    ("repetition: a new stamp has a deadline", "gossip/follow/member/serving.cpp",
     "tick(now.wall) > part.deadline)", "tick(now.wall) < Hlc{})"),
    ("followers: any byte keeps the link", "gossip/member_engine.cpp",
     "follower->heard_at = now.steady;", "static_cast<void>(follower);"),
    ("followers: a frame must end", LINKS, "now.steady - follower.framed_at >= timing::frame_max", "false"),
    ("followers: large values take turns", "gossip/follow/member/postponed_answers.cpp",
     "return unsent < turns_bytes_max &&", "return unsent < 99 * turns_bytes_max &&"),
]
