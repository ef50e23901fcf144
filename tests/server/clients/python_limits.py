"""Drives limits, django-redis' incr and the locks of redis-py. See ../test_frameworks.py."""
import sys

ATTEMPTS = range(60)


def limits_window(port):
    import limits.storage
    import limits.strategies
    storage = limits.storage.RedisStorage(f"redis://127.0.0.1:{port}")
    limiter = limits.strategies.FixedWindowRateLimiter(storage)
    yield
    yield sum(limiter.hit(limits.parse("100/hour"), "user") for _ in ATTEMPTS)


def django_incr(port):
    import django.conf
    import django.core.cache
    import django_redis  # noqa: F401
    django.conf.settings.configure(CACHES={
        "default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://127.0.0.1:{port}/1"}})
    cache = django.core.cache.cache

    def hit():
        cache.add("hits", 0, timeout=3600)
        return cache.incr("hits") <= 100
    yield
    yield sum(hit() for _ in ATTEMPTS)
    assert 3000 < cache.ttl("hits") <= 3600


def redis_py_lock(port):
    import redis
    client = redis.Redis("127.0.0.1", port)
    yield
    held = [lock for i in ATTEMPTS if (lock := client.lock(f"job:{i}", timeout=600)).acquire(blocking=False)]
    yield len(held)
    for lock in held:
        assert lock.extend(600) and client.ttl(lock.name) > 900 and lock.reacquire()
        lock.release()


def main():
    tasks = {"limits": limits_window, "django-redis incr": django_incr, "redis-py lock": redis_py_lock}
    steps = tasks[sys.argv[1]](int(sys.argv[2]))
    try:
        next(steps)
    except ModuleNotFoundError:
        sys.exit(77)
    input("ready\n")
    input(f"{next(steps)}\n")
    next(steps, None)


main()
