"""The manual's recipe for redis-py, when a server's machine drops all packets."""
import contextlib
import os
import pathlib
import re
import types

import pytest

from relay import Relay
from rig import Process, eventually, reserved_port
from support import HERE, in_thread
from test_servers import stack  # noqa: F401

SERVER = pathlib.Path(os.environ["GEOLRU_TEST_BUILD"]) / "server/geolru-server"
RECIPE = re.search(r"```python\n(servers = .*?)```",
                   (HERE / "../../docs/operations/deployment.md").read_text("utf-8"), re.S)[1]


def test_a_client_leaves_a_silent_machine(stack, tmp_path):  # noqa: F811
    redis = pytest.importorskip("redis")
    if not SERVER.exists():
        pytest.skip("the server is not built")
    relays = []
    for number in range(2):
        port = stack.enter_context(reserved_port())
        relays.append(stack.enter_context(contextlib.closing(Relay(port))))
        server = stack.enter_context(Process(
            [SERVER, "--bind", "127.0.0.1", "--port", port, "--password", "secret",
             "--sentinel-name", "cache", "--sentinel-announce", relays[-1].address],
            log=tmp_path / f"{number}.log"))
        eventually(lambda: "is serving" in server.log(), "the start")
    in_order = types.SimpleNamespace(sample=lambda *_: [("127.0.0.1", relay.port) for relay in relays])
    names = {"redis": redis, "random": in_order, "password": "secret"}
    exec(RECIPE, names)
    client = names["client"]
    assert client.set("server", "first")
    relays[0].drop_packets()

    def read_with_one_retry():
        with contextlib.suppress(redis.TimeoutError):
            return client.get("server")
        return client.get("server")

    # The two servers are not linked, so the miss comes from the second.
    assert in_thread(read_with_one_retry).result(30) is None
