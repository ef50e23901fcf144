"""A follower sends a batch of writes in parts, each of which must cross its link within a second."""
import types

import pytest

from geolru import _decisions


@pytest.mark.parametrize("writes_per_second", [200, 1_000, 1_000_000])
def test_the_parts_of_a_batch_follow_the_speed_of_the_link(monkeypatch, writes_per_second):
    link = types.SimpleNamespace(now=0, sent=0, answered=0)
    monkeypatch.setattr(_decisions, "time", types.SimpleNamespace(monotonic=lambda: link.now))
    replica = types.SimpleNamespace(role=types.SimpleNamespace(writes_wait=True), confirms_writes=False)

    def writes():
        write = types.SimpleNamespace(has_ended=lambda: link.answered == link.sent, token=str)
        for link.sent in range(1, 10_001):
            yield write, 0

    parts = []
    for _ in _decisions.written(replica, writes()):
        parts.append(link.sent - link.answered)
        link.now, link.answered = link.now + parts[-1] / writes_per_second, link.sent
    assert sum(parts) == 10_000 and max(parts) < writes_per_second / 2
    assert len(parts) <= 10 + 10_000 / writes_per_second * 10
