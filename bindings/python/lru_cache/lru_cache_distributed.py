"""A least-recently-used cache with expiration that replicates to other processes and regions."""
import datetime
import os
from collections.abc import Callable, Sequence
from typing import Any

from geolru import Duration, _options

from .lru_cache import DEFAULT_CAPACITY, DEFAULT_EXPIRATION, LRUCache

Address = Sequence[str | int] | str | int

_CREDENTIALS = ("secrets", "secret_file", "tls", "tls_certificate")


class LRUCacheDistributed(LRUCache):
    """An LRUCache whose writes reach all connected nodes. Values must suit msgpack.

    The constructor returns when the node has the cluster's values, or has found no peer in time. Links use
    the secret in the environment variable GEOLRU_SECRET, which is required for addresses beyond loopback.
    Give each site its own region, in GEOLRU_REGION or the argument `region`, because a miss waits for the
    nodes of its region.

    Args:
        connection_timeout: How long to wait for the remote node, in milliseconds. It is retried afterwards.
        remote_address: Host and port of a node to connect to.
        local_address: Host and port at which to accept connections. An empty host means all interfaces.
        options: Further arguments of geolru.Cache, such as `region` or `codec`.
    """

    def __init__(self, load_callback: Callable[[Any], Any] | None = None,
                 maximum_capacity: int | None = DEFAULT_CAPACITY,
                 expiration_time: Duration | None = DEFAULT_EXPIRATION,
                 connection_timeout: float | datetime.timedelta = 3600, remote_address: Address | None = None,
                 local_address: Address | None = None, **options: Any) -> None:
        if isinstance(connection_timeout, datetime.timedelta):
            connection_timeout = connection_timeout.total_seconds() * 1000
        if not float(connection_timeout) > 0:
            raise ValueError(f"connection_timeout is {connection_timeout}; make it positive, in milliseconds")
        secret = os.environ.get("GEOLRU_SECRET", "")
        if secret.strip() and not any(name in options for name in _CREDENTIALS):
            options["secrets"] = [secret]
        if options.get("region") is None:
            options["region"] = _options.variable("region") or None
        network = {"connect_timeout": float(connection_timeout) / 1000, "listen": local_address,
                   "seeds": [remote_address] if remote_address else None}
        try:
            self._open(load_callback, maximum_capacity, expiration_time, {**network, **options})
        except ValueError as error:
            if "not on loopback" not in str(error):
                raise
            raise ValueError(
                "remote_address or local_address is beyond loopback, so a secret is required: set the "
                "environment variable GEOLRU_SECRET to the same value on every node, for example to the "
                "output of `openssl rand -base64 32`") from error
        is_ready_alone = self.cache._own().role.is_ready_alone
        self.cache.wait_ready(None if is_ready_alone else float(connection_timeout) / 1000)
