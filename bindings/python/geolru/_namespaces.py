"""Namespaces: the entries of one cached function, Django LOCATION or Flask prefix.

A namespace is a tag from a reserved range, which every node remembers exactly. An entry lacks the tag if it
has eight others, if it records that there is no value, or if release 0.2 wrote it. Readers of a namespace
therefore also ask whether the entry predates the tag's last erase, and erase it if so.
"""
from collections.abc import Callable, Iterable

from ._options import Key, WriteToken
from ._replica import Replica

_SCAN_STEP = 1000


def tag_of(kind: str, name: str) -> str:
    return f"geolru.ns:{kind}:{name}"


def erase(replica: Replica, tag: str, prefixes: Iterable[str],
          belongs: Callable[[Key], bool] = lambda key: True) -> WriteToken:
    """Erases the tag, and this node's older entries that have one of the prefixes.

    The second step is for the readers that do not know the namespace, such as workers of release 0.2.
    A follower cannot scan, and skips that step.
    """
    node = replica.node
    token = node.erase_tag(tag)
    for prefix in prefixes if replica.role.has_own_entries else ():
        position: int | None = 0
        while position is not None:
            found, position = node.scan(position, _SCAN_STEP, prefix)
            keys = (each["key"] for each in found)
            if old := tuple(key for key in keys if belongs(key) and node.predates_erase(key, tag)):
                token = node.erase_many(old)
    return token
