"""Starts servers on free loopback ports, and talks to them in plain RESP."""
import contextlib
import pathlib
import re
import select
import shutil
import socket
import subprocess
import urllib.error
import urllib.request

from rig import PATIENCE, Process, eventually, reserved_port, run


class Error(str):
    """An error reply."""


class Push(list):
    """A push message of RESP3."""


def encode(*words):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


class Client:
    """Status replies become str, bulk strings bytes, and errors Error. Push messages are set aside."""

    def __init__(self, address, wrap=lambda plain: plain):
        is_path = isinstance(address, pathlib.Path)
        plain = socket.socket(socket.AF_UNIX if is_path else socket.AF_INET)
        plain.settimeout(PATIENCE)
        try:
            plain.connect(str(address) if is_path else ("127.0.0.1", address))
        except OSError:
            plain.close()
            raise
        self.socket = wrap(plain)
        self.stream = self.socket.makefile("rb")
        self.pushes = []

    def close(self):
        self.stream.close()
        self.socket.close()

    def send(self, data):
        self.socket.sendall(data)

    def read_typed(self):
        """Returns the next message as (type, content), with every element in the same form."""
        line = self.stream.readline()
        if not line:
            raise EOFError
        kind, text = line[:1].decode(), line[1:-2]
        if kind in "$=" and text != b"-1":
            return kind, self.stream.read(int(text) + 2)[:-2]
        if kind in "*~>%" and text != b"-1":
            return kind, [self.read_typed() for _ in range(int(text) * (2 if kind == "%" else 1))]
        return kind, int(text) if kind == ":" else None if kind in "$*_" else text

    def read(self):
        while isinstance(message := plain_form(*self.read_typed()), Push):
            self.pushes.append(message)
        return message

    def __call__(self, *words):
        self.send(encode(*words))
        return self.read()

    def pipeline(self, commands):
        self.send(b"".join(encode(*words) for words in commands))
        return [self.read() for _ in commands]

    def info(self, name):
        return dict(line.split(":", 1) for line in self("INFO").decode().split() if ":" in line)[name]

    def has_reply(self):
        """Returns whether bytes wait in the socket. Use it only after all earlier replies were read."""
        return bool(select.select([self.socket], [], [], 0)[0])

    def invalidated(self):
        """Waits for the next invalidation, and returns its keys; None stands for all."""
        kind, keys = self.pushes.pop(0) if self.pushes else plain_form(*self.read_typed())
        assert kind == b"invalidate"
        return keys

    def is_closed(self):
        try:
            return self.stream.read(1) == b""
        except ConnectionResetError:
            return True


def plain_form(kind, content):
    if isinstance(content, list):
        items = [plain_form(*each) for each in content]
        if kind == "%":
            return {key.decode(): value for key, value in zip(items[::2], items[1::2])}
        return Push(items) if kind == ">" else items
    if kind in "+-":
        return (Error if kind == "-" else str)(content.decode("latin-1"))
    return content == b"t" if kind == "#" else content[4:] if kind == "=" else content


class Server:
    """A geolru-server process. After a restart it has the same port for clients."""

    def __init__(self, program, log, flags=(), environment=None):
        self.program, self.log_path, self.flags = program, log, flags
        self.environment = environment
        self.reservation = contextlib.ExitStack()
        self.port = self.reservation.enter_context(reserved_port())
        self.clients = []
        self.start()

    def start(self):
        self.process = Process([self.program, "--bind", "127.0.0.1", "--port", self.port, *self.flags],
                               self.environment, self.log_path)
        try:
            eventually(lambda: "is serving" in self.log() or self.process.poll() is not None, "the start")
            assert self.process.poll() is None, self.log()
        except BaseException:
            self.kill()
            raise

    def log(self):
        """Returns what the server has logged since its last start."""
        return self.process.log()

    def port_for(self, whom):
        found = re.search(rf"listening for {whom} on [\d.]+:(\d+)", self.log())
        return found and int(found[1])

    def connect(self, protocol=2, address=None, **how):
        client = Client(address or self.port, **how)
        self.clients.append(client)
        if protocol == 3:
            assert client("HELLO", 3)["proto"] == 3
        return client

    def members(self):
        client = self.connect(3)
        try:
            return client("GEOLRU.MEMBERS")
        finally:
            client.close()

    def node_address(self):
        return next(each["address"].decode() for each in self.members() if each["self"])

    def wait_for_links(self, count):
        def linked():
            return sum(each["linked"] and each["lag_ms"] is not None and not each["self"]
                       for each in self.members())
        eventually(lambda: linked() >= count, "the links between the nodes")

    def wait_until_warm(self):
        client = self.connect(3)
        eventually(lambda: client("GEOLRU.HEALTH")["warm"], "the warm-up")
        client.close()

    def http(self, path, method="GET"):
        """Returns the status and the body."""
        request = urllib.request.Request(f"http://127.0.0.1:{self.port_for('HTTP')}{path}", method=method)
        without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            answer = without_proxy.open(request, timeout=PATIENCE)
        except urllib.error.HTTPError as refusal:
            answer = refusal
        with answer:
            return answer.status, answer.read().decode()

    def metric(self, name):
        """Returns a sample of /metrics. The server needs the flag --http."""
        return float(re.search(rf"^geolru_{name} (\S+)$", self.http("/metrics")[1], re.MULTILINE)[1])

    def frozen(self):
        return self.process.frozen()

    def kill(self):
        self.process.kill()

    def close_clients(self):
        while self.clients:
            self.clients.pop().close()

    def stop(self):
        """Ends the server gracefully. A crash or a sanitizer's report fails the test."""
        self.close_clients()
        self.process.stop()


class World:
    """The servers of one test."""

    def __init__(self, build, folder):
        self.build, self.folder = build, folder
        self.program = build / "server/geolru-server"
        self.servers = []

    def start(self, *flags, environment=None):
        # Nodes keep dialling the port of a dead peer, which a node of another test may have by then.
        environment = {"GEOLRU_CLUSTER": self.folder.name, **(environment or {})}
        server = Server(self.program, self.folder / f"server-{len(self.servers)}.log", flags, environment)
        self.servers.append(server)
        return server

    def start_pair(self, *flags, regions=("eu", "us")):
        first = self.start("--region", regions[0], "--listen", "127.0.0.1:0", *flags)
        second = self.start("--region", regions[1], "--listen", "127.0.0.1:0", "--seed", first.node_address(),
                            *flags)
        first.wait_for_links(1)
        second.wait_for_links(1)
        return first, second

    def start_region(self, count, *flags):
        """Returns linked servers of one region."""
        servers = []
        for _ in range(count):
            seed = ["--seed", servers[0].node_address()] if servers else []
            servers.append(self.start("--region", "eu", "--listen", "127.0.0.1:0", *seed, *flags))
        for server in servers:
            server.wait_for_links(count - 1)
            server.wait_until_warm()
        return servers

    def check(self, *flags, environment=None):
        """Runs --check-config. Returns the exit status and all output."""
        return run([self.program, "--check-config", *flags], environment, stderr=subprocess.STDOUT)[:2]

    def stop(self):
        try:
            for server in self.servers:
                if server.process.returncode is None:
                    server.stop()
        finally:
            for server in self.servers:
                server.kill()
                server.reservation.close()
        for server in self.servers:
            log = server.log_path.read_text("utf-8")
            assert "Sanitizer" not in log, log


def find_redis(folder):
    """Returns a path that runs Redis' server, or None.

    Debian's package redis-server starts a service, so the tests install only redis-tools. Its redis-check-rdb
    is the same program, and chooses its role by the name that it is called by.
    """
    if program := shutil.which("redis-check-rdb"):
        (folder / "redis-server").symlink_to(program)
        return folder / "redis-server"
    return shutil.which("redis-server")
