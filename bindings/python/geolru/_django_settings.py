"""Reads Django's settings for the back end."""
import os
import re
import sys
from collections.abc import Mapping
from typing import Any

from django.conf import settings  # type: ignore
from django.core.exceptions import ImproperlyConfigured  # type: ignore
from django.utils.encoding import force_bytes  # type: ignore

from . import _core
from ._sites import Site

Params = Mapping[str, Any]
"""An entry of CACHES."""

_MANAGEMENT_PROGRAM = re.compile(r"(^|/)(manage|django-admin|django/__main__)(\.py)?$")


def location_of(params: Params) -> str:
    """LOCATION may be a list of servers."""
    location = params.get("LOCATION") or ()
    return ",".join(str(each).strip() for each in ([location] if isinstance(location, str) else location))


def _names_in_url(params: Params) -> tuple[str, bytes] | None:
    """Returns the cluster and the fragment, if LOCATION is a worker's URL."""
    return _core.names_in_url(os.fsencode(location_of(params)))


def url_of(params: Params) -> str | None:
    return location_of(params) if _names_in_url(params) else None


def name_of(params: Params) -> str:
    """Returns the name of the entries that `clear` removes."""
    names = _names_in_url(params)
    return names[1].decode(errors="replace") if names else location_of(params)


def may_share_cluster(one: Params, other: Params) -> bool:
    """Ignores the variables, so that all regions come to the same answer."""
    def cluster_of(params: Params) -> Any:
        names = _names_in_url(params)
        return options_of(params).get("cluster", names and names[0] or None)

    clusters = {cluster_of(one), cluster_of(other)}
    return len(clusters) == 1 or None in clusters and bool(url_of(one) or url_of(other))


def options_of(params: Params) -> dict[str, Any]:
    options = {name.lower(): value for name, value in (params.get("OPTIONS") or {}).items()}
    options.pop("cull_frequency", None)
    if "max_entries" in options:
        options["capacity_entries"] = options.pop("max_entries")
    return options


def site() -> Site | None:
    """Returns None if there is no SECRET_KEY."""
    try:
        secret_key = force_bytes(settings.SECRET_KEY or "")
    except ImproperlyConfigured:
        return None
    database = settings.DATABASES.get("default", {})
    name = str(database.get("NAME") or "")
    if name and re.search("sqlite|spatialite", database.get("ENGINE", "")):
        name = os.path.realpath(name)
    return Site(secret_key, str(database.get("HOST") or ""), name) if secret_key else None


def has_test_environment() -> bool:
    """Returns whether a test runner has called Django's `setup_test_environment`."""
    utils = sys.modules.get("django.test.utils")
    return utils is not None and hasattr(getattr(utils, "_TestState", None), "saved_data")


def is_under_test() -> bool:
    """Also covers the time before the test environment, in which a runner loads the applications."""
    is_test_command = sys.argv[1:2] == ["test"] and _MANAGEMENT_PROGRAM.search(sys.argv[0])
    return bool(is_test_command or "pytest_django.plugin" in sys.modules or has_test_environment())
