"""Namespaces: the entries of one cached function, Django LOCATION or Flask prefix.

A namespace is a tag from a reserved range, which every node remembers exactly. An entry lacks the tag if it
has eight others, or if it records that there is no value. Readers of a namespace therefore also ask whether
the entry predates the tag's last erase, and erase it if so.
"""
from ._options import WriteToken
from ._replica import Replica

_SCAN_STEP = 1000


def tag_of(kind: str, name: str) -> str:
    return f"geolru.ns:{kind}:{name}"


def erase(replica: Replica, tag: str, prefix: str | None) -> WriteToken:
    """Erases the tag, and this node's older entries whose keys have the prefix.

    The second step removes entries that lack the tag, which a plain `get` would still find, and so would a
    node that joins after the cluster has forgotten the erase. A follower cannot scan, and skips that step.
    """
    node = replica.node
    token = node.erase_tag(tag)
    if prefix is None or not replica.role.has_own_entries:
        return token
    position: int | None = 0
    while position is not None:
        found, position = node.scan(position, _SCAN_STEP, prefix)
        if old := tuple(each["key"] for each in found if node.predates_erase(each["key"], tag)):
            token = node.erase_many(old)
    return token
