"""What an operator sees and does: the status, the warnings, the passwords, and the reports to systemd."""
import contextlib
import os
import re
import signal
import socket
import subprocess
import sys

import pytest

from harness import Error
from rig import PATIENCE, Process, eventually, reserved_port, run


def url_of(server):
    return eventually(lambda: re.search(r"geolru://\S+", server.log()), "the URL")[0]


def test_the_status_shows_members_and_lists_but_no_key(world):
    first, second = world.start_pair("--http", "any", "--zone", "zone one", "--secret", "a secret of 17 B.",
                                     "--session-keys", "crat:,sesion:,session:")
    second.connect()("SET", "session:hidden", 1)
    eventually(lambda: re.search(r"session_keys +session:\* +1\n", first.http("/status")[1]), "the match")
    text = eventually(lambda: re.match("(?s)OK: 2 members alive in 2 regions.*", first.http("/status")[1]))[0]
    assert "unmatched prefixes: 2\n- crat:*, sesion:* matched no key" in text
    assert re.search(r'\neu +"zone one" .* - +- +64.0 MiB +alive, this node\n'
                     r'us .* <?\d+ ms +<=\d+ ms +64.0 MiB +alive\n', text)
    assert not re.search("hidden|of 17 B|geolru://", text)
    assert f"Workers use {url_of(first)}\n" in first.connect()("GEOLRU.STATUS").decode()


def test_the_status_prints_names_as_written_unless_they_could_mislead_a_terminal(world):
    server = world.start("--region", "são-paulo", "--zone", "東京 1", "--name", "n",
                         "--kept-keys", "a\u202e,b\udcc3,c\u0303,d\x1b")
    text = server.connect()("GEOLRU.STATUS").decode()
    assert "\nREGION     ZONE      NAME" in text and '\nsão-paulo  "東京 1"  n ' in text
    assert all(cell in text for cell in (r'"a\u{202e}*"', r'"b\x{c3}*"', " c\u0303* ", r'"d\u{1b}*"'))


def test_the_status_begins_with_the_problems(world):
    with reserved_port() as port:
        server = world.start("--http", "any", "--seed", f"127.0.0.1:{port}")
        eventually(lambda: re.match(r"DEGRADED: 1 problem.*\n- seed_unreachable", server.http("/status")[1]))
    assert "seeds is set without listen" in server.log()


def test_the_verdict_does_not_call_a_frozen_member_alive(world):
    first, second = world.start_pair("--http", "any")
    with second.frozen():
        text = eventually(lambda: re.match(r"(?s).* (suspect|unreachable)\n", first.http("/status")[1]))[0]
    assert re.match(r"DEGRADED: \d problems?, 1 member alive in 1 region ", text)


def test_a_linked_server_reports_at_once_that_a_seed_refuses_its_secret(world):
    far = world.start("--listen", "127.0.0.1:0", "--secret", "another secret of enough bytes")
    flags = "--secret", "a secret of enough bytes", "--seed", far.node_address()
    near = world.start("--listen", "127.0.0.1:0", *flags[:2])
    client = world.start("--listen", "127.0.0.1:0", "--seed", near.node_address(), *flags).connect(3)
    eventually(lambda: client("GEOLRU.HEALTH")["warm"], "the warm-up")
    eventually(lambda: b"- refused: " in (text := client("GEOLRU.STATUS")) and b"seed_unreach" not in text)


@pytest.mark.parametrize("max_ttl, times", [("14d", "max_ttl=14d&source_lag=1500ms&ttl=10m"),
                                            ("90s", "max_ttl=90s&source_lag=1500ms")])
def test_the_logged_url_names_the_own_region_and_lets_an_operator_look_in(world, max_ttl, times):
    flags = "--max-ttl", max_ttl, "--source-lag", "1.5s", "--cluster", "a shop/&"
    _, server = world.start_pair(*flags)
    assert url_of(server) == f"geolru://{server.node_address()}/a%20shop%2F%26?region=us&{times}"
    if not (node := world.build / "demo/geolru-node").exists():
        pytest.skip("the demo is not built")
    with Process([node, url_of(server)], stdin=subprocess.PIPE, stdout=subprocess.PIPE):
        eventually(lambda: b"has 1 follower." in server.connect()("GEOLRU.STATUS"), "the follower")
    assert len(server.members()) == 2
    with Process([node, url_of(server), "--max-drift=1s"], None, world.folder / "log", stdin=subprocess.PIPE,
                 stdout=subprocess.PIPE) as refused:
        eventually(lambda: "set max_drift to 500 ms on the follower" in refused.log())
    assert "deploy" not in refused.log() + server.log()


def test_a_duplicate_name_gets_a_warning_only_within_a_region(world):
    assert "this node's name" not in world.start_pair("--name", "one")[0].log()
    server = world.start_region(2, "--name", "one")[0]
    eventually(lambda: "has this node's name" in server.log(), "the warning")
    assert server.connect()("GEOLRU.STATUS").count(b"duplicate name") == 2


def test_a_misspelt_variable_gets_a_warning_and_the_url_is_ignored(world):
    status, output = world.check(environment={"GEOLRU_PASWORD_FILE": "x", "GEOLRU_URL": "geolru://a"})
    assert status == 0 and "set GEOLRU_PASSWORD_FILE" in output and "URL" not in output


def accepted_by(server):
    return {word for word in ("old", "new", "") if server.connect()("AUTH", word) == "OK"}


def test_the_passwords_follow_their_files(world):
    first, second = world.folder / "first", world.folder / "second"
    first.write_text("old\n")
    second.write_text("\n")
    server = world.start("--password-file", first, "--other-password-file", second)
    linked = server.connect()
    linked("AUTH", "old")
    second.write_text("new")
    eventually(lambda: accepted_by(server) == {"old", "new"}, "the second password")
    first.write_text("")
    second.write_text("")
    eventually(lambda: "must be the password" in server.log(), "the error")
    first.unlink()
    eventually(lambda: "cannot read" in server.log(), "the next error")
    assert accepted_by(server) == {"old", "new"} and server.log().count("must be the password") == 1
    first.write_text("new")
    eventually(lambda: accepted_by(server) == {"new"}, "the end of the rotation")
    reloads = server.log().count("reloaded")
    server.process.send_signal(signal.SIGHUP)
    eventually(lambda: server.log().count("reloaded") > reloads, "the answer to the signal")
    second.unlink()
    first.write_text("old")
    eventually(lambda: accepted_by(server) == {"old"}, "a change beside a missing file")
    assert linked("PING") == "PONG"


def test_a_password_from_a_pipe_is_read_once(world):
    pipe, other = world.folder / "pipe", world.folder / "other"
    os.mkfifo(pipe)
    other.touch()
    with Process(["sh", "-c", 'echo old >"$0"', pipe]):
        server = world.start("--password-file", pipe, "--other-password-file", other)
    other.write_text("new")
    eventually(lambda: accepted_by(server) == {"old", "new"}, "the second password")


def test_systemd_hears_why_a_start_waits_and_when_it_has_ended(world):
    def next_with(word):
        while word not in (message := manager.recv(4096).decode()):
            assert "READY=1" not in message
        return message

    seed = world.start("--listen", "127.0.0.1:0", "--max-drift", "1s")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"\0{world.folder}")
        manager.settimeout(PATIENCE)
        how = {"NOTIFY_SOCKET": f"@{world.folder}"}
        flags = "--listen", "127.0.0.1:0", "--seed", seed.node_address()
        refused = world.start(*flags, environment=how)
        assert "EXTEND_TIMEOUT_USEC=" in next_with("max_drift differs")
        refused.kill()
        server = world.start(*flags, "--max-drift", "1s", "--drain-timeout", "3s", environment=how)
        assert next_with("READY=1").startswith("STATUS=ready")
        assert server.connect(3)("GEOLRU.HEALTH")["warm"]
        with seed.frozen():
            server.connect()("SET", "unsent", 1)
            server.process.terminate()
            assert "EXTEND_TIMEOUT_USEC=" in next_with("STATUS=stopping: ")
        assert server.process.wait(PATIENCE) == 0


GATED_DISK = """#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
static long gated(long call, int file, const void* bytes, size_t size) {
  char name[32], target[4096] = {0};
  snprintf(name, sizeof name, "/proc/self/fd/%d", file);
  if (readlink(name, target, sizeof target - 1) > 0 && strstr(target, "/gated/snapshot")) {
    while (access(getenv("DEAD_DISK"), F_OK) == 0) usleep(1000);
    if (access(getenv("SLOW_DISK"), F_OK) == 0) usleep(200000);
  }
  return syscall(call, file, bytes, size);
}
ssize_t read(int file, void* to, size_t size) { return gated(SYS_read, file, to, size); }
ssize_t write(int file, const void* from, size_t size) { return gated(SYS_write, file, from, size); }"""


@pytest.fixture
def gated(world):
    """A filled server and systemd's socket. The files `slow` and `dead` control the snapshot's disk."""
    (world.folder / "disk.c").write_text(GATED_DISK)
    subprocess.run(["cc", "-shared", "-fPIC", "-o", "disk.so", "disk.c"], cwd=world.folder, check=True)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"\0{world.folder}")
        manager.settimeout(PATIENCE)
        server = world.start("--snapshot-dir", world.folder / "gated", environment={
            "NOTIFY_SOCKET": f"@{world.folder}", "LD_PRELOAD": str(world.folder / "disk.so"),
            "DEAD_DISK": str(world.folder / "dead"), "SLOW_DISK": str(world.folder / "slow"),
            "ASAN_OPTIONS": "verify_asan_link_order=0"})
        server.connect().pipeline([["SET", number, "x" * 1_000] for number in range(20_000)])
        yield server, manager


def await_extension(manager, status):
    while status not in (message := manager.recv(4096)):
        pass
    assert b"EXTEND_TIMEOUT_USEC=" in message


def expect_silence(manager):
    manager.settimeout(2.5)
    with pytest.raises(TimeoutError):
        manager.recv(4096)
    manager.settimeout(PATIENCE)


def test_a_save_extends_the_timeout_only_by_its_progress(world, gated):
    server, manager = gated
    (world.folder / "dead").touch()
    server.process.terminate()
    await_extension(manager, b"saving the snapshot")
    expect_silence(manager)
    (world.folder / "dead").rename(world.folder / "slow")
    await_extension(manager, b"saving the snapshot")
    (world.folder / "slow").unlink()
    assert server.process.wait(PATIENCE) == 0


def test_a_load_without_progress_extends_no_timeout_and_can_be_stopped(world, gated):
    server, manager = gated
    server.stop()
    (world.folder / "slow").touch()
    command = [server.program, "--bind", "127.0.0.1", "--port", server.port, *server.flags]
    with Process(command, server.environment, server.log_path) as process:
        await_extension(manager, b"loading the snapshot: ")
        (world.folder / "dead").touch()
        expect_silence(manager)
        process.terminate()
        assert process.wait(15 + PATIENCE) == 1
    assert (world.folder / "gated/snapshot").exists()


@pytest.mark.parametrize("is_blocked", [False, True])
def test_the_exit_code_tells_whether_the_snapshot_was_saved(world, is_blocked):
    server = world.start("--snapshot-dir", world.folder / "state")
    if is_blocked:
        (world.folder / "state/snapshot").write_text("another program's file")
    server.process.terminate()
    assert server.process.wait(PATIENCE) == int(is_blocked)


def test_a_sentinel_takes_the_pattern_for_all_channels(world):
    assert world.start("--sentinel-name", "cache").connect()("PSUBSCRIBE", "*") == [b"psubscribe", b"*", 1]
    assert isinstance(world.start("--sentinel-name", "cache").connect()("SUBSCRIBE", "*"), Error)


def test_the_server_raises_its_limit_of_open_files(world):
    script = 'ulimit -Sn 600; "$0" --port any & until grep -q "files *$(ulimit -Hn) " /proc/$!/limits; ' \
             'do sleep 0.05; done; kill $!'
    assert run(["sh", "-c", script, world.program], forks=True)[0] == 0


def start_with_free_descriptors(world, free, *flags):
    """Starts a server whose hard limit is 600 open files, of which all but `free` are taken."""
    world.program = world.folder / "limited"
    world.program.write_text(f"""#!{sys.executable}
import os, resource, sys
resource.setrlimit(resource.RLIMIT_NOFILE, (600, 600))
for number in range(10, {600 - free}):
    os.dup2(2, number)
os.execv("{world.build}/server/geolru-server", sys.argv)
""")
    world.program.chmod(0o755)
    return world.start("--http", "any", *flags)


def test_clients_leave_descriptors_for_a_probe(world):
    server = start_with_free_descriptors(world, 390)
    replies = [server.connect()("PING") for _ in range(300)]
    assert replies[0] == "PONG" and replies[-1] == "ERR max number of clients reached"
    assert "few open files are left" in server.log() and server.http("/healthz")[0] == 200


def test_a_burst_of_clients_takes_the_descriptors_of_second_links(world):
    def descriptors():
        return len(os.listdir(f"/proc/{server.process.pid}/fd"))

    if not (node := world.build / "demo/geolru-node").exists():
        pytest.skip("the demo is not built")
    program = world.program
    server = start_with_free_descriptors(world, 400, "--listen", "127.0.0.1:0")
    world.program = program
    with reserved_port() as port, contextlib.ExitStack() as stack:
        first = f"127.0.0.1:{port}"
        world.start("--listen", first, "--seed", url_of(server).split("/")[2]).wait_for_links(1)
        before, url = descriptors(), f"{url_of(server)}&listen={first}"
        for _ in range(40):  # A library would admit only a sixteenth of 600.
            stack.enter_context(Process([node, url], None, world.folder / "log", stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE))
        eventually(lambda: descriptors() >= before + 40, "the second links")
        clients = [server.connect() for _ in range(600 - 128 - before - 10)]
        assert {client("PING") for client in clients} == {"PONG"}
    assert "closes second links" in server.log()


def test_links_leave_descriptors_for_a_probe(world):
    with reserved_port() as port, contextlib.ExitStack() as links:
        server = start_with_free_descriptors(world, 70, "--listen", f"127.0.0.1:{port}",
                                             "--connect-timeout=1h")
        for host in range(1, 100):
            links.enter_context(socket.create_connection(("127.0.0.1", port), None, (f"127.0.0.{host}", 0)))
        eventually(lambda: "cannot accept connections" in server.log(), "the pause")
        assert server.http("/healthz")[0] == 200


def test_followers_leave_descriptors_for_a_member(world):
    if not (node := world.build / "demo/geolru-node").exists():
        pytest.skip("the demo is not built")
    program = world.program
    server = start_with_free_descriptors(world, 48, "--listen", "127.0.0.1:0")
    with Process([node, url_of(server)], None, world.folder / "log", stdin=subprocess.PIPE,
                 stdout=subprocess.PIPE) as follower:
        eventually(lambda: "too few file descriptors" in follower.log(), "the follower's refusal")
        assert "few open files are left for followers" in server.log()
        world.program = program
        world.start("--listen", "127.0.0.1:0", "--seed", url_of(server).split("/")[2]).wait_for_links(1)


def test_a_port_without_a_host_serves_http_on_ipv6_too(world):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")
    socket.create_connection(("::1", world.start("--http", ":any").port_for("HTTP"))).close()
