"""The application that the tests of pre-fork servers run. Its cache is made at import."""
import json
import os
import uuid

import geolru

cache = geolru.Cache.from_env(connect_timeout=60)
if os.environ.get("USE_AT_IMPORT"):
    cache.wait_ready()


@cache.cached(ttl=600)
def page(name):
    return f"{name} {uuid.uuid4()}"


def application(environ, start_response):
    action, _, name = environ["PATH_INFO"].strip("/").partition("/")
    answer = {"pid": os.getpid(), "ready": cache.wait_ready(0), "linked": cache.stats().members_linked,
              "members": cache.stats().members}
    if action == "page":
        answer["page"] = page(name)
    elif action == "peek":
        answer["page"] = cache.get(page.cache_key(name))
    elif action == "invalidate":
        page.invalidate(name)
    elif action == "address":
        answer["address"] = next(member.address for member in cache.members() if member.self)
    start_response("200 OK", [("Content-Type", "application/json")])
    return [json.dumps(answer).encode()]
