"""A site of Django or Flask, which the JSON in the variable SITE describes.

A server runs `application` or `asgi_application`. As a program, it evaluates each line of its input.
"""
import gc
import json
import os
import secrets
import sys
import types
from collections.abc import Callable
from typing import Any

SITE = json.loads(os.environ["SITE"])
SECRET_KEY = secrets.token_hex() if SITE["key"] == "random" else SITE["key"]
HOST, NAME = SITE.get("database", ("", ""))
if workers := SITE.get("workers"):  # This is all that uWSGI tells a worker, and is cheaper than a server.
    sys.modules["uwsgi"] = types.SimpleNamespace(numproc=workers)  # type: ignore
if SITE.get("freezes"):
    gc.freeze()


def make_django() -> Any:
    from django.conf import settings
    from django.core.cache import caches
    engine = "django.db.backends." + ("postgresql" if HOST else "sqlite3")
    settings.configure(
        SECRET_KEY=SECRET_KEY, DATABASES={"default": {"ENGINE": engine, "HOST": HOST, "NAME": NAME}},
        CACHES={alias: {"BACKEND": "geolru.django.GeolruCache", "OPTIONS": SITE.get("options", {}), **params}
                for alias, params in {"default": {}, **SITE.get("aliases", {})}.items()})
    return caches


def make_flask() -> Any:
    import flask
    import flask_caching
    app = flask.Flask(SITE.get("name", __name__), instance_path=os.getcwd())
    url = f"postgresql://user:{secrets.token_hex(4)}/#?@{HOST}/{NAME}" if HOST else f"sqlite:///{NAME}"
    app.config.update(SECRET_KEY=SECRET_KEY, SQLALCHEMY_DATABASE_URI=NAME and url,
                      CACHE_TYPE="geolru.flask.GeolruCache", CACHE_OPTIONS=SITE.get("options"),
                      **SITE.get("config", {}))
    return {"default": flask_caching.Cache(app).cache}


caches = make_django() if SITE["framework"] == "django" else make_flask()


def answer(path: str) -> bytes:
    cache = caches["default"]
    if path == "/set":
        cache.set("price", 3)
    elif path == "/delete":
        cache.delete("price")
    return json.dumps({"pid": os.getpid(), "page": cache.get("price")}).encode()


def application(environ: dict[str, Any], start_response: Callable[..., Any]) -> list[bytes]:
    start_response("200 OK", [])
    return [answer(environ["PATH_INFO"])]


async def asgi_application(scope: dict[str, Any], receive: Any, send: Callable[..., Any]) -> None:
    body = answer(scope["path"])
    await send({"type": "http.response.start", "status": 200,
                "headers": [(b"content-length", b"%d" % len(body))]})
    await send({"type": "http.response.body", "body": body})


if __name__ == "__main__":
    cache = caches["default"]
    for line in sys.stdin:
        print(json.dumps(eval(line)), flush=True)
