"""Lets a site of Django or Flask share its cache among its own processes, and with nobody else.

All processes of a site know its SECRET_KEY and its database, and derive from them a secret and an address in
127.0.0.0/8. The secret keeps other sites out. The address is needed too, because workers find each other
through whichever process holds their port, and a process of another site would refuse them.
"""
import dataclasses
import hmac
import re
import socket
from collections.abc import Mapping
from typing import Any

from . import _core, _options, _servers, _unshared
from ._cache import Cache
from ._replica import Replica
from ._site_snapshot import FollowedSnapshot, SiteSnapshot

# Not the usual 7400, since a server that listens there on all interfaces holds that port at every address.
_PORT = 7399
_PROBE_SECONDS = 1

_LOOPBACK = re.compile(r"(127(\.\d+){3}|\[::1\]|localhost\.?):(?P<port>\d+)", re.IGNORECASE)
_OPTIONS_OF_A_CLUSTER = ("seeds", "advertise", "secret_file", "tls_certificate")


@dataclasses.dataclass(frozen=True)
class Site:
    """What tells a site from the others on its host. A staging copy often differs only in its database."""

    secret_key: str | bytes = dataclasses.field(repr=False)  # Error reports show local variables.
    database_host: str
    database_name: str

    def _digest(self, purpose: str) -> bytes:
        message = ascii(("geolru", purpose, self.database_host, self.database_name))
        return hmac.digest(_options.as_bytes(self.secret_key), message.encode(), "sha256")

    def secret(self) -> str:
        return self._digest("secret").hex()

    def folder(self, cache_name: str) -> str:
        return self._digest(f"folder {cache_name}")[:8].hex()

    def host(self, cache_name: str = "") -> str:
        """No part is 0, which avoids the addresses in common use, such as 127.0.0.53 and 127.0.1.1."""
        return "127." + ".".join(str(1 + byte % 254) for byte in self._digest(f"host {cache_name}")[:3])


def needs_secret_variable(given: Mapping[str, Any]) -> bool:
    """Returns whether the library would read GEOLRU_SECRET for `listen`, which it does despite `from_env`."""
    has_security = any(map(given.get, ("secrets", "secret_file", "tls", "tls_certificate", "insecure")))
    return not has_security and not _LOOPBACK.fullmatch(_options.text_of("listen", given, False))


def _answers(host: str) -> bool:
    with socket.socket() as probe:
        probe.settimeout(_PROBE_SECONDS)
        return probe.connect_ex((host, _PORT)) == 0


class SiteCache(Cache):
    """A cache whose options `_join` can complete, before the cache's first use."""

    _has_own_cluster = False  # The address is derived from the cache's name, so no other cache is there.
    _name_among_workers: str | None = None  # Set if the other workers of the server should be members too.

    def _join(self, site: Site, name: str, given: Mapping[str, Any]) -> None:
        """Derives the secret and the address, unless the URL, `given` or the variables choose a cluster."""
        if self._has_chosen_cluster(given):
            return
        if not (listen := _options.text_of("listen", given, self._reads_environment)):
            self._join_workers(site, name)
        elif (loopback := _LOOPBACK.fullmatch(listen)) and int(loopback["port"]) != 0:
            # Port 0 is kept, because only nodes that have this one as their seed can find it.
            self._meet_at(f"{site.host()}:{loopback['port']}", site)
            self._name_among_workers = listen if _servers.worker_count() > 1 else None

    def _has_chosen_cluster(self, given: Mapping[str, Any]) -> bool:
        def text_of(option: str) -> str:
            return _options.text_of(option, given, self._reads_environment)

        summary = self._options.summary()
        return bool(self._url or _core.names_in_url(text_of("url").encode(errors="replace"))
                    or summary["follow"] or summary["has_secrets"] or given.get("clock")
                    or _options.is_true(text_of("insecure")) or any(map(text_of, _OPTIONS_OF_A_CLUSTER)))

    def _join_workers(self, site: Site, name: str) -> None:
        """Without `listen`, workers are the members. Other processes follow them, or else stay local."""
        host, workers = site.host(name), _servers.worker_count()
        directory = self._options.summary()["snapshot_dir"]
        snapshot = SiteSnapshot(directory, site.folder(name), workers > 0) if directory else None
        if snapshot and not (workers > 1 or snapshot.exists()):
            snapshot = None
        # While no worker runs, a command opens their snapshot, or they would later serve what it has erased.
        is_member = workers > 0 or bool(snapshot and not snapshot.has_worker())
        if not (workers > 1 or (snapshot and is_member) or _answers(host)):
            return
        self._meet_at(f"{host}:{_PORT}", site)
        # A server's only worker must not follow, since the members may be the workers that it replaces.
        self._options.set("serve_followers" if is_member else "follow", "true")
        if snapshot and is_member:
            self._snapshots = snapshot
            # No member can have run since the last one saved, so the snapshot need not await a crashed one.
            self._options.set("serve_unconfirmed_snapshot", "true")
            if not _answers(host):
                self._options.set("connect_timeout", "1s")
        elif snapshot:
            self._snapshots = FollowedSnapshot(snapshot)
        self._has_own_cluster = True
        self._name_among_workers = name if workers > 1 else None

    def _meet_at(self, address: str, site: Site) -> None:
        self._options.set("listen", address)
        self._options.set("secrets", site.secret())

    def _open(self, is_closed: bool) -> Replica:
        is_first = not self._opened()
        replica = super()._open(is_closed)
        if self._name_among_workers and is_first and not is_closed:
            _unshared.warn_if_alone(replica, self._name_among_workers,
                                    "give all workers the same SECRET_KEY and database. If they have those, "
                                    "another program holds their port, so set listen to another one")
        return replica
