"""The GIL, signals, the end of the interpreter, and forks."""
import sys

import pytest

import geolru
from rig import PATIENCE, eventually, reserved_port, run
from support import TOP, in_thread, output_of, python

WAITS = """
    import asyncio, signal, sys, threading, geolru
    cache = geolru.Cache(seeds=f"127.0.0.1:{sys.argv[1]}", connect_timeout=600, log=lambda *line: None)
    local, entered = geolru.Cache(), threading.Event()
    def load(key):
        entered.set()
        threading.Event().wait()
    threading.Thread(target=local.get_or_load, args=("key", load), daemon=True).start()
    entered.wait()
    waits = [cache.wait_ready, lambda: cache.wait(geolru.Cache().set("key", 1), timeout=None),
             lambda: cache.wait_applied(local.set("other", 1), timeout=None),
             lambda: local.get_or_load("key", str), lambda: asyncio.run(local.aget_or_load("key", str))]
"""


def test_ctrl_c_interrupts_every_wait():
    command = WAITS + """
    def interrupt(number, frame):
        if waiting_in[:1] == [frame.f_code.co_name]:
            print(waiting_in.pop(0))
            raise KeyboardInterrupt
    def press_ctrl_c():
        while waiting_in:
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
            threading.Event().wait(0.02)
    waiting_in = ["wait_ready", "wait", "wait_applied", "_wait", "select"]
    signal.signal(signal.SIGINT, interrupt)
    threading.Thread(target=press_ctrl_c).start()
    for wait in waits:
        try:
            wait()
        except KeyboardInterrupt:
            print("interrupted")
    """
    with reserved_port() as port:
        assert output_of(python(command, port)).split()[1::2] == ["interrupted"] * 5


def test_the_interpreter_exits_while_daemon_threads_use_the_cache():
    command = WAITS + """
    def spin(call):
        while True:
            call()
    busy = [lambda: local.set("large", bytes(100_000)), local.stats, lambda: local.get("large")]
    for call in waits + busy:
        threading.Thread(target=spin, args=(call,), daemon=True).start()
    class Slow:
        def __del__(self, sleep=__import__("time").sleep):
            sleep(0.2)  # The threads come back for the GIL while the interpreter ends.
    sys.slow = Slow()
    print("end")
    """
    with reserved_port() as port:
        assert output_of(python(command, port)) == "end"


def test_the_interpreter_exits_while_daemon_threads_are_in_callbacks():
    assert output_of(python("""
        import sys, threading, time, types, geolru
        def work(*arguments, sleep=time.sleep):
            everyone.wait()
            while True:
                sleep(0.01)
        cache = geolru.Cache(codec=types.SimpleNamespace(encode=str.encode, decode=work))
        cache["held"], plain = "value", geolru.Cache()
        plain["held"] = "value"
        calls = [lambda: plain.get_or_load_many(["key"], work), lambda: plain.update("held", work),
                 lambda: cache.get("held"), lambda: geolru.Cache(loader=work).get("key")]
        everyone = threading.Barrier(len(calls) + 1)
        for call in calls:
            threading.Thread(target=call, daemon=True).start()
        everyone.wait()
        class Slow:
            def __del__(self, sleep=time.sleep):
                sleep(0.1)
        sys.slow = Slow()
        print("end")
    """), {"PYTHONMALLOC": "debug"}) == "end"


def test_other_threads_run_during_a_wait(node):
    first = node()
    waiter = in_thread(first.wait, first.set("key", 1), neighbours=1, timeout=PATIENCE)
    node()
    assert waiter.result()


def address_of(cache):
    return next(member.address for member in cache.members() if member.self)


def test_a_short_script_delivers_its_writes_at_exit(node):
    cache = node()
    cache["old"] = 1
    script = python("""
        import sys, geolru
        cache = geolru.Cache(seeds=sys.argv[1], connect_timeout=60)
        cache.wait_ready()
        del cache["old"]
    """, address_of(cache))
    # The exit has only a second for its goodbye. If the machine was too busy for that, the script runs again.
    eventually(lambda: output_of(script) == "" and "old" not in cache
               and "left" in [member.state for member in cache.members()])


@pytest.mark.parametrize("late_erase", [
    "atexit.register(lambda: cache.erase('row'))",
    "class Job: __del__ = lambda self: cache.erase('row')\njob = Job()"])
def test_an_erase_after_the_exit_has_closed_the_cache_is_warned_of(node, late_erase):
    opening = "import geolru\ncache = geolru.Cache(seeds=sys.argv[1])\ncache.get('row')"
    script = f"import atexit, sys\n{late_erase}\n{opening}"
    status, _, errors = run(python(script, address_of(node())))
    assert status == 0 and "this cache is closed" in errors


def test_a_fork_that_python_is_not_told_of_opens_a_new_node():
    assert output_of(python("""
        import ctypes, os, sys, time, geolru
        sys.setswitchinterval(600)
        lines = []
        cache = geolru.Cache(log=lambda *line: lines.append(line))
        cache["key"] = "parent"
        # Such a fork is safe only while no other thread wants the GIL. The log's thread does for the node's
        # first line.
        frames = sys._current_frames
        while not lines or [frame.f_code.co_name for frame in frames().values()].count("select") < 2:
            time.sleep(0.01)
        if ctypes.PyDLL(None).fork() == 0:
            print(cache.get("key"), cache.get_or_load("key", lambda key: "child"), flush=True)
            os._exit(0)
        os.wait()
        print(cache["key"])
    """)).split() == ["None", "child", "parent"]


@pytest.mark.parametrize("method", ["fork", "spawn", "forkserver"])
def test_the_workers_of_multiprocessing_share_the_cache(method, tmp_path):
    (tmp_path / "main.py").write_text("""if True:
        import multiprocessing, os, sys, time, geolru

        class Cache(geolru.Cache):
            def close(self):
                super().close()
                os.write(1, b"closed\\n")

        cache = Cache(listen=f"127.0.0.1:{sys.argv[1]}", connect_timeout=60)
        if __name__ == "__main__" or multiprocessing.current_process().name != "MainProcess":
            cache.wait_ready()

        @cache.cached
        def loaded_by():
            return multiprocessing.current_process().name

        def wait_for(*keys):
            while not all(key in cache for key in keys):
                time.sleep(0.01)

        def work(number):
            cache.wait_ready()
            cache[str(number)] = loaded_by()
            wait_for("received")

        if __name__ == "__main__":
            loaded_by()
            context = multiprocessing.get_context(sys.argv[2])
            workers = [context.Process(target=work, args=(number,)) for number in range(2)]
            [worker.start() for worker in workers]
            wait_for("0", "1")
            cache["received"] = True
            [worker.join() for worker in workers]
            print(cache["0"], cache["1"], flush=True)
    """)
    with reserved_port() as port:
        command = [sys.executable, "-Wignore::DeprecationWarning", tmp_path / "main.py", port, method]
        lines = output_of(command).splitlines()
    assert lines[:2] == ["closed", "closed"] and lines[-2:] == ["MainProcess MainProcess", "closed"]


def test_the_first_load_of_a_new_node_waits_for_the_cluster(node, monkeypatch):
    monkeypatch.setattr(geolru._replica, "_JOINING_MAX", PATIENCE)
    first = node()
    first["key"] = "held"
    with geolru.Cache(listen=address_of(first), connect_timeout=PATIENCE) as worker:
        assert worker.get_or_load("key", lambda key: "loaded") == "held"


def test_the_example_with_two_regions():
    command = [sys.executable, TOP / "demo/python/two_regions.py"]
    lines = output_of(command, {"GEOLRU_CONNECT_TIMEOUT": "60s"}).splitlines()
    assert [(line[:2], line[-9:-7]) for line in lines if "took" in line] == [
        ("eu", "eu"), ("eu", "eu"), ("us", "eu"), ("us", "us")]


def test_workers_take_numbered_snapshot_directories_and_save_at_exit(tmp_path):
    assert output_of(python("""
        import sys, geolru
        workers = [geolru.Cache(snapshot_dir=sys.argv[1]) for _ in range(2)]
        for number, worker in enumerate(workers):
            worker["number"] = number
    """, tmp_path / "snapshots")) == ""
    assert sorted(path.name for path in (tmp_path / "snapshots").iterdir()) == ["0", "1"]
    options = {"snapshot_dir": tmp_path / "snapshots", "snapshot_max_age": 600}
    with geolru.Cache(**options) as first, geolru.Cache(**options) as second:
        assert (first["number"], second["number"]) == (0, 1)
        assert (first.why("number").came, first.stats().entries_restored) == ("restored", 1)


def test_a_node_drains_and_a_new_one_becomes_warm(node):
    old, new = node(), node()
    eventually(lambda: new.health().warm)
    token = old.set_many({str(i): i for i in range(100)})
    assert old.drain(timeout=PATIENCE) and new.wait_applied(token, PATIENCE)
    old.close()
    assert len(new.fetch_many(map(str, range(100)))) == 100


def test_greenlets_of_gevent_share_a_load_without_blocking_each_other():
    assert output_of(python("""
        import gevent.monkey; gevent.monkey.patch_all()
        import gevent, geolru
        cache, loads = geolru.Cache(stale_if_error=60), []
        def load(key):
            loads.append(key)
            while cache.stats().loads_shared < 2:
                gevent.sleep(0.01)
            return key
        callers = [gevent.spawn(cache.get_or_load, "key", load, wait_at_most=60) for _ in range(3)]
        print(*(caller.get() for caller in callers), len(loads), cache.fetch("absent"))
    """), {"PYTHONWARNINGS": "ignore"}) == "key key key 1 None"


def test_greenlets_of_gevent_share_the_keys_of_a_batch_whose_loader_has_yielded():
    assert output_of(python("""
        import gevent.monkey; gevent.monkey.patch_all()
        import gevent, geolru
        cache, loads = geolru.Cache(), []
        def load_many(keys):
            loads.append(keys)
            while not cache.stats().loads_shared:
                gevent.sleep(0.01)
            return {key: key.upper() for key in keys}
        callers = [gevent.spawn(cache.get_or_load_many, ["a", "b"], load_many),
                   gevent.spawn(cache.get_or_load_many, ["c"], load_many),
                   gevent.spawn(cache.get_or_load, "a", loads.append)]
        print(*(caller.get() for caller in callers), len(loads))
    """), {"PYTHONWARNINGS": "ignore"}) == "{'a': 'A', 'b': 'B'} {'c': 'C'} A 2"


def test_the_greenlets_that_a_forked_worker_inherits_leave_its_parent_alone():
    assert output_of(python("""
        import gevent.monkey; gevent.monkey.patch_all()
        import gevent, os, geolru
        cache, (from_parent, to_child) = geolru.Cache(), os.pipe()
        subscription = cache.watch(lambda event: None)
        gevent.sleep(0.01)
        if os.fork() == 0:
            os.read(from_parent, 1)
            gevent.sleep(0.01)
            print(cache.get_or_load("key", str), flush=True)
            os._exit(0)
        subscription.close()  # This makes the descriptor of its mailbox readable, in both processes.
        os.write(to_child, b"x")
        os.wait()
    """), {"PYTHONWARNINGS": "ignore"}) == "key"
