"""Configuration, listeners, authentication, HTTP and signals."""
import pathlib
import signal
import ssl
import subprocess

import pytest

from harness import clean_environment, eventually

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


def test_an_address_may_be_named_twice(world):
    assert world.start("--bind", "LocalHost").connect()("PING") == "PONG"


def test_a_taken_port_is_an_error(world, server):
    done = subprocess.run([world.program, "--bind", "127.0.0.1", "--port", str(server.port)], text=True,
                          capture_output=True, timeout=60, env=clean_environment(), check=False)
    assert done.returncode == 1 and f"127.0.0.1:{server.port}: Address already in use" in done.stderr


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
