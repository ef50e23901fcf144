"""Scripts on one server: what they may use, and their limits."""
import hashlib
import random

import pytest

from harness import Error
from test_differential import redis  # noqa: F401


@pytest.fixture(scope="module")
def limited(shared_world):
    return shared_world.start("--script-timeout", "300ms", "--max-script-bytes", "16MiB",
                              "--max-buffer-bytes", "1MiB").connect()


@pytest.fixture(scope="module")
def patient(shared_world):
    return shared_world.start("--script-timeout", "1m", "--max-script-bytes", "4MiB",
                              "--max-buffer-bytes", "1MiB").connect()


def fails_without_writing(client, body):
    """Returns the error of a script that first writes, and tries to survive whatever ends `body`."""
    client("SET", "k", "old")
    script = f"redis.call('SET', KEYS[1], 'new') local _, r = pcall(function() {body} end) return r"
    reply = client("EVAL", script, 1, "k")
    assert isinstance(reply, Error) and client("GET", "k") == b"old", reply
    assert client("EVAL", "return 1", 0) == 1
    return reply


@pytest.mark.parametrize("body", [
    "while true do end",
    "while true do pcall(function() while true do end end) end",
    "xpcall(function() while true do end end, function() while true do end end)",
    "xpcall(error, function() while true do end end)",
    "local x <close> = setmetatable({}, {__close = function() while true do end end}) while true do end",
    "while true do redis.pcall('PING') end",
    "string.find(('a'):rep(40), ('a?'):rep(40) .. ('a'):rep(40) .. 'b')",
    "string.match(('a'):rep(300), ('(.-)'):rep(20) .. 'b')",
    "string.gsub(('a'):rep(300), ('a*'):rep(20) .. 'b', '')",
    "for _ in ('a'):rep(300):gmatch(('[^%d]+'):rep(20) .. 'b') do end",
    "string.find(('('):rep(1e6), '%b()')",
    "string.find(('a'):rep(2e6), ('a'):rep(1e6) .. 'b', 1, true)",
    "string.gsub(('a'):rep(1e6), '(b?)', ('%1'):rep(1e6))",
    "string.gsub(('a'):rep(1e6), '', ('%0'):rep(1e6))",
    "string.gsub('a', '.', function() while true do end end)",
    "local s, t = ('a'):rep(2e6), {} for i = 1, 1e5 do t[i] = s end table.sort(t)",
])
def test_a_script_that_takes_too_long_is_ended_and_writes_nothing(limited, body):
    assert "script_timeout" in fails_without_writing(limited, body)


@pytest.mark.parametrize("body, limit", [
    ("local t = {} while true do t[#t + 1] = {} end", "max_script_bytes"),
    ("return #string.rep('x', 1e9)", "max_script_bytes"),
    ("string.gsub(('x'):rep(1e4), '.', ('y'):rep(1e4))", "max_script_bytes"),
    ("local s = 'x' while true do s = s .. s end", "max_script_bytes"),
    ("local s = ('x'):rep(1e6) for i = 1, 100 do redis.call('SET', 'big' .. i, s) end", "max_script_bytes"),
    ("local t = {} t[1] = t return t", "levels"),
    ("local t = {'leaf'} for i = 1, 40 do t = {t, t} end return t", "max_buffer_bytes"),
])
def test_a_script_that_needs_too_much_memory_is_ended_and_writes_nothing(patient, body, limit):
    assert limit in fails_without_writing(patient, body)
    assert patient("EXISTS", "big1") == 0


def test_garbage_does_not_count_against_the_memory_limit(patient):
    assert patient("EVAL", "local s for i = 1, 200 do s = ('x'):rep(300000) .. i end return #s", 0) == 300_003


@pytest.mark.parametrize("script", [
    "return #string.rep('', 1e18)",
    "local t = {} for i = 60, 0, -1 do t[1 << i] = 1 end pcall(table.insert, t, 1, 0) return 0",
    "pcall(table.remove, setmetatable({}, {__len = function() return 1e18 end}), 1) return 0",
    "pcall(setmetatable, {}, {__gc = function() while true do end end}) for i = 1, 1e5 do local t = {} end "
    "return 0",
    "pcall(table.concat, {}, '', 1, 1e18) return 0",
])
def test_no_function_of_the_libraries_runs_for_ever(patient, script):
    assert patient("EVAL", script, 0) == 0


@pytest.mark.parametrize("name", ["os", "io", "require", "package", "debug", "load", "loadstring", "loadfile",
                                  "dofile", "print", "coroutine", "collectgarbage"])
def test_scripts_get_no_files_processes_or_modules(patient, name):
    assert f"nonexistent global variable '{name}'" in patient("EVAL", f"return {name}", 0)


def test_scripts_get_no_bytecode(patient):
    assert patient("EVAL", "return {string.dump == nil, ('').dump == nil}", 0) == [1, 1]
    assert "binary chunk" in patient("EVAL", b"\x1bLuaT\x00", 0)


@pytest.mark.parametrize("script", [
    "x = 1", "redis.call = nil", "string.len = nil", "rawset(_G, 'x', 1)", "rawset(math, 'floor', 1)",
    "setmetatable(_G, nil)", "getmetatable('').__index.len = nil", "getmetatable(_G).__index.x = 1",
    "table.insert(math, 1)", "_ENV = {} error()",
])
def test_a_script_cannot_change_what_later_scripts_see(patient, script):
    first = patient("EVAL", script, 0)
    assert isinstance(first, Error) and patient("EVAL", script, 0) == first
    assert patient("EVAL", "return {('ab'):len(), math.floor(1.5), #math, redis.call('PING')}", 0) == [
        2, 1, 0, "PONG"]
    assert "nonexistent" in patient("EVAL", "return x", 0)


@pytest.fixture
def compare(patient, redis):  # noqa: F811
    """Checks that an expression has the same values as in Redis, or fails in both."""
    def check(expression, *arguments):
        script = """local function all(...)
                      local found = {}
                      for a, b in string.gmatch(...) do found[#found + 1] = a .. '/' .. tostring(b) end
                      return unpack(found)
                    end
                    local function show(is_ok, ...)
                      local t = {...}
                      for i = 1, select('#', ...) do t[i] = type(t[i]) .. ' ' .. tostring(t[i]) end
                      return is_ok and t or 'error'
                    end"""
        words = ["EVAL", f"{script} return show(pcall(function() return {expression} end))", 0, *arguments]
        assert patient(*words) == redis(*words), (expression, arguments)
    return check


def test_random_patterns_match_as_in_redis(compare, pytestconfig):
    chance = random.Random(pytestconfig.getoption("seed"))
    parts = ["a", "b", ".", "%a", "[ab]", "[^a]", "*", "+", "-", "?", "(", ")", "()", "%1", "%bab", "%b",
             "%f[a]", "%f", "^", "$", "%", "[", "]", "(a*)", "(.-)", "%g", "%z", "\0"]
    for _ in range(500):
        texts = ["".join(chance.choices(each, k=chance.randrange(6)))
                 for each in ("aabb(^]\0", parts, ["x", "%0", "%1", "%2", "%%", "%-", "%"])]
        for call in ("string.find({}, ARGV[4])", "string.find({}, ARGV[4], true)", "string.match({})",
                     "all({}, ARGV[4])", "string.gsub({}, ARGV[3])", "string.gsub({}, '-', ARGV[4])"):
            compare(call.format("ARGV[1], ARGV[2]"), *texts, chance.randrange(-7, 8))


def test_gsub_converts_its_replacements_as_in_redis(compare):
    for value in ("8 / 2", "1 / 3", "'%1'", "false", "nil", "true", "{}"):
        for replacement in (value, f"function() return {value} end", f"{{a = {value}, [2] = {value}}}"):
            for pattern in ("%a", "%a*", "()", "^(.)(.)"):
                compare(f"string.gsub('a bc', ARGV[1], {replacement})", pattern)
    compare("string.gsub(2020 / 2, 0 / 1, 6 / 2, 1.5)")
    compare("('ab '):rep(2000):gsub('(a)(b)', function(a, b) return b .. a:gsub('.', '%0%0') end)")


def test_tonumber_reads_what_it_reads_in_redis(compare):
    texts = ["", " ", "10", " 010\n", "+7", "-7", "-0", "1.5", ".5", "5.", "1e2", "1e", "1e999", "ff", "Z",
             "0x1F", "-0x1f", "0x", "0x.8p1", "0x" + "f" * 17, "9" * 30, "inf", "-inf", "+Infinity", "nan",
             "info", "1 2", "1\0x"]
    for base in ("", ", nil", ", 10", ", '10'", ", 2", ", 8", ", 16", ", '16.5'", ", 36", ", 1", ", 37"):
        for text in texts:
            compare(f"tonumber(ARGV[1]{base})", text)
        for value in ("nil", "false", "{}", "11", "22 / 2", "1.5"):
            compare(f"tonumber({value}{base})")


def test_tonumber_keeps_whole_numbers_of_64_bits_exact(patient):
    for number in (2**53 + 1, 2**63 - 1, -2**63):
        for text in (number, hex(number)):
            assert patient("EVAL", "return tonumber(ARGV[1], 10)", 0, text) == number


def test_a_command_gets_a_fraction_in_its_shortest_exact_form(patient):
    for number in (1e-3, 1e-4, -5e-4, 1e-5, 2 ** -20, 1e-300, 0.1, 0.1 + 0.2, 1 / 3, 1e6 + 0.5, 1e21):
        assert patient("EVAL", f"return redis.call('ECHO', {number!r})", 0).decode() == repr(number)


def test_fractions_print_as_in_redis(compare):
    for number in ("1e-3", "1e-4", "-5e-4", "1e-5", "2 ^ -20", "1e-300", "0.1", "1 / 3", "1e6 + 0.5", "1e21",
                   "1 / 0", "-1 / 0"):
        for use in ("{} .. ''", "string.format('%s', {})", "string.lower({})"):
            compare(use.format(number))


def test_concatenation_binds_and_converts_as_in_redis(compare):
    constants = ", ".join(f"'c{i}'" for i in range(300))  # Later constants need other instructions.
    custom = "setmetatable({}, {__concat = function(a, b) return type(a) .. type(b) end})"
    operands = ["1", "-2", "70000", "2.0", "'3'", "1 + 2 * 3", "(nil or 4)", "('a' .. 1)", "nil", custom]
    for left in operands:
        for right in operands:
            compare(f"{left} .. {right}, #{{{constants}}}, 5 .. {right}, {left} .. {right} == '11'")


def test_concatenation_survives_a_growing_stack(client):
    script = """local function deep(n) return n == 0 and '' or ('a' .. n .. 'b'):sub(1, 1) .. deep(n - 1) end
                local object = setmetatable({}, {__concat = function() return deep(3000) end})
                return #deep(300) + #('a' .. (object .. 'b'))"""
    assert client("EVAL", script, 0) == 3301


def test_the_scripts_that_were_used_longest_ago_are_forgotten(client):
    digests = [client("SCRIPT", "LOAD", f"return {i}") for i in range(2)]
    assert digests[0] == hashlib.sha1(b"return 0").hexdigest().encode()
    replies = client.pipeline([words for i in range(2, 1100)
                               for words in (["EVAL", f"return {i}", 0], ["EVALSHA", digests[0].upper(), 0])])
    assert replies[1::2] == [0] * 1098 and client("SCRIPT", "EXISTS", *digests) == [1, 0]
    assert client("EVALSHA", digests[1], 0).startswith("NOSCRIPT")
    assert client.info("number_of_cached_scripts") == "1024"
    assert "at most 1048576" in client("EVAL", " " * (1 << 20) + "return 1", 0)


def test_scripts_use_the_database_of_their_client_and_keep_tags(client):
    client.pipeline([["SELECT", 2], ["GEOLRU.SET", "a", 1, "TAGS", "red"]])
    script = "redis.call('INCR', KEYS[1]) redis.call('EXPIRE', KEYS[1], 100) "
    script += "return redis.call('INCR', 'other')"
    assert client.pipeline([["EVAL", script, 1, "a"], ["MGET", "a", "other"]]) == [1, [b"2", b"1"]]
    assert client.pipeline([["GEOLRU.ERASETAG", "red"], ["GET", "a"], ["FLUSHDB"], ["GET", "other"]]) == [
        "OK", None, "OK", None]


@pytest.mark.parametrize("words", ["'KEYS', '*'", "'FLUSHALL'", "'MULTI'", "'WAIT', 1, 0", "'SELECT', 1",
                                   "'EVAL', 'return 1', 0"])
def test_scripts_may_not_call_commands_that_wait_or_cannot_be_undone(patient, words):
    assert "not allowed from script" in patient("EVAL", f"return redis.call({words})", 0)


def test_a_script_can_return_a_fraction(patient):
    assert patient("EVAL", "return {double = 7 / 2}", 0) == b"3.5"


def test_a_script_learns_why_a_command_is_missing(patient):
    assert "TAGS" in patient("EVAL", "return redis.call('SADD', 'a', 1)", 0)


def test_a_switch_refuses_scripts(world):
    client = world.start("--allow-scripts=false").connect()
    for words in (["EVAL", "return 1", 0], ["EVAL_RO", "return 1", 0], ["SCRIPT", "LOAD", "return 1"]):
        assert "allow_scripts" in client(*words)
