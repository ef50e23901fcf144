"""Configuration, listeners, authentication, HTTP and signals."""
import os
import pathlib
import signal
import socket
import ssl
import subprocess

import pytest

from harness import Client
from rig import Process, eventually, run

TOP = pathlib.Path(__file__).resolve().parents[2]


def test_flags_override_the_environment_which_overrides_the_file(world):
    path = world.folder / "server.toml"
    path.write_bytes(b'\xef\xbb\xbf# Saved on Windows.\r\nmax_clients = 11\r\ncapacity-bytes = "3 MiB"\r\n'
                     b'max_request_bytes = 100_000\r\nunix_socket_mode = 0o600\r\n[unix]\r\nsocket = "%s"\r\n'
                     % bytes(world.folder / "socket"))
    server = world.start("--config", path, "--capacity", "5MiB", environment={
        "GEOLRU_MAX_CLIENTS": " 12\n", "GEOLRU_CAPACITY_BYTES": "4MiB", "GEOLRU_PORT": "tcp://127.0.0.1:1"})
    assert server.connect(3)("CONFIG", "GET", "maxclients", "maxmemory", "proto*") == {
        "maxclients": b"12", "maxmemory": b"%d" % (5 << 20), "proto-max-bulk-len": b"100000"}
    assert (world.folder / "socket").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("content, message", [
    (b"\nmax_client = 5", ':2: there is no setting "max_client"'),
    (b"max_ttl = 60", ":1: "), (b"max_ttl = 24h", "the file is TOML"), (b"port 6379", "the file is TOML"),
    (b"port = 70000", "not a port"), (b"port = [1, 2]", "one value"), (b"password = 1.10", "in quotes"),
    (b'tls_ca = "a"\n[tls]\nca = "b"', "twice"), ("port = 1".encode("utf-16"), "UTF-8"),
    (b'ttl = "2h"\nmax_ttl = "1h"', "max_ttl"), (b'password = ""', "empty"), (b'port = "off"', "no client"),
    (b'bind = "0.0.0.0"', "set password"), (b'bind = ["::1", "*"]', "set password"),
    (b'bind = "127.0.0.1:6379"', "without a port"), (b"tls_port = 1", "client_tls_certificate"),
    (b"password = 0x10", "in quotes"), (b"password = 1_000", "in quotes"), (b'password_file = ""', "empty"),
    (b"secrets = [0x1234567890abcdef]", "in quotes"), (b'capacity = 1\ncapacity_bytes = 2', "twice"),
    (b'\nhttp = "http://127.0.0.1:1"', ":2: http: "), (b'listen = ":7400"', "error: listen "),
    (b"password = 1234\nport = 70000", "not a port"),
    (b'password_file = "missing"', "No such file"), (b'secret_file = "missing"', "missing"),
    (b'tls_port = 1\n[client_tls]\ncertificate = "missing"\nkey = "missing"', "No such file"),
], ids=lambda each: str(each)[:30])
def test_check_config_names_the_cause(world, content, message):
    (world.folder / "bad.toml").write_bytes(content)
    status, output = world.check("--config", world.folder / "bad.toml")
    assert status == 2 and message in output, output


def test_check_config_accepts_valid_settings_and_names_a_bad_variable(world):
    assert world.check("--config", TOP / "server/geolru-server.toml")[0] == 0
    assert world.check("--bind", "*", "--password", "x", "--insecure", "--seed=a:1", "--seed=b:1")[0] == 0
    assert "GEOLRU_MAX_CLIENTS" in world.check(environment={"GEOLRU_MAX_CLIENTS": "many"})[1]
    assert "--nothing" in world.check("--nothing")[1]


@pytest.mark.parametrize("flags, message", [
    (["--password=", "--allow-flush=false"], "empty"),
    (["--password", "--allow-flush=false"], "needs a value"),
    (["--region", "--insecure"], "needs a value"), (["--name", "-c", "x"], "needs a value"),
    (["--password"], "needs a value"), (["--password", "--hunter2"], "--password=VALUE"),
    (["--requirepass", "hunter2"], "password or password_file"), (["--requirepass=hunter2"], "password_file"),
    (["--maxmemory", "1gb"], "capacity_bytes"), (["--pasword=hunter2"], "--pasword"),
    (["--password hunter2"], "--password=VALUE"), (["--password", "open", "hunter2"], "argument 4"),
    (["-a", "hunter2"], "argument 2"), (["--password-file", "hunter2"], "not a path"),
    (["--secret-file", "hunter2/x"], "not a path"), (["--password-file", "/no-such-file"], "/no-such-file"),
    (["--bind", "redis://:hunter2@localhost"], "without a port"),
    (["--seed", "redis://me:hunter2@localhost:1"], "seed"),
    (["--bind", "redis://localhost?password=hunter2"], "without a port"),
    (["--secret-file", "/hunter2+0123456789abcdef="], "not a path"),
], ids=str)
def test_a_bad_command_line_is_explained_without_its_secrets(world, flags, message):
    status, output = world.check(*flags)
    assert status == 2 and message in output and "hunter2" not in output, output


@pytest.mark.parametrize("line", ["password = tropic4711", "password = 99999999999999994711",
                                  'password = "a"4711', 'requirepass = "4711"'])
def test_an_error_in_the_file_does_not_quote_its_secrets(world, line):
    (world.folder / "bad.toml").write_text(line)
    status, output = world.check("--config", world.folder / "bad.toml")
    assert status == 2 and ":1: " in output, output
    assert not any(part in output.partition(":1: ")[2] for part in ("4711", "'4", "'tro")), output


def test_values_may_be_empty_or_begin_with_dashes(world):
    client = world.start("--snapshot-dir=", "--password=--open", "--name", "-x").connect()
    assert client("AUTH", "--open") == "OK"


def test_variables_take_aliases_and_the_quotes_of_an_environment_file(world):
    server = world.start(environment={"GEOLRU_CAPACITY": '"5MiB"', "GEOLRU_MAX_CLIENTS": "'12'",
                                      "GEOLRU_SNAPSHOT_DIR": f'"{world.folder}/snapshots"',
                                      "GEOLRU_TTL": '""'})
    assert server.connect(3)("CONFIG", "GET", "maxclients", "maxmemory") == {
        "maxclients": b"12", "maxmemory": b"%d" % (5 << 20)}
    assert (world.folder / "snapshots").is_dir() and "warning" not in server.log()


def test_a_setting_whose_meaning_may_surprise_gets_a_warning(world):
    server = world.start("--secrets", "hunter2-is-the-first,hunter2-is-the-second", environment={
        "GEOLRU_PASSWORD": '"hunter2"', "GEOLRU_REGION": '"eu"', "GEOLRU_MAXMEMORY": "1gb"})
    assert server.connect()("AUTH", '"hunter2"') == "OK"
    for part in ("GEOLRU_PASSWORD begins", "GEOLRU_REGION begins", "capacity_bytes", "counts as one secret"):
        assert part in server.log()
    assert "hunter2" not in server.log()


def test_closed_standard_streams_do_not_spoil_the_stop(world):
    path = world.folder / "socket"
    with Process([world.program, "--port", "off", "--unix-socket", path, "--snapshot-dir",
                  world.folder / "kept"], preexec_fn=lambda: os.closerange(0, 3)) as process:
        eventually(path.exists)
        assert Client(path)("SET", "a", 1) == "OK"
        process.stop()
    assert os.listdir(world.folder / "kept") == ["snapshot"]


def test_an_address_may_be_named_twice(world):
    assert world.start("--bind", "LocalHost").connect()("PING") == "PONG"


def test_a_taken_port_is_an_error(world, server):
    status, _, errors = run([world.program, "--bind", "127.0.0.1", "--port", server.port])
    assert status == 1 and f"127.0.0.1:{server.port}: Address already in use" in errors


def test_a_unix_socket_is_replaced_after_a_crash_and_removed_at_the_end(world):
    path = world.folder / "socket"
    server = world.start("--port", "off", "--unix-socket", path)
    with pytest.raises(AssertionError, match="already in use"):
        world.start("--unix-socket", path)
    server.kill()
    server.start()
    assert server.connect(address=path)("PING") == "PONG"
    server.stop()
    assert not path.exists()


def test_a_draining_server_survives_sighup_and_leaves_the_socket_to_its_successor(world):
    path = world.folder / "socket"
    neighbour = world.start("--listen", "127.0.0.1:0")
    old = world.start("--listen", "127.0.0.1:0", "--seed", neighbour.node_address(), "--unix-socket", path)
    old.wait_for_links(1)
    client = old.connect()
    with neighbour.frozen():  # Makes the drain last.
        assert client("SET", "a", 1) == "OK"
        old.process.terminate()
        assert client.is_closed()
        client.close()
        new = world.start("--unix-socket", path)
        old.process.send_signal(signal.SIGHUP)
    assert old.process.wait(60) == 0
    assert new.connect(address=path)("PING") == "PONG"


@pytest.mark.parametrize("text", ["\ufeffsesame\n", "sesame\n", "\ufeff\u829d\u9ebb\n", "\ufeff"], ids=ascii)
@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_a_password_file_in_utf_16_is_refused(world, text, encoding):
    (world.folder / "password").write_bytes(text.encode(encoding))
    status, output = world.check("--password-file", world.folder / "password")
    assert status == 2 and "is UTF-16 or binary; save it as UTF-8" in output, output


def test_a_password_guards_every_command(world):
    (world.folder / "password").write_bytes(b"\xef\xbb\xbfopen sesame\r\n")
    server = world.start("--password-file", world.folder / "password")
    client = server.connect()
    for words in (["GET", "a"], ["SET", "a", 1], ["MULTI"], ["INFO"], ["HELLO", 3], ["GEOLRU.MEMBERS"]):
        assert client(*words).startswith("NOAUTH")
    assert client("AUTH", "open").startswith("WRONGPASS")
    assert client.pipeline([["AUTH", "open sesame"], ["GET", "a"], ["RESET"]]) == ["OK", None, "RESET"]
    assert client("GET", "a").startswith("NOAUTH")
    assert client("HELLO", 3, "AUTH", "nobody", "open sesame").startswith("WRONGPASS")
    assert client("HELLO", 3, "AUTH", "default", "open sesame")["proto"] == 3
    stranger = server.connect()
    stranger.send(b"*2\r\n$4\r\nAUTH\r\n$20000\r\n")
    assert "before AUTH" in stranger.read()
    assert "sesame" not in server.log() + str(client("CONFIG", "GET", "*"))


def certify(folder, name):
    """Makes a self-signed certificate for localhost. Returns its path and that of its key."""
    paths = folder / f"{name}.pem", folder / f"{name}.key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                    "-nodes", "-subj", f"/CN={name}", "-addext", "subjectAltName=DNS:localhost",
                    "-out", paths[0], "-keyout", paths[1]], check=True, capture_output=True)
    return paths


def connect_by_tls(server, trusted, identity=None):
    context = ssl.create_default_context(cafile=trusted)
    if identity:
        context.load_cert_chain(*identity)
    return server.connect(address=server.port_for("TLS clients"),
                          wrap=lambda plain: context.wrap_socket(plain, server_hostname="localhost"))


def test_tls_carries_large_values_and_sighup_reloads_the_certificate(world):
    certificate, key = certify(world.folder, "server")
    server = world.start("--tls-port", "any", "--client-tls-certificate", certificate,
                         "--client-tls-key", key)
    client = connect_by_tls(server, certificate)
    value = bytes(range(256)) * 8000
    assert client.pipeline([["SET", "a", value]] + [["GET", "a"]] * 5) == ["OK"] + [value] * 5
    with pytest.raises((EOFError, ConnectionError)):
        plain = server.connect(address=server.port_for("TLS clients"))
        plain("PING")
        plain.read()
    certify(world.folder, "server")
    server.process.send_signal(signal.SIGHUP)
    eventually(lambda: "reloaded" in server.log())
    key.write_text("broken")
    server.process.send_signal(signal.SIGHUP)
    eventually(lambda: "stay in use" in server.log())
    assert connect_by_tls(server, certificate)("PING") == client("PING") == "PONG"


@pytest.mark.parametrize("role", ["member", "follower"])
@pytest.mark.parametrize("credentials, port, advice", [
    ("none", "plain", "speaks RESP"), ("secret", "plain", "speaks RESP"), ("tls", "plain", "speaks RESP"),
    ("none", "tls", "speaks RESP"), ("secret", "tls", "port for Redis"), ("tls", "tls", "speaks RESP"),
    ("none", "nodes", "secret"), ("secret", "nodes", "different secret"), ("tls", "nodes", "has a secret")])
def test_a_node_is_told_of_a_wrong_port_or_secret(world, role, credentials, port, advice):
    if not (program := world.build / "demo/geolru-node").exists():
        pytest.skip("the demo is not built")
    certificate, key = certify(world.folder, "server")
    server = world.start("--tls-port", "any", "--client-tls-certificate", certificate,
                         "--client-tls-key", key, "--listen", "127.0.0.1:0", "--secret", "a" * 32)
    seeds = {"plain": f"127.0.0.1:{server.port}", "tls": f"127.0.0.1:{server.port_for('TLS clients')}",
             "nodes": server.node_address()}
    flags = {"none": [], "secret": ["--secret", "b" * 32],
             "tls": ["--tls-cert", certificate, "--tls-key", key, "--tls-ca", certificate]}
    command = [program, "--seed", seeds[port], *flags[credentials], *["--follow"] * (role == "follower")]
    with Process(command, None, world.folder / "log", stdin=subprocess.PIPE, stdout=subprocess.PIPE) as node:
        eventually(lambda: advice in node.log(), "the advice")


def test_client_certificates_replace_the_password(world):
    (certificate, key), known, unknown = (certify(world.folder, name) for name in ("server", "ada", "eve"))
    flags = ["--tls-port", "any", "--client-tls-certificate", certificate, "--client-tls-key", key,
             "--client-tls-ca", known[0]]
    assert world.check(*flags, "--bind", "*", "--port", "off")[0] == 0
    assert world.check(*flags, "--bind", "*")[0] == 2
    assert world.check(*flags[:-2], "--bind", "*", "--port", 0)[0] == 2
    server = world.start(*flags)
    assert connect_by_tls(server, certificate, known)("PING") == "PONG"
    for identity in (None, unknown):
        with pytest.raises((OSError, EOFError)):
            connect_by_tls(server, certificate, identity)("PING")


@pytest.mark.parametrize("command, message", [
    (["genpkey", "-algorithm", "ED25519"], "does not match"),
    (["genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"], "does not match"),
    (["genpkey", "-algorithm", "ED25519", "-aes256", "-pass", "pass:sesame"], "is encrypted"),
    (["rand", "-hex", "8"], "no private key"),
], ids=["other type", "other key", "encrypted", "no key"])
def test_an_unusable_tls_key_is_named_as_such(world, command, message):
    certificate, key = certify(world.folder, "server")
    key.write_bytes(subprocess.run(["openssl", *command], check=True, capture_output=True).stdout)
    status, output = world.check("--tls-port", "any", "--client-tls-certificate", certificate,
                                 "--client-tls-key", key)
    assert status == 2 and message in output, output


def test_idle_http_connections_make_room_for_a_probe(world):
    server = world.start("--http", "any")
    idle = [socket.create_connection(("127.0.0.1", server.port_for("HTTP")), 60) for _ in range(200)]
    assert server.http("/healthz")[0] == 200
    # These are still open, so the probe has not waited for idle connections to time out.
    for each in idle[-40:]:
        each.sendall(b"GET /healthz HTTP/1.0\r\n\r\n")
        assert b" 200 " in each.recv(100)
    for each in idle:
        each.close()


def test_http_serves_metrics_and_probes(world):
    server = world.start("--http", "any")
    server.connect().pipeline([["SET", "a", 1], ["GET", "a"], ["GET", "b"]])
    status, text = server.http("/metrics")
    assert status == 200
    assert {"geolru_server_commands_total 3", "geolru_server_clients 1", "geolru_hits_total 1",
            "geolru_misses_total 1"} <= set(text.splitlines())
    assert [server.http(path)[0] for path in ("/healthz", "/readyz", "/other")] == [200, 200, 404]
    assert server.http("/metrics", "DELETE")[0] == 405


def test_a_node_that_has_not_joined_is_healthy_but_not_ready(world):
    seed = world.start("--listen", "127.0.0.1:0")
    address = seed.node_address()
    with seed.frozen():
        server = world.start("--http", "any", "--seed", address, "--connect-timeout", "1m")
        assert [server.http(path)[0] for path in ("/healthz", "/readyz")] == [200, 503]
    eventually(lambda: server.http("/readyz")[0] == 200)


def test_sigterm_writes_a_snapshot_that_the_next_start_reads(world):
    server = world.start("--snapshot-dir", world.folder / "snapshots")
    client = server.connect()
    client.pipeline([["SET", "a", 1], ["SELECT", 2], ["SET", "b", 2]])
    server.process.terminate()
    assert client.is_closed() and server.process.wait(60) == 0
    server.start()
    client = server.connect()
    eventually(lambda: client("GET", "a") == b"1")
    assert client.pipeline([["TTL", "a"], ["SELECT", 2], ["GET", "b"], ["FLUSHDB"], ["GET", "b"]]) == [
        -1, "OK", b"2", "OK", None]
