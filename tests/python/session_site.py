"""A Django site with logins and locks, whose workers follow the members that the environment names."""
import json
import os

import django
from django.conf import settings
from django.contrib.sessions.middleware import SessionMiddleware
from django.core.cache import cache
from django.http import HttpRequest, HttpResponse

import geolru


def serve(view, cookie=None):
    """Returns the result of `view(session)` or "error", and the cookie that the browser has afterwards."""
    request = HttpRequest()
    request.COOKIES = {"sessionid": cookie} if cookie else {}
    try:
        response = SessionMiddleware(lambda each: HttpResponse(str(view(each.session))))(request)
    except geolru.Unreachable:
        return "error", cookie
    return response.content.decode(), response.cookies["sessionid"].value if response.cookies else cookie


def log_in(session):
    session.cycle_key()
    session["user"] = "Ada"


def who(session):
    return session.get("user")


def browse(session):
    session["pages"] = session.get("pages", 0) + 1
    return who(session)


def log_out(session):
    who(session)
    session.flush()


def application(environ, start_response):
    _, action, name = environ["PATH_INFO"].split("/")
    answer = (cache.add(name, 1, 3600), None) if action == "lock" else serve(globals()[action], name)
    start_response("200 OK", [])
    return [json.dumps({"pid": os.getpid(), "result": answer[0], "cookie": answer[1]}).encode()]


if "SERVER_SOFTWARE" in os.environ:
    settings.configure(SECRET_KEY="test", SESSION_ENGINE="geolru.django_sessions", SESSION_COOKIE_AGE=3600,
                       CACHES={"default": {"BACKEND": "geolru.django.GeolruCache"}})
    django.setup()
