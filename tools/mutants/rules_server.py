"""Mutants of geolru-server. Each entry is the rule, its changes, and the tests that must all fail."""

SLACK = "server test_session_slack.py::"

BY_NAMED_TESTS: list[tuple[str, list[tuple[str, str, str]], list[str]]] = [
    ("server: a skipped renewal needs a session that is still current",
     [("server/handler/overlapped_commands.cpp", " || !node_.cache.is_current(*lane.draft->seen())", "")],
     [SLACK + "test_a_logout_between_the_read_and_the_answer_ends_a_skipped_renewal"]),
    ("server: a stall since the last pulse ends being in step",
     [("server/handler/sync_monitor.hpp", " && now <= stalls_at_", "")],
     [SLACK + "test_a_server_that_has_stalled_since_its_last_pulse_asks_the_decider"]),
    ("server: a script holds the session whose renewal it skips",
     [("server/handler/holds.cpp", "return !node_.cache.is_alone() &&", "return false &&")],
     [SLACK + "test_a_script_that_skips_a_renewal_first_asks_the_decider_of_the_session"]),
]
