"""A session engine for Django whose saves never undo a logout.

    SESSION_ENGINE = "geolru.django_sessions"

Django's cache engine reads a session and then sets it, so a request that races with a logout brings the
session back. This engine uses the same keys and values, so a change of engine keeps all sessions.

A session cannot be loaded again, so a miss ends it. This engine therefore fetches from all regions.
"""
from asgiref.sync import sync_to_async  # type: ignore
from django.contrib.sessions.backends import base, cache  # type: ignore
from django.core.exceptions import ImproperlyConfigured  # type: ignore

from .django import GeolruCache, session_prefixes


class SessionStore(cache.SessionStore):  # type: ignore
    def __init__(self, session_key: str | None = None) -> None:
        super().__init__(session_key)
        configured = self._cache  # type: ignore
        if not isinstance(configured, GeolruCache):
            raise ImproperlyConfigured("geolru.django_sessions needs a SESSION_CACHE_ALIAS whose BACKEND is "
                                       "geolru.django.GeolruCache")
        self._cache = configured._with_reach("everywhere")
        session_prefixes.add(self.cache_key_prefix)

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
