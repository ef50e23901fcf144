"""The application that the tests of reloads run. As in any Django site, only a request touches its cache."""
import json
import os

from django.conf import settings
from django.core.cache import caches

settings.configure(CACHES={"default": {"BACKEND": "geolru.django.GeolruCache", "LOCATION": "sessions"}})
KEYS = [f"session:{number}" for number in range(100)]


def application(environ, start_response):
    if environ["PATH_INFO"] == "/login":
        caches["default"].set_many(dict.fromkeys(KEYS, "Ada"))
    start_response("200 OK", [("Content-Type", "application/json")])
    return [json.dumps({"pid": os.getpid(), "sessions": len(caches["default"].get_many(KEYS))}).encode()]
