"""The works on the peers of the Python interface: cachetools.TTLCache, and Valkey through redis-py."""
import functools
import pickle

import cachetools
import redis

from python_source import TTL, Call


def peer_calls(functions):
    return [Call(work, work, function) for work, function in functions.items()]


def for_batch(function):
    return lambda keys: sum(map(function, keys))


def cachetools_calls(source, entries):
    cache = cachetools.TTLCache(entries, TTL)

    def read(key):
        return cache.get(key) is not None

    def write(key):
        cache[key] = source.value
        return True

    def load(key):
        return not read(key) and write(key)

    def rewrite(key):
        cache[key] = cache[key]
        return True

    def take(key):
        return cache.pop(key, None) is not None

    def increment(key):
        cache[key] = cache.get(key, 0) + 1
        return True

    def cached(work):
        function = cachetools.cached(cache)(lambda key: source.query(work))
        return lambda key: source.loaded_by(function(key))

    return peer_calls({
        "read": read, "contains": lambda key: key in cache, "ttl": lambda key: key in cache,
        "set": write, "overwrite": write, "confirm": write, "update": rewrite, "expire": rewrite,
        "load": load, "add": lambda key: key not in cache and write(key),
        "take": take, "erase": take, "increment": increment, "count": increment,
        "read_many": for_batch(read), "set_many": for_batch(write), "load_many": for_batch(load),
        "erase_many": for_batch(take),
        **{work: cached(work) for work in source.results},
    })


def redis_calls(source, port):
    client = redis.Redis("127.0.0.1", port)
    pipeline = functools.partial(client.pipeline, transaction=False)

    def read(key):
        return client.get(key) is not None

    def write(key):
        return client.set(key, source.value, ex=TTL)

    def write_and_wait(key):
        return pipeline().set(key, source.value, ex=TTL).wait(1, 30_000).execute()[-1]

    def write_many(keys):
        commands = pipeline()
        for key in keys:
            commands.set(key, source.value, ex=TTL)
        return sum(commands.execute())

    def missed_of(keys):
        return [key for key, value in zip(keys, client.mget(keys)) if value is None]

    def rewrite(key):
        held = client.get(key)
        return held is not None and client.set(key, held, ex=TTL)

    def cached(work, key):
        if (held := client.get(key)) is not None:
            return source.loaded_by(pickle.loads(held))
        return source.loaded_by(client.set(key, pickle.dumps(source.query(work)), ex=TTL))

    return peer_calls({
        "read": read, "contains": client.exists, "ttl": lambda key: client.pttl(key) > 0,
        "set": write, "overwrite": write, "wait": write_and_wait, "confirm": write_and_wait,
        "update": rewrite, "expire": lambda key: client.expire(key, TTL),
        "load": lambda key: not read(key) and write(key),
        "add": lambda key: bool(client.set(key, source.value, ex=TTL, nx=True)),
        "take": lambda key: client.getdel(key) is not None, "erase": client.delete,
        "increment": lambda key: client.incr(key) > 0,
        "count": lambda key: pipeline().incr(key).expire(key, TTL, nx=True).execute()[0] > 0,
        "read_many": lambda keys: len(keys) - len(missed_of(keys)), "set_many": write_many,
        "load_many": lambda keys: write_many(missed_of(keys)),
        "erase_many": lambda keys: client.delete(*keys),
        **{work: functools.partial(cached, work) for work in source.results},
    })
