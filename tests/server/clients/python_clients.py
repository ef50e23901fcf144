"""Drives redis-py, Django's cache and Flask-Caching. See ../test_clients.py."""
import sys
import time

from rig import eventually

MANY = {"b": b"2", "c": b"\x00\xff"}


def expect(read, expected):
    eventually(lambda: read() == expected, repr(expected))


def redis_py(ports):
    import redis
    here, there = (redis.Redis("127.0.0.1", port, client_name="test") for port in ports)
    assert here.set("a", "1") and here.mset(MANY) and here.set("brief", "1", px=200) and here.wait(1, 0) == 1
    assert there.get("a") == b"1" and there.mget(list(MANY)) == list(MANY.values())
    expect(lambda: there.get("brief"), None)
    for transaction in (True, False):
        pipeline = there.pipeline(transaction).set("n", 1, ex=100).incr("n").get("n").delete("n")
        assert pipeline.execute() == [True, 2, b"2", 1]
    assert sorted(there.scan_iter()) == [b"a", b"b", b"c"]
    assert there.client_info()["name"] == "test" and there.info()["role"] == "master"
    assert there.command()["get"]["arity"] == 2

    listener = redis.Redis("127.0.0.1", ports[1], client_name="listener").pubsub()
    listener.subscribe("__redis__:invalidate")
    assert listener.get_message(timeout=60)["type"] == "subscribe"
    assert there.client_tracking_on(there.client_list("pubsub")[0]["id"]) and there.get("b") == b"2"
    here.delete("b")
    assert listener.get_message(timeout=60)["data"] == [b"b"]
    yield
    assert there.get("a") == b"1"


def django_redis(ports):
    import django.conf
    import django.core.cache
    import django_redis  # noqa: F401
    django.conf.settings.configure(CACHES={
        name: {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://127.0.0.1:{port}/1"}
        for name, port in zip(("default", "there"), ports)})
    here, there = django.core.cache.caches["default"], django.core.cache.caches["there"]
    here.set("brief", 1, timeout=0.2)
    here.set("a", {"user": 1}, timeout=None)
    here.set_many(MANY)  # A pipeline.
    expect(lambda: there.get_many(list(MANY)), MANY)
    expect(lambda: there.get("a"), {"user": 1})
    expect(lambda: there.get("brief"), None)
    assert there.ttl("a") is None and there.touch("a", 1000) and 900 < there.ttl("a") <= 1000
    assert there.add("n", 1) and not there.add("n", 5) and there.incr("n") == 2
    assert there.delete_pattern("n*") == 1
    yield
    assert there.get("a") == {"user": 1}
    here.clear()
    expect(lambda: there.get("a"), None)


def flask_caching(ports):
    import flask
    import flask_caching
    import redis  # noqa: F401
    here, there = (flask_caching.Cache(flask.Flask("test"), config={
        "CACHE_TYPE": "RedisCache", "CACHE_REDIS_URL": f"redis://127.0.0.1:{port}/0"}) for port in ports)
    assert here.set("brief", 1, timeout=1) and here.set("a", {"user": 1})
    here.set_many(MANY)  # A pipeline.
    expect(lambda: there.get_many(*MANY), list(MANY.values()))
    expect(lambda: there.get("a"), {"user": 1})
    assert there.add("n", 1) and not there.add("n", 5) and there.delete("n")
    clock = there.memoize(100)(lambda: time.monotonic_ns())
    assert clock() == clock()
    expect(lambda: there.get("brief"), None)
    yield
    assert there.get("a") == {"user": 1}
    assert there.clear()
    expect(lambda: here.get("a"), None)


def main():
    drivers = {"redis-py": redis_py, "django-redis": django_redis, "flask-caching": flask_caching}
    steps = drivers[sys.argv[1]]([int(port) for port in sys.argv[2:]])
    try:
        next(steps)
    except ModuleNotFoundError:
        sys.exit(77)
    input("kill\n")
    next(steps, None)
    print("done")


main()
