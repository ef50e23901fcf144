"""The calls of the Python interface."""
import itertools

import geolru

from python_source import TTL, Call

PATIENCE = 30


def unchanged(value):
    return value


def reads(cache, source):
    def get_item(key):
        try:
            return cache[key] is not None
        except KeyError:
            return False

    return [
        Call("get", "read", lambda key: cache.get(key) is not None),
        Call("getitem", "read", get_item),
        Call("fetch", "read", lambda key: cache.fetch(key) is not None),
        Call("fetch with a timeout", "read", lambda key: cache.fetch(key, timeout=PATIENCE) is not None),
        Call("fetch_many", "read_many", lambda keys: len(cache.fetch_many(keys))),
        Call("get_many", "read_many", lambda keys: len(cache.get_many(keys))),
        Call("contains", "contains", lambda key: key in cache),
        Call("ttl", "ttl", lambda key: cache.ttl(key) is not None),
        Call("get_or_load", "load", lambda key: source.loaded_by(cache.get_or_load(key, source.load))),
        Call("get_or_load_many", "load_many",
             lambda keys: source.loaded_by(cache.get_or_load_many(keys, source.load_many))),
    ]


def writes(cache, value):
    def set_item(key):
        cache[key] = value
        return True

    def delete_item(key):
        del cache[key]
        return True

    return [
        Call("set", "set", lambda key: bool(cache.set(key, value))),
        Call("set with a tag", "set", lambda key: bool(cache.set(key, value, tags="tag"))),
        Call("setitem", "set", set_item),
        Call("set_many", "set_many", lambda keys: cache.set_many(dict.fromkeys(keys, value)) and len(keys)),
        Call("update", "update", lambda key: bool(cache.update(key, unchanged))),
        Call("touch", "expire", lambda key: cache.touch(key, TTL)),
        Call("erase", "erase", lambda key: bool(cache.erase(key))),
        Call("delitem", "erase", delete_item),
        Call("erase_many", "erase_many", lambda keys: cache.erase_many(keys) and len(keys)),
        Call("erase_tag", "erase_tag", lambda tag: bool(cache.erase_tag(tag))),
        Call("clear", "clear", lambda _: bool(cache.clear())),
        Call("set and wait", "wait", lambda key: cache.wait(cache.set(key, value), 0, neighbours=1)),
        Call("set and confirm", "confirm", lambda key: cache.confirm(cache.set(key, value))),
        Call("set and wait_applied", "overwrite", lambda key: cache.wait_applied(cache.set(key, value))),
        Call("add", "add", lambda key: cache.add(key, value)),
        Call("take", "take", lambda key: cache.take(key) is not None),
        Call("increment", "increment", lambda key: cache.increment(key) > 0),
        Call("expire", "expire", lambda key: cache.expire(key, TTL)),
        Call("modify", "update", lambda key: cache.modify(key, unchanged) is not None),
        Call("count", "count", lambda key: cache.count(key, 1, TTL) > 0),
    ]


def awaited(name, work, start, count=bool):
    """Returns a call that awaits `start(key)`, and passes the result to `count`."""
    async def run(key):
        return count(await start(key))
    return Call(name, work, run)


def async_calls(cache, source):
    value = source.value
    # aset, aerase and aerase_tag always wait for the neighbours, unlike their blocking forms.
    return [
        awaited("afetch", "read", cache.afetch),
        awaited("afetch_many", "read_many", cache.afetch_many, len),
        awaited("aget_or_load", "load", lambda key: cache.aget_or_load(key, source.aload), source.loaded_by),
        awaited("aset", "confirm", lambda key: cache.aset(key, value)),
        awaited("aerase", "erase", cache.aerase),
        awaited("aerase_tag", "erase_tag", cache.aerase_tag),
        awaited("atouch", "expire", lambda key: cache.atouch(key, TTL)),
        awaited("set and aconfirm", "confirm", lambda key: cache.aconfirm(cache.set(key, value))),
        awaited("aadd", "add", lambda key: cache.aadd(key, value)),
        awaited("atake", "take", cache.atake),
        awaited("aincrement", "increment", cache.aincrement),
        awaited("aexpire", "expire", lambda key: cache.aexpire(key, TTL)),
        awaited("amodify", "update", lambda key: cache.amodify(key, unchanged)),
        awaited("acount", "count", lambda key: cache.acount(key, 1, TTL)),
    ]


def cached_calls(cache, source):
    @cache.cached(ignore="source")
    def string(key):
        return source.query("cached_string")

    @cache.cached(ignore="source")
    def row(key):
        return source.query("cached_dict")

    @cache.cached(ignore="source")
    def rows(key):
        return source.query("cached_list")

    @cache.cached(ignore="source")
    async def awaited_string(key):
        return source.query("cached_string")

    return [
        Call("cached string", "cached_string", lambda key: source.loaded_by(string(key))),
        Call("cached dict", "cached_dict", lambda key: source.loaded_by(row(key))),
        Call("cached list of 20 dicts", "cached_list", lambda key: source.loaded_by(rows(key))),
        awaited("cached coroutine", "cached_string", awaited_string, source.loaded_by),
    ]


def reports(cache):
    def report(name, work, make):
        def run(key):
            make(key)
            return True
        return Call(name, work, run)

    return [
        report("stats", "report", lambda _: cache.stats()),
        report("health", "report", lambda _: cache.health()),
        report("members", "report", lambda _: cache.members()),
        report("staleness", "report", lambda _: cache.staleness()),
        report("usage", "report", lambda _: cache.usage()),
        report("why", "report", cache.why),
        report("wait_ready", "report", lambda _: cache.wait_ready()),
        report("prometheus_text", "report", lambda _: cache.prometheus_text()),
        report("watch", "member_report", lambda _: cache.watch(unchanged).close()),
        report("scan of 100", "member_report", lambda _: list(itertools.islice(cache.scan(), 100))),
        report("iter of 100", "member_report", lambda _: list(itertools.islice(cache, 100))),
    ]


def geolru_calls(source):
    cache = geolru.Cache.from_env()
    if not cache.wait_ready(PATIENCE):
        raise TimeoutError("the cache did not become ready")
    return [*reads(cache, source), *writes(cache, source.value), *async_calls(cache, source),
            *cached_calls(cache, source), *reports(cache)]
