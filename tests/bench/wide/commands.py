"""The server's commands, and the subject that sends them in pipelines.

In a template, KEY is the call's key, OTHER a second key, and VALUE a value. KEYS and PAIRS stand for a batch,
ABSENT for a key without a value, and FIELDS for ten fields that share the bytes of one value. A semicolon
separates commands.
"""
import hashlib
import time

from harness import Error, encode
from rig import Failed
from subjects import Subject

PIPELINE = 50
SCRIPTS = {
    "LIMITER": "local n = redis.call('INCR', KEYS[1]) "
               "if n == 1 then redis.call('EXPIRE', KEYS[1], 3600) end return n",
    "READER": "return redis.call('GET', KEYS[1])",
}

TEMPLATES = {
    "read": ["GET KEY", "EVAL_RO READER 1 KEY", "EVALSHA_RO READER_SHA 1 KEY"],
    "contains": ["EXISTS KEY"],
    "read_many": ["MGET KEYS"],
    "look": ["STRLEN KEY", "GETRANGE KEY 10 49", "TYPE KEY", "TOUCH KEY", "TTL KEY", "PTTL KEY",
             "EXPIRETIME KEY", "PEXPIRETIME KEY", "MEMORY USAGE KEY"],
    "set": ["SET KEY VALUE", "SET KEY VALUE EX 3600", "SETEX KEY 3600 VALUE", "PSETEX KEY 3600000 VALUE",
            "GEOLRU.SET KEY VALUE TAGS tag"],
    "set_many": ["MSET PAIRS"],
    "update": ["GETSET KEY VALUE", "SET KEY VALUE XX", "SETRANGE KEY 10 vvvv"],
    "expire": ["EXPIRE KEY 3600", "PEXPIRE KEY 3600000", "EXPIREAT KEY SECOND", "PEXPIREAT KEY MILLISECOND",
               "GETEX KEY EX 3600"],
    "add": ["SETNX KEY VALUE", "SET KEY VALUE NX EX 3600"],
    "add_many": ["MSETNX PAIRS"],
    "increment": ["INCR KEY", "DECR KEY", "INCRBY KEY 5", "DECRBY KEY 5", "INCRBYFLOAT KEY 0.5"],
    "count": ["INCR KEY; EXPIRE KEY 3600", "MULTI; INCR KEY; EXPIRE KEY 3600; EXEC", "EVAL LIMITER 1 KEY",
              "EVALSHA LIMITER_SHA 1 KEY", "GEOLRU.COUNT KEY 1 3600000"],
    "take": ["GETDEL KEY"],
    "erase": ["DEL KEY", "UNLINK KEY"],
    "erase_many": ["DEL KEYS"],
    "erase_absent": ["DEL ABSENT"],
    "alter": ["APPEND KEY vvvv", "EXPIRE KEY 3600; PERSIST KEY", "RENAME KEY OTHER", "RENAMENX KEY OTHER",
              "COPY KEY OTHER"],
    "set_hash": ["HSET KEY FIELDS n 1", "HMSET KEY FIELDS"],
    "read_hash": ["HGET KEY f5", "HMGET KEY f1 f5 f9", "HGETALL KEY", "HKEYS KEY", "HVALS KEY", "HLEN KEY",
                  "HSTRLEN KEY f5", "HEXISTS KEY f5", "HSCAN KEY 0", "HRANDFIELD KEY"],
    "alter_hash": ["HSET KEY extra v", "HSETNX KEY extra v", "HDEL KEY f5", "HINCRBY KEY n 1",
                   "HINCRBYFLOAT KEY n 0.5"],
    "report": ["SCAN 0 COUNT 100", "KEYS none:*", "RANDOMKEY", "DBSIZE", "PING", "INFO", "GEOLRU.WHY KEY",
               "GEOLRU.USAGE", "GEOLRU.STATUS", "GEOLRU.MEMBERS", "GEOLRU.STALENESS", "GEOLRU.HEALTH"],
    "erase_tag": ["GEOLRU.ERASETAG KEY"],
    "clear": ["FLUSHDB", "FLUSHALL"],
}
CALLS = {template: work for work, templates in TEMPLATES.items() for template in templates}


def count_of(template, reply, width):
    """Returns the number of keys for which the last reply of a call shows a success."""
    if CALLS[template] == "report":
        return 1
    if CALLS[template] == "read_many":
        return width - reply.count(None)
    if CALLS[template] == "erase_many":
        return reply
    if CALLS[template] == "look" and reply in (-2, "none"):  # TTL and TYPE report a miss in this way.
        return 0
    return width if reply else 0


class Pipelines(Subject):
    """A server. The client's time is left out: it is the same for both servers, and would hide theirs."""

    least_calls = PIPELINE

    def __init__(self, client, value_bytes, servers, wait):
        """`wait` is the command that returns when the second server has the writes."""
        super().__init__(CALLS, servers, is_replicated=len(servers) > 1)
        self._client, self._wait = client, wait
        self._value = b"v" * value_bytes
        deadline = int(time.time()) + 3600
        self._constants = {
            "VALUE": [self._value],
            "FIELDS": [word for i in range(10) for word in (f"f{i}", self._value[:value_bytes // 10])],
            "SECOND": [deadline],
            "MILLISECOND": [deadline * 1000],
        }
        for name, script in SCRIPTS.items():
            client("SCRIPT", "LOAD", script)
            self._constants |= {name: [script], f"{name}_SHA": [hashlib.sha1(script.encode()).hexdigest()]}

    def peer_of(self, name, work):
        return None if name.startswith("GEOLRU.") else name

    def _call(self, name, keys, width, waits):
        batches = [keys[first:first + width] for first in range(0, len(keys), width)]
        counted = sum(self._pipeline(name, batches[first:first + PIPELINE])
                      for first in range(0, len(batches), PIPELINE))
        if waits:
            self._client.pipeline([("SET", "settled", 1), self._wait])
        return 0, counted

    def _pipeline(self, template, batches):
        commands = [command.split() for command in template.split(";")]
        self._client.send(b"".join(self._encode(words, batch) for batch in batches for words in commands))
        counted = 0
        for batch in batches:
            replies = [self._client.read() for _ in commands]
            if any(isinstance(reply, Error) for reply in replies):
                raise Failed(f"the server answered {replies}")
            counted += count_of(template, replies[-1], len(batch))
        return counted

    def _encode(self, words, keys):
        command, *arguments = words
        return encode(command, *(part for word in arguments for part in self._expand(word, keys)))

    def _expand(self, word, keys):
        match word:
            case "KEY" | "KEYS" | "ABSENT":
                return keys
            case "OTHER":
                return [f"{keys[0]}:other"]
            case "PAIRS":
                return [part for key in keys for part in (key, self._value)]
            case _:
                return self._constants.get(word, [word])
