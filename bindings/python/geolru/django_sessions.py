"""A session engine for Django that never takes an outage for a logout.

    SESSION_ENGINE = "geolru.django_sessions"

A session cannot be loaded again, so a miss ends it. This engine therefore fetches from all regions. If
nobody answers within 5 s, it raises geolru.Unreachable, so Django answers 500 and keeps the cookie.

The keys and values are those of Django's cache engine, so a change of engine keeps all sessions. With either
engine, a save loses to a concurrent logout. It can still undo a logout that a partition delays by more than
three days (or `max_ttl` / 16), or that follows the session's creation within 2 ms, or within `max_drift` if
clocks differ.
"""
from typing import Any

from asgiref.sync import sync_to_async  # type: ignore
from django.contrib.sessions.backends import base, cache  # type: ignore
from django.core.exceptions import ImproperlyConfigured  # type: ignore

from ._decisions import Steps
from .django import GeolruCache, session_prefixes


class SessionStore(cache.SessionStore):  # type: ignore
    def __init__(self, session_key: str | None = None) -> None:
        super().__init__(session_key)
        configured = self._cache  # type: ignore
        if not isinstance(configured, GeolruCache):
            raise ImproperlyConfigured("geolru.django_sessions needs a SESSION_CACHE_ALIAS whose BACKEND is "
                                       "geolru.django.GeolruCache")
        self._cache = configured._for_sessions()
        self._missed_key: str | None = None  # The cookie's key after a miss. Another node may still hold it.
        session_prefixes.add(self.cache_key_prefix)

    def _loaded(self, data: Any) -> Any:
        if data is not None:
            return data
        self._missed_key, self._session_key = self.session_key, None
        return {}

    def load(self) -> Any:
        """The inherited method takes any error for a miss."""
        return self._loaded(self._cache.get(self.cache_key))

    async def aload(self) -> Any:
        return self._loaded(await self._cache.aget(self.cache_key))

    def _delete(self, session_key: str | None) -> Steps[None]:
        keys = (self.session_key, self._missed_key) if session_key is None else (session_key,)
        if made := [self._cache._key(self.cache_key_prefix + key, None) for key in keys if key]:
            yield from self._cache._entries.end_sessions(made)

    def delete(self, session_key: str | None = None) -> None:
        self._cache._entries.run(self._delete(session_key))

    async def adelete(self, session_key: str | None = None) -> None:
        await self._cache._entries.arun(self._delete(session_key))

    def save(self, must_create: bool = False) -> None:
        if must_create or self.session_key is None:
            super().save(must_create)
            return
        key = self.cache_key  # Loading a session that is gone would replace its key.
        if not self._cache.replace(key, self._get_session(), self.get_expiry_age()):
            raise base.UpdateError

    async def asave(self, must_create: bool = False) -> None:
        if not hasattr(cache.SessionStore, "asave"):  # Sessions are asynchronous since Django 5.1.
            await sync_to_async(self.save)(must_create)
        elif must_create or self.session_key is None:
            await super().asave(must_create)
        elif not await self._cache.areplace(await self.acache_key(), await self._aget_session(),
                                            await self.aget_expiry_age()):
            raise base.UpdateError
