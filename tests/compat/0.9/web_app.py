"""An application for gunicorn with version 0.9, which counts its requests in the cache."""
import json
import os

import geolru

cache = geolru.Cache.from_env()


def application(environ, start_response):
    start_response("200 OK", [("Content-Type", "application/json")])
    answer = {"requests": cache.increment("requests"), "worker": os.getpid(), "member": cache.health().member}
    return [json.dumps(answer).encode()]
