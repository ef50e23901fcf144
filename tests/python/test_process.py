"""The GIL, signals, the end of the interpreter, and forks."""
import signal
import subprocess
import sys
import time

import pytest

import geolru
from support import PATIENCE, TOP, eventually, in_thread, output_of, python, reserved_port, running

WAITS = """
    import asyncio, signal, sys, threading, geolru
    signal.signal(signal.SIGINT, signal.default_int_handler)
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
    for wait in waits:
        try:
            print("waiting", flush=True)
            wait()
        except KeyboardInterrupt:
            print("interrupted", flush=True)
    """
    with reserved_port() as port, running(python(command, port), stdout=subprocess.PIPE) as process:
        for _ in range(5):
            assert process.stdout.readline() == "waiting\n"
            time.sleep(0.1)
            process.send_signal(signal.SIGINT)
            assert process.stdout.readline() == "interrupted\n"
        assert process.wait(PATIENCE) == 0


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
    assert output_of(python("""
        import sys, geolru
        cache = geolru.Cache(seeds=sys.argv[1])
        cache.wait_ready()
        del cache["old"]
    """, address_of(cache))) == ""
    eventually(lambda: "old" not in cache and "left" in [member.state for member in cache.members()])


def test_a_fork_that_python_is_not_told_of_opens_a_new_node():
    assert output_of(python("""
        import ctypes, os, geolru
        cache = geolru.Cache()
        cache["key"] = "parent"
        __import__("time").sleep(0.1)  # No other thread wants the GIL then.
        if ctypes.PyDLL(None).fork() == 0:
            print(cache.get("key"), cache.get_or_load("key", lambda key: "child"), flush=True)
            os._exit(0)
        os.wait()
        print(cache["key"])
    """)).split() == ["None", "child", "parent"]


@pytest.mark.parametrize("method", ["fork", "spawn", "forkserver"])
def test_the_workers_of_multiprocessing_share_the_cache(method, tmp_path):
    (tmp_path / "main.py").write_text("""if True:
        import multiprocessing, sys, time, geolru
        cache = geolru.Cache(listen=f"127.0.0.1:{sys.argv[1]}", connect_timeout=60)
        if __name__ == "__main__" or multiprocessing.current_process().name != "MainProcess":
            cache.wait_ready()

        @cache.cached
        def loaded_by():
            return multiprocessing.current_process().name

        def work(number):
            cache.wait_ready()
            cache[str(number)] = loaded_by()

        if __name__ == "__main__":
            loaded_by()
            context = multiprocessing.get_context(sys.argv[2])
            workers = [context.Process(target=work, args=(number,)) for number in range(2)]
            [worker.start() for worker in workers]
            [worker.join() for worker in workers]
            while sum(member.state == "left" for member in cache.members()) < 2:
                time.sleep(0.01)
            print(cache["0"], cache["1"])
    """)
    with reserved_port() as port:
        command = [sys.executable, "-Wignore::DeprecationWarning", tmp_path / "main.py", port, method]
        assert output_of(command) == "MainProcess MainProcess"


def test_the_first_load_of_a_new_node_waits_for_the_cluster(node, monkeypatch):
    monkeypatch.setattr(geolru._replica, "_JOINING_MAX", PATIENCE)
    first = node()
    first["key"] = "held"
    with geolru.Cache(listen=address_of(first), connect_timeout=PATIENCE) as worker:
        assert worker.get_or_load("key", lambda key: "loaded") == "held"


def test_the_example_with_two_regions():
    lines = output_of([sys.executable, TOP / "demo/python/two_regions.py"]).splitlines()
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
    old.set_many({str(i): i for i in range(100)})
    assert old.drain(timeout=PATIENCE)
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
