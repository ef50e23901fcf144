"""A back end for Flask-Caching.

    import flask
    import flask_caching

    app = flask.Flask(__name__)
    app.config.from_prefixed_env()  # Reads FLASK_SECRET_KEY.
    cache = flask_caching.Cache(app, config={"CACHE_TYPE": "geolru.flask.GeolruCache"})

The workers of a site on one host then share their cache. To use a cluster, set CACHE_GEOLRU_URL to its URL,
such as "geolru://eu-a,eu-b/shop?region=eu-west", and put its secret into GEOLRU_SECRET.

CACHE_OPTIONS are the arguments of geolru.Cache.from_url, or without a URL those of geolru.Cache.from_env.
With `"from_env": False`, the `GEOLRU_` variables are ignored.
Other options, such as those left over from Redis, are logged and ignored.
"""
import datetime
import os
import re
from collections.abc import Mapping
from typing import Any

from flask_caching.backends.base import BaseCache  # type: ignore

from . import _backend, _namespaces, _options
from ._cache import Cache
from ._process import logger
from ._replica import MISSING
from ._sites import Site

Timeout = float | datetime.timedelta | None

_PYTHON_OPTIONS = ("clock", "codec", "from_env", "loader", "log", "tls")
# Flask-Caching passes these to every back end.
_COMMON_OPTIONS = ("ignore_delete_many_errors", "ignore_errors")

# SQLAlchemy's URLs, in which a password may have characters that `urllib.parse` takes for delimiters.
_DATABASE_URL = re.compile(r"(?P<dialect>\w+)[^:]*://([^:/]*(:[^@]*)?@)?(?P<host>\[.*?\]|[^/:?]*)[^/?]*"
                           r"/?(?P<name>[^?]*)")


def _site_of(app: Any, config: Mapping[str, Any]) -> Site | None:
    """Returns None without a SECRET_KEY, and for an application under test, which must not join its site."""
    if not config.get("SECRET_KEY") or config.get("TESTING"):
        return None
    url = _DATABASE_URL.match(str(config.get("SQLALCHEMY_DATABASE_URI") or ""))
    host, name = url.group("host", "name") if url else ("", "")
    if url and url["dialect"] == "sqlite":  # Flask-SQLAlchemy looks for the file in the instance folder.
        name = os.path.realpath(os.path.join(getattr(app, "instance_path", ""), name))
    return Site(config["SECRET_KEY"], host, name)


def _known(options: Mapping[str, Any]) -> dict[str, Any]:
    known = {*_options.option_names(), *_PYTHON_OPTIONS}
    for name in options.keys() - known - set(_COMMON_OPTIONS):
        logger.warning("CACHE_OPTIONS: %s is ignored, because it is not an option; %s", name,
                       _options.advice_for(name))
    return {name: value for name, value in options.items() if name in known}


class GeolruCache(BaseCache):  # type: ignore
    """`add` and `inc` are atomic within a healthy region. `cache` is the underlying geolru.Cache."""

    def __init__(self, default_timeout: int = 300, key_prefix: str = "", geolru_url: str | None = None,
                 *, _site: Site | None = None, _application: str = "", **options: Any) -> None:
        super().__init__(default_timeout=default_timeout)  # type: ignore
        self._prefix = key_prefix
        namespace = _namespaces.tag_of("flask", key_prefix)
        # A view's key has only its path, so two applications of one site must not meet at one address.
        name = f"{namespace} of {_application}"
        self.cache: Cache = _backend.make_site_cache(_known(options), geolru_url or None, _site, name)
        self._entries = _backend.Backend(self.cache, namespace)

    @classmethod
    def factory(cls, app: Any, config: Mapping[str, Any], args: list[Any],
                kwargs: Mapping[str, Any]) -> "GeolruCache":
        options: dict[str, Any] = {"key_prefix": config.get("CACHE_KEY_PREFIX") or "",
                                   "geolru_url": config.get("CACHE_GEOLRU_URL"), **kwargs}
        return cls(*args, _site=_site_of(app, config), _application=getattr(app, "name", ""), **options)

    def _key(self, key: Any) -> str:
        return f"{self._prefix}{key}"

    def _ttl(self, timeout: Timeout) -> float:
        seconds = self.default_timeout if timeout is None else timeout
        if isinstance(seconds, datetime.timedelta):
            seconds = seconds.total_seconds()
        return float(seconds) or _backend.FOR_EVER

    def get(self, key: str) -> Any:
        found = self._entries.hit(made := self._key(key))
        return self.get_many(key)[0] if found is None else found.get(made)

    def get_many(self, *keys: str) -> list[Any]:
        found = self._entries.run(self._entries.get_many([self._key(key) for key in keys]))
        return [found.get(self._key(key)) for key in keys]

    def has(self, key: str) -> bool:
        return bool(self._entries.run(self._entries.get_many([self._key(key)])))

    def set(self, key: str, value: Any, timeout: Timeout = None) -> bool:
        return bool(self.set_many({key: value}, timeout))

    def set_many(self, mapping: Mapping[str, Any], timeout: Timeout = None) -> list[str]:
        entries = {self._key(key): value for key, value in mapping.items()}
        refused = self._entries.run(self._entries.store(entries, self._ttl(timeout)))
        return [key for key in mapping if self._key(key) not in refused]

    def add(self, key: str, value: Any, timeout: Timeout = None) -> bool:
        return self._entries.run(self._entries.add(self._key(key), value, self._ttl(timeout)))

    def inc(self, key: str, delta: int = 1) -> Any:
        number = self._entries.run(self._entries.increment(self._key(key), delta, 0, self._ttl(None)))
        return None if number is MISSING else number

    def dec(self, key: str, delta: int = 1) -> Any:
        return self.inc(key, -delta)

    def delete(self, key: str) -> bool:
        return self._entries.run(self._entries.delete(self._key(key)))

    def delete_many(self, *keys: str) -> list[str]:
        """Erases all keys. The inherited method would stop at the first one that this node lacks."""
        self._entries.run(self._entries.delete_many([self._key(key) for key in keys]))
        return list(keys)

    def clear(self) -> bool:
        """Removes the entries of this CACHE_KEY_PREFIX."""
        self._entries.clear()
        return True
