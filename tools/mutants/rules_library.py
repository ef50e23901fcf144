"""Mutants of the library's loads and atomic calls."""

KEY_LOAD = "lib/load/key_load.cpp"
FLIGHTS = "lib/load/flights.cpp"
MEMBER_LOAD = "lib/load/member_load.cpp"
OPERATIONS = "lib/atomic/operations.cpp"

# Seeds of the swarm catch these. Each entry is the rule, the file, the text to replace, and its replacement.
MUTANTS: list[tuple[str, str, str, str]] = [
    ("library: a sharer gives up after wait_at_most", KEY_LOAD,
     "deadline_after(core_.port, options.wait_at_most)", "no_deadline"),
    ("library: a result has the caller's terms", KEY_LOAD,
     "core_.policy.for_load(loaded_->options)", "core_.policy.for_load({})"),
    ("library: nobody joins a load that a write has overtaken", FLIGHTS,
     "store_.is_current(flight.load_)", "true"),
    ("library: a stored result is streamed", MEMBER_LOAD,
     "(!written)", "(true)"),
    ("library: modify writes only over the value that it saw", OPERATIONS,
     "crdt::Operation::Condition::unchanged", "crdt::Operation::Condition::always"),
    ("library: a confirmation waits for the neighbours", OPERATIONS,
     "wanted_.write.hlc.is_zero()", "true"),
    ("library: a count adds the cells of other regions", OPERATIONS,
     "crdt::parse_decimal(other_values_[i]->view()).value_or(0)", "0"),
    ("library: a count keeps its window", OPERATIONS,
     "std::to_string(now / window)", "std::to_string(now.count())"),
    ("library: a call ends when its cache closes", "lib/async/waits.hpp",
     "!waits_.over_", "true"),
]

# Each entry is the rule, its changes, and the tests that must fail.
BY_NAMED_TESTS: list[tuple[str, list[tuple[str, str, str]], list[str]]] = [
    ("library: a declared lag dates a result",
     [(KEY_LOAD, "lag == crdt::Ms::zero()", "true")],
     ["lib source: a lag stands in"]),
    ("library: so does a loader's as_of",
     [(KEY_LOAD, "(loaded_ && loaded_->as_of)\n", "(false)\n")],
     ["lib source: a value from before"]),
    ("library: a stale value has not been replaced",
     [(KEY_LOAD, "core_.store.is_current(seat_.load->begun())", "true")],
     ["lib follower: a stale value that it cannot hold"]),
    ("library: a load asks for the lease",
     [(MEMBER_LOAD, "(uses_leases())", "(false)")],
     ["lib region: of all callers on all nodes"]),
    ("library: modify goes on after a conflict",
     [(OPERATIONS, "last_.outcome != Outcome::conflict", "true")],
     ["lib atomic: three nodes lose no increment"]),
    ("library: a follower's update writes only over the value that it saw",
     [("lib/role/follower_operations.cpp", "crdt::Operation::Condition::unchanged",
       "crdt::Operation::Condition::always")],
     ["lib follower: an update begins again"]),
]
