"""Sends the same random commands to geolru-server and to Redis, and compares the replies and their types."""
import random
import subprocess
import time

import pytest

from harness import Client, encode, find_redis
from rig import Process, eventually

KEYS = [b"a", b"b", b"n", b"user:1", b"user:22", b"x*y", b"with space", b"\xff\x00\r\n", "ключ".encode()]
VALUES = [b"", b"v", b"0", b"7", b"-12", b"007", b" 1", b"1.5", b"+3", b"-0", b"9223372036854775806",
          b"-9223372036854775808", b"9223372036854775808", b"\x00\r\n$5", b"large" * 20_000]
NUMBERS = [1, 2, -5, 0, 1000, 2**63 - 1, -2**63, 2**63, "x", "", "1e3", "01"]
BAD_TIMES = [0, -1, -2**63, 2**63, "soon", "", "1.5"]
PATTERNS = ["*", "?", "user:*", "user:?", "*:2?", "[a-b]", "[^a]", "[b-a]", "x\\*y", "*e*r*", "[", "[ab",
            "\\", "[\\]a]", "user:1", "none"]
FLOATS = ["1", "0.25", "-1.5e3", "5.0e3", "3.0", "x", "", " 1", "inf", "nan", "1e5000", "0x10"]
FIELDS = [b"a", b"b", b"", b"user:1", b"\x00\r\n"]
OFFSETS = [0, 1, 3, -1, -3, 100, -100, "x"]
SCRIPTS = [
    "if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end "
    "redis.call('SETEX', KEYS[1], 5000, ARGV[1]) return 1",
    "if redis.call('get', KEYS[1]) ~= ARGV[1] then return false end return redis.call('del', KEYS[1])",
    "local n = redis.call('INCR', KEYS[1])\n"
    "if n == 1 then redis.call('PEXPIRE', KEYS[1], 6e6) end return n > 0",
    "redis.call('SET', KEYS[1], ARGV[1]) return {redis.pcall('INCRBY', KEYS[1], 10 / 2) ~= 0, #ARGV}",
    "redis.call('APPEND', KEYS[1], 0.5) return redis.call('INCR', KEYS[1])",
    "redis.call('DEL', KEYS[1]) return {redis.call('APPEND', KEYS[1], 'x'), redis.call('TTL', KEYS[1])}",
    "return {redis.call('MGET', unpack(KEYS)), redis.call('TYPE', KEYS[1]), redis.call('DEL', KEYS[1], 'b')}",
    "return {redis.call('MSET', KEYS[1], 1, 'n', 2), redis.call('RENAME', 'n', 'b'), redis.call('GET', 'n')}",
    "redis.call('HSET', KEYS[1], 'a', ARGV[1]) redis.call('EXPIRE', KEYS[1], 7000) "
    "return redis.call('HGETALL', KEYS[1])",
    "return {pcall(redis.call, 'DECRBY', KEYS[1], 'x')}", "return redis.pcall('GETDEL', KEYS[1])",
]
# These replies depend on the moment of the call. Other tests check their exact values.
TOLERANCES = {b"TTL": 20, b"EXPIRETIME": 20, b"PTTL": 20_000, b"PEXPIRETIME": 20_000}


class Generator:
    def __init__(self, seed, protocol):
        self.random = random.Random(f"{seed} {protocol}")
        self.protocol = protocol
        self.began = int(time.time())
        self.lifetimes = []

    def pick(self, *choices):
        return self.random.choice(choices)

    def some(self, make, most):
        return [word for _ in range(self.random.randint(0, most)) for word in make()]

    def time(self, unit):
        """Returns an argument for EX, PX, EXAT or PXAT. Lifetimes are far apart, so GT and LT are certain."""
        if self.random.random() < 0.15:
            # The greatest number overflows, except as PXAT, where only max_ttl would limit it.
            return self.pick(*BAD_TIMES, 2**63 - 1 if unit != "PXAT" else 0, 1000 if "AT" in unit else 0)
        if not self.lifetimes:
            self.lifetimes = self.random.sample(range(10_000, 4_000_000, 400), 9000)
        seconds = self.lifetimes.pop() + (self.began if "AT" in unit else 0)
        return seconds * 1000 if unit.startswith("P") else seconds

    def string_option(self):
        word = self.pick("NX", "XX", "GET", "KEEPTTL", "PERSIST", "EX", "PX", "EXAT", "PXAT", "EX", "other")
        return [self.pick(word, word.lower()), *([self.time(word)] if word[:2] in ("EX", "PX") else [])]

    def hash_command(self, key, value):
        pick = self.pick
        field, fields = pick(*FIELDS), self.some(lambda: [pick(*FIELDS)], 30)
        pairs = [word for each in fields for word in (each, pick(*VALUES)[:60])]
        return pick(
            [pick("HSET", "HSET", "HMSET", "HSETNX"), key, field, value], ["HSET", key, field, value, *pairs],
            [pick("HGET", "HEXISTS", "HSTRLEN"), key, field], [pick("HDEL", "HMGET"), key, field, *fields],
            [pick("HGETALL", "HKEYS", "HVALS", "HLEN"), key], ["HINCRBY", key, field, pick(*NUMBERS)],
            ["HINCRBYFLOAT", key, field, pick(*FLOATS)],
            ["HSCAN", key, 0, *pick([], ["MATCH", pick(*PATTERNS)], ["COUNT", 0], ["MATCH"])],
        )

    def data_command(self):
        pick, key, value = self.pick, self.pick(*KEYS), self.pick(*VALUES)
        keys = [key, *self.some(lambda: [pick(*KEYS)], 3)]
        expire, unit = pick(("EXPIRE", "EX"), ("PEXPIRE", "PX"), ("EXPIREAT", "EXAT"), ("PEXPIREAT", "PXAT"))
        return pick(
            lambda: ["GET", key],
            lambda: ["SET", key, value],
            lambda: ["SET", key, value, *self.some(self.string_option, 3)],
            lambda: ["GETEX", key, *self.some(self.string_option, 2)],
            lambda: pick(["SETEX", key, self.time("EX"), value], ["PSETEX", key, self.time("PX"), value]),
            lambda: [pick("SETNX", "GETSET"), key, value],
            lambda: ["MSET", *(word for each in keys for word in (each, pick(*VALUES)))],
            lambda: [pick("MGET", "EXISTS", "TOUCH", "DEL", "UNLINK"), *keys],
            lambda: [pick("INCR", "DECR", "STRLEN", "TYPE", "GETDEL", "PERSIST"), key],
            lambda: [pick("INCRBY", "DECRBY"), key, pick(*NUMBERS)],
            lambda: pick(["APPEND", key, value[:9]], ["GETRANGE", key, pick(*OFFSETS), pick(*OFFSETS)],
                         ["SETRANGE", key, pick(*OFFSETS), value], ["INCRBYFLOAT", key, pick(*FLOATS)]),
            lambda: pick([pick("RENAME", "RENAMENX"), key, pick(*KEYS)], ["MSETNX", key, value, keys[-1], 1],
                         ["COPY", key, pick(*KEYS), *pick([], ["REPLACE"], ["DB", pick(0, 1, 16)], ["DB"])]),
            lambda: [pick("EVAL", "EVAL", "EVAL_RO"), pick(*SCRIPTS), pick(1, 1, 1, 2, 3, -1, "x"),
                     key, value[:30]],
            lambda: self.hash_command(key, value[:60]),
            lambda: self.hash_command(key, value[:60]),
            lambda: [pick("TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME"), key],
            lambda: [expire, key, self.time(unit),
                     *self.some(lambda: [pick("NX", "XX", "gt", "LT", "?")], 2)],
        )()

    def other_command(self):
        pick = self.pick
        return pick(
            ["KEYS", pick(*PATTERNS)], ["DBSIZE"], ["SELECT", pick(0, 0, 1, 15, 16, -1, "one")],
            ["SCAN", pick(0, 0, "x"), "MATCH", pick(*PATTERNS), "COUNT", pick(1000, 1000, 0, "x"),
             *pick([], [], ["TYPE", "string"], ["TYPE", "hash"], ["MATCH"])],
            [pick("FLUSHDB", "FLUSHALL"), *pick([], ["ASYNC"], ["sync"], ["now"], ["sync", "sync"])],
            ["MULTI"], ["EXEC"], ["EXEC"], ["DISCARD"], ["PING", *pick([], ["hi"], [1, 2])],
            ["ECHO", pick(*VALUES)], ["ROLE"], ["WAIT", *pick([0, 0], ["x", 0], [0, -1], [0, "x"])],
            # No wrong password: Redis 7.4 does not answer one within a pipeline.
            ["AUTH", *pick(["secret"], ["default", "any"], [1, 2, 3])],
            ["HELLO", *pick([4], ["x"], [self.protocol, "what"], [self.protocol, "AUTH", "short"])],
            ["CLIENT", *pick(["SETNAME", pick("app", "", "two words")], ["GETNAME"], ["nothing"], [],
                             ["TRACKING", "maybe"], ["CACHING", "yes"], ["LIST", "TYPE", "pubsub"])],
            ["CONFIG", *pick(["GET", pick("databases", "appendonly", "nothing", "datab*")], ["GET"], [])],
            ["COMMAND", "GETKEYS", *pick(["MSET", "a", 1, "b", 2], ["GET", "a"], ["nothing", "a"])],
            ["NOTHING", pick(*KEYS), *self.some(lambda: [pick(*VALUES)], 3)],
        )

    def command(self):
        words = self.data_command() if self.random.random() < 0.8 else self.other_command()
        if self.random.random() < 0.02 and words[0] not in ("HELLO", "SCAN", "COMMAND", "NOTHING"):
            words = words[:-1] or words + ["extra"]
        words[0] = self.pick(words[0], words[0].lower())
        return [word if isinstance(word, bytes) else str(word).encode() for word in words]

    def commands(self):
        commands = [self.command() for _ in range(self.pick(1, 3, 40))]
        return [each for words in commands for each in with_preparation(words)]


def with_preparation(words):
    """Returns the command behind those that keep it clear of known differences."""
    name = words[0].upper()
    if name == b"DBSIZE":  # Redis counts an expired key until a command or its timer meets the key.
        return [[b"EXISTS", *KEYS], words]
    return [words]


def agree(words, ours, theirs):
    name = words[0].upper()
    if name in TOLERANCES and ours[0] == theirs[0] == ":" and min(ours[1], theirs[1]) > 0:
        return abs(ours[1] - theirs[1]) <= TOLERANCES[name]
    if name == b"KEYS" and ours[0] == theirs[0] == "*":
        return sorted(ours[1]) == sorted(theirs[1])
    if name == b"SCAN" and ours[0] == theirs[0] == "*":
        return ours[1][0] == theirs[1][0] and agree([b"KEYS"], ours[1][1], theirs[1][1])
    return ours == theirs


@pytest.fixture
def redis(world):
    program = find_redis(world.folder)
    if not program:
        pytest.skip("redis-server is not installed")
    path = world.folder / "redis.sock"
    with Process([program, "--port", "0", "--unixsocket", path, "--save", "", "--dir", world.folder],
                 stdout=subprocess.DEVNULL) as process:
        def connect():
            try:
                return Client(path)
            except OSError:
                assert process.poll() is None
        yield eventually(connect, "Redis")


class SessionGenerator(Generator):
    """Ends each logout before the next command, so that no save may be dropped. Transactions are frequent."""

    REOPEN = (b"if redis.call('SETNX', KEYS[1], 1) == 1 then "
              b"redis.call('DEL', KEYS[1]) redis.call('HSET', KEYS[1], '~', 1) end")
    OF_UNNAMED_KEYS = (b"FLUSHDB", b"FLUSHALL", b"SELECT", b"EVAL", b"COPY", b"MULTI", b"EXEC", b"DISCARD")

    def command_but(self, names):
        words = self.command()
        while words[0].upper() in names or (words[0].upper() == b"COPY" and len(words) > 4):
            words = self.command()
        return with_preparation(words)

    def commands(self):
        commands = self.command_but([b"MULTI"])
        if self.random.random() < 0.3:
            count = self.pick(2, 10, 30)
            queued = [each for _ in range(count) for each in self.command_but(self.OF_UNNAMED_KEYS)]
            commands = [[b"MULTI"], *queued, [b"EXEC"]]
        for key in KEYS:
            commands += [b"EVAL", self.REOPEN, b"1", key], [b"HDEL", key, b"~"]
        return commands


@pytest.mark.parametrize("protocol, has_sessions", [(2, False), (3, False), (3, True)])
def test_replies_equal_those_of_redis(world, redis, protocol, has_sessions, pytestconfig):
    generator = (SessionGenerator if has_sessions else Generator)(pytestconfig.getoption("seed"), protocol)
    lists = ["--session-keys", "*"] if has_sessions else []
    geolru = world.start("--max-ttl", "49d", *lists).connect(protocol)
    redis("HELLO", protocol)
    history, queued, differences = [], [], []
    while len(history) < pytestconfig.getoption("commands") and not differences:
        commands = generator.commands()
        for each in (geolru, redis):
            each.send(b"".join(encode(*words) for words in commands))
        for words in commands:
            history.append([word[:40] for word in words])
            ours, theirs = geolru.read_typed(), redis.read_typed()
            compared = [(words, ours, theirs)]
            if theirs == ("+", b"QUEUED"):
                queued.append(words)
            elif words[0].upper() == b"MULTI" and theirs[0] == "+":
                queued = []
            elif words[0].upper() == b"EXEC" and ours[0] == theirs[0] == "*":
                assert len(ours[1]) == len(theirs[1]) == len(queued)
                compared = zip(queued, ours[1], theirs[1])
            differences += [f"{each[0]!s:.200}\n  geolru: {each[1]!s:.300}\n  redis:  {each[2]!s:.300}"
                            f"\n  after {history[-6:-1]}" for each in compared if not agree(*each)]
    assert not differences, "\n".join(differences[:5])


@pytest.mark.parametrize("request_bytes", [
    b"PING\r\n", b"\r\n\n  ECHO \t a  \n", b"*0\r\n*-1\r\nPING\r\n", b'ECHO "a b\\x41\\n\\"\\xZ"\r\n',
    b"ECHO 'it\\'s \\n'\r\n", b'ECHO a"b c"\r\n', b'ECHO ""\r\n', b'ECHO "open\r\n', b"ECHO 'a'b\r\n",
    b"*x\r\n", b"*01\r\n", b"*1\r\n*1\r\n$1\r\na\r\n", b"*1\r\n:1\r\n", b"*1\r\n$-1\r\n", b"*1\r\n$x\r\n",
    b"*99999999999999999999\r\n", b"a" * 70_000,
], ids=lambda data: repr(data[:24]))
def test_inline_and_malformed_requests_get_the_reply_of_redis(shared_server, redis, request_bytes):
    geolru = shared_server.connect()
    for each in (geolru, redis):
        each.send(request_bytes)
    assert geolru.read_typed() == redis.read_typed()


@pytest.mark.parametrize("protocol", [2, 3])
def test_scripts_convert_values_and_report_errors_as_in_redis(shared_server, redis, protocol):
    geolru = shared_server.connect(protocol)
    redis("HELLO", protocol)
    results = [
        "1, 2.9, -2.9, 'a', true, false, {1, nil, 3}, {ok = 'fine'}, {{}, {err = 'MY fault'}}, 1e100",
        "tostring(10 / 2), tostring(2 ^ 10), tostring(0.1), tostring(1e15 / 1), tostring(nil)",
        "'n' .. 10 / 2 .. ':' .. 1 / 4, 3 / 1 .. '', '..' .. \"\\\"..\" .. [[..]] --[[ .. ' ]] .. 1e3",
        "table.concat({6 / 2, 'a', 0.5}, ','), table.getn({1, 2}), table.maxn({[5] = 1}), math.pow(2, 3)",
        "string.format('%d %5.2f %s %% %x', 7 / 2, 1 / 3, 4 / 2, 255), ('x'):rep(4 / 2)",
        "tonumber('10') / 4 * 2 .. '', tonumber('0x10'), tonumber('x') == nil, select('#', unpack({1, 2}))",
        "redis.call('ECHO', 10 / 2), redis.call('ECHO', 0.5), redis.call('ECHO', 2 ^ 53)",
        "math.max('10', '9'), math.min('10', 5), math.random(3 / 2), (pcall(math.max, 'x', 1))",
        "('abcdef'):sub(1, 7 / 2), ('x'):rep(2.5), unpack({1, 2}, 1.5, 1.5), string.char(65.5)",
        "string.len(10 / 2), (('n=X'):gsub('X', 10 / 2)), ('a:b'):match('([^\\:]+)'), '\\65\\n\\\\:'",
        "(function() local t = {} table.insert(t, 5, 'x') table.insert(t, 1, 'y') return t[1], t[5] end)()",
        "{map = {a = 1}}, {set = {a = true}}, redis.REPL_ALL, redis.REDIS_VERSION_NUM > 0x70000",
        "#redis.call('TIME'), redis.sha1hex('')",
        "redis.status_reply('UP'), redis.error_reply('MY fault'), redis.error_reply('fault')",
        "redis.pcall(), redis.pcall('GET', {}), redis.pcall('GET'), redis.pcall('NOTHING')",
        "(string.gsub('a b', '(%w)', '<%1>')), string.match('k:12', '^(%a+):(%d+)$')",
        "tostring(2 % 0.1), tostring(-5.5 % 2), 7 % -3, '7' % '4', 2 * 7 % 4 * 3, -2 ^ 2 % 3 ^ 1, 9 % #'ab'",
        "7 % (5 % 3), 20 % 7 % 4, 'r' .. 7 % 4 .. '%', 1 % 0 ~= 1 % 0, (pcall(function() return {} % 2 end))",
        "setmetatable({}, {__mod = function(_, other) return other end}) % 5",
        "xpcall(function() error({}) end, function() return 'handled' end)",
    ]
    scripts = [f"return {{{each}}}" for each in results] + [
        "return", "return false", "return redis.error_reply('MY fault')", "\nerror('mine')", "return missing",
        "error({err = 'MY fault'})", "x = 1", "return redis.call('INCRBY', 'a', 'x')", "#!lua\nreturn 1",
        "#!lua flags=no-writes\nreturn redis.pcall('SET', 'a', 1)", "redis.set_repl(redis.REPL_ALL)"]
    commands = [["EVAL", script, 0] for script in scripts] + [
        ["SCRIPT", "LOAD", "return 7"], ["EVALSHA_RO", "59b6ab2fbe0ee4b25733de0f62e6cda4899ef8e9", 0],
        ["SCRIPT", "FLUSH", "now"], ["SCRIPT", "FLUSH"], ["SCRIPT", "EXISTS", "abc"], ["EVALSHA", "abc", 0],
        ["SCRIPT", "KILL"], ["COMMAND", "GETKEYS", "EVAL", "return 1", 2, "a", "b", "c"]]
    for words in commands:
        for each in (geolru, redis):
            each.send(encode(*words))
        assert geolru.read_typed() == redis.read_typed(), words


@pytest.mark.parametrize("protocol", [2, 3])
def test_redirected_invalidations_equal_those_of_redis(world, redis, protocol):
    def conversation(reader, listener):
        def say(client, *words, replies=1):
            client.send(encode(*words))
            heard.extend((words[0], client.read_typed()) for _ in range(replies))
        heard, channel = [], "__redis__:invalidate"
        for client in (reader, listener):
            client("HELLO", protocol)
        target = listener("CLIENT", "ID")
        for redirect in ([0], ["x"], [target, "REDIRECT", target], [target]):
            say(reader, "CLIENT", "TRACKING", "ON", "REDIRECT", *redirect)
        say(listener, "UNSUBSCRIBE")
        say(listener, "SUBSCRIBE", channel, channel, replies=2)
        for words in (["PING"], ["PING", "hi"], ["GET", "a"], ["UNSUBSCRIBE", "other"]):
            say(listener, *words)
        for words in (["GET", "a"], ["SET", "a", 1], ["FLUSHALL"]):
            say(reader, *words)
        heard.extend(listener.read_typed() for _ in range(2))
        for words in (["UNSUBSCRIBE"], ["PING"], ["SUBSCRIBE", channel], ["RESET"], ["PING"]):
            say(listener, *words)
        return heard

    server = world.start()
    assert conversation(server.connect(), server.connect()) == conversation(
        redis, Client(world.folder / "redis.sock"))


@pytest.fixture(scope="module")
def shared_server(shared_world):
    return shared_world.start()
