"""Mutants of the clauses of `compare`, `merge` and `join`, which the merge fuzzer's corpus must notice.

Each entry is the rule, the text to replace, and its replacement.
"""


def order_of(field: str) -> str:
    a, b = field.format("a"), field.format("b")
    return f"  if (const auto order = {a} <=> {b}; order != 0) return order;\n"


def reversed_order_of(field: str) -> str:
    return order_of(field).replace("return order", "return 0 <=> order")


# The fields by which `compare` orders. Each is once ignored and once reversed.
FIELDS = {"version": "{}.meta.version()", "stamp": "{}.meta.stamp", "deletion": "{}.meta.deleted",
          "TTL": "{}.meta.ttl_ms", "value's hash": "value_hash({})", "key": "{}.key", "value": "{}.value"}

COMPARE = [
    *((f"the {name} decides", order_of(field), "") for name, field in FIELDS.items()),
    *((f"the greater {name} wins", order_of(field), reversed_order_of(field))
      for name, field in FIELDS.items()),
    ("the attributes decide", "a.attributes <=> b.attributes", "std::weak_ordering::equivalent"),
    ("the greater attributes win", "a.attributes <=> b.attributes", "b.attributes <=> a.attributes"),
    ("the origin decides before the stamp", order_of("{}.meta.version()"), order_of("{}.meta.as_of")),
    ("a held stub equals its value", "!a.has_value || !b.has_value", "!b.has_value"),
    ("a held value equals its stub", "!a.has_value || !b.has_value", "!a.has_value"),
    ("a value does not beat every erase", order_of("{}.meta.version()"),
     "  if (a.has_value && b.meta.deleted) return std::weak_ordering::greater;\n"
     "  if (b.has_value && a.meta.deleted) return std::weak_ordering::less;\n"
     + order_of("{}.meta.version()")),
]

MERGE = [
    ("something is stored", "if (order > 0) return", "if (true) return"),
    ("some value is stored", "{Merged::Holds::incoming_value}", "{Merged::Holds::incoming_stub}"),
    ("a lesser record loses", "if (order > 0) return", "if (false) return"),
    ("an equal record changes nothing", "order == 0 && !(has_value && awaits_value(held))", "false"),
    ("a value joins its stub", "order == 0 && !(has_value && awaits_value(held))", "order == 0"),
    ("only a usable value joins a stub", "has_value && awaits_value(held)", "awaits_value(held)"),
    ("a held value awaits none", "!held.record.has_value && ", ""),
    ("a stub awaits a value that never came", "held.absence == Absence::never_came || ", ""),
    ("a doubtful stub awaits its value", " || held.absence == Absence::doubtful", ""),
    ("no other stub awaits a value", "held.absence == Absence::doubtful", "true"),
    ("a stub brings no value", "incoming.has_value && !facts.no_space", "!facts.no_space"),
    ("a value that does not fit is dropped", " && !facts.no_space", ""),
    ("an expired value is dropped", " && incoming.meta.expires() > facts.now", ""),
    ("a value expires in its last millisecond", "expires() > facts.now", "expires() >= facts.now"),
    ("a value with an unsafe stamp is dropped", "incoming.meta.stamp.hlc > facts.unsafe_up_to", "true"),
    ("the last unsafe stamp counts", "stamp.hlc > facts.unsafe_up_to", "stamp.hlc >= facts.unsafe_up_to"),
    ("a doubtful value is dropped", " && !is_doubtful(held, incoming, facts)", ""),
    ("a safe version is not doubtful", "  if (incoming.meta.as_of > facts.unsafe_up_to) return false;\n", ""),
    ("the last unsafe version counts", "as_of > facts.unsafe_up_to", "as_of >= facts.unsafe_up_to"),
    ("a current value ends the doubt", "!facts.is_held_current || ", "true || "),
    ("only a current value ends the doubt", "!facts.is_held_current || ", ""),
    ("the doubt about a stub stays", " || !may_keep_value(incoming, facts)", ""),
    ("the doubt about a new tag stays", "return !std::ranges::includes(",
     "return false && std::ranges::includes("),
    ("fewer tags raise no doubt", "std::ranges::includes(", "std::ranges::equal("),
    ("a cleared value is dropped", "incoming.meta.version() > facts.cleared", "true"),
    ("a value of the clear's version is dropped", "version() > facts.cleared", "version() >= facts.cleared"),
    ("a value that a tag erase covers is dropped", "if (facts.is_tag_erased)", "if (false)"),
    ("a stub records a tag erase", "incoming_stub, Absence::tag_erased}", "incoming_stub}"),
    ("a stub records a doubt", "is_doubtful(held, incoming, facts) ?", "false ?"),
    ("a stub records no other doubt", "is_doubtful(held, incoming, facts) ?", "true ?"),
    ("a stub records a lack of space", "facts.no_space.value_or(absence)", "absence"),
]

JOIN = [
    ("a part that only the loser has stays", "&& !us.has_seen(part, them))", "&& false)"),
    ("a part that both have counts once",
     "std::ranges::none_of(ours, std::bind_front(&Part::is_same, &part)) && !us.has_seen(part, them)",
     "true"),
    ("the later copy of a cell wins",
     "us.rank(part) >= them.rank(*copy)", "us.rank(part) <= them.rank(*copy)"),
    ("a part that the other side removed is dropped", "!them.has_seen(part, us)", "true"),
]

BY_NAMED_TESTS: list[tuple[str, list[tuple[str, str, str]], list[str]]] = [
    (f"merge fuzzer: {rule}", [(path, old, new)], ["replay merge"])
    for path, rows in (("crdt/register.cpp", COMPARE), ("crdt/merge.cpp", MERGE),
                       ("crdt/lineage/join.cpp", JOIN))
    for rule, old, new in rows]
