"""Three regions that go on until Ctrl-C, and a page of them: what each node sees, and buttons that cut regions off and kill
nodes. The page is the one that geolru-node serves by itself. Here this process serves it, since it outlives the nodes."""
import collections
import http.server
import json
import re
import threading
import time
import urllib.parse

import processes
from network import REGIONS, Network
from story import NODES_PER_REGION

FACTOR = 10  # times as fast as the trace was recorded
BODY_BYTES_MAX = 1 << 16
TAG, TAGGED_ENTRIES, TAGGED_PREFIX = "catalog", 1000, "product:"


class Cluster:
    """The nodes, and what was done to them. Thread-safe: requests come on threads of their own."""

    def __init__(self, network, trace):
        self.network, self.nodes, self.trace = network, network.nodes, trace
        self.lock = threading.RLock()  # of all that follows, and of the nodes' pipes
        self.names = [(f"{region}-{n + 1}", region) for n in range(NODES_PER_REGION) for region in REGIONS]
        self.cut = set()
        self.busy_until = collections.defaultdict(float)  # by node
        for name, region in self.names:
            self.start(name, region)

    def node(self, name):
        return next((node for node in self.nodes if node.name == name), None)

    def start(self, name, region):
        node = self.network.start(name, region)
        if self.cut:
            self.cut_off(node)
        return node

    def cut_off(self, node):
        away = set(REGIONS) - {node.region} if node.region in self.cut else self.cut
        node.ask("cut " + ",".join(sorted(away)) if away else "heal")

    def keep_busy(self):
        """Each node replays its share of the trace again and again."""
        with self.lock:
            for i, (name, _) in enumerate(self.names):
                node = self.node(name)
                if node and time.monotonic() > self.busy_until[node]:
                    node.ask(f"replay {self.trace} share={i}/{len(self.names)} factor={FACTOR}")
                    self.busy_until[node] = time.monotonic() + self.lasts_s()

    def lasts_s(self):
        if not hasattr(self, "trace_s"):
            self.trace_s = next(iter(self.nodes)).ask(f"trace {self.trace}")["lasts_ms"] / 1000
        return self.trace_s / FACTOR

    # -- Requests ----------------------------------------------------------------------------------------------

    def state(self):
        with self.lock:
            down = [{"name": name, "region": region} for name, region in self.names if not self.node(name)]
            counts = self.nodes.ask_all(f"count {TAGGED_ENTRIES} {TAGGED_PREFIX}")
            tag = {"name": TAG, "entries": TAGGED_ENTRIES, "held": {name: counts[name]["here"] for name in counts}}
            reads = {node.name: node.ask("replay-status")["get"]["buckets"]
                     for node in self.nodes if self.busy_until[node]}
            return {"views": list(self.nodes.ask_all("view").values()),
                    "demo": {"cut": sorted(self.cut), "down": down, "tag": tag, "reads": reads}}

    def why(self, key):
        with self.lock:
            reasons = self.nodes.ask_all(json.dumps(["why", key]))
            values = self.nodes.ask_all(json.dumps(["get", key]))
        return {"nodes": [{"name": name, **reasons[name], "value": values[name].get("value")} for name in sorted(reasons)]}

    def do(self, what, name, key="", value=""):
        writes = {"write": ["set", key, value], "erase-tag": ["erase-tag", TAG],
                  "fill-tag": ["fill", str(TAGGED_ENTRIES), "100", TAGGED_PREFIX, TAG]}
        with self.lock:
            if what in ("cut", "heal") and name in REGIONS:
                (self.cut.add if what == "cut" else self.cut.discard)(name)
                for node in self.nodes:
                    self.cut_off(node)
            elif what == "kill" and (node := self.node(name)):
                self.network.kill(node)
            elif what == "restart" and name in dict(self.names) and not self.node(name):
                self.start(name, dict(self.names)[name])
            elif what in writes and name in REGIONS:
                node = next((node for node in self.nodes if node.region == name), None)
                if not node:
                    return {"error": f"No node of {name} is up."}
                node.ask(json.dumps(writes[what]))
            else:
                return {"error": f"There is no {name} to {what}."}
        return {"ok": True}


class Handler(http.server.BaseHTTPRequestHandler):
    """Answers browsers of this machine. `cluster` and `page` are set by serve()."""
    # One request for each connection. Otherwise the unread rest of a body would be parsed as a request, whose headers a
    # foreign page can choose.
    protocol_version = "HTTP/1.0"

    def refusal(self):
        """A foreign page must not reach this one: neither by a name that it has lead here, nor by a form."""
        host = self.headers.get("Host", "").rpartition(":")[0]
        if host not in ("127.0.0.1", "localhost"):
            return "ask for 127.0.0.1 or localhost, not for another name"
        if self.command == "POST" and self.headers.get("Content-Type") != "application/json":
            return "only JSON is taken"
        return None

    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        if problem := self.refusal():
            self.reply(403, {"error": problem})
        elif url.path == "/":
            self.reply(200, self.page, "text/html; charset=utf-8")
        elif url.path == "/state":
            self.answer(self.cluster.state)
        elif url.path == "/why":
            self.answer(self.cluster.why, urllib.parse.parse_qs(url.query, keep_blank_values=True).get("key", [""])[0])
        else:
            self.reply(404, {"error": "there is nothing here"})

    def do_POST(self):
        length = self.headers.get("Content-Length", "").strip()
        fits = re.fullmatch("[0-9]{1,9}", length) and int(length) <= BODY_BYTES_MAX
        body = self.rfile.read(int(length)) if fits else b""
        if problem := self.refusal():
            self.reply(403, {"error": problem})
        elif not fits:
            self.reply(400, {"error": f"a request needs a Content-Length of at most {BODY_BYTES_MAX} bytes"})
        else:
            self.answer(lambda: self.cluster.do(**json.loads(body)))

    def answer(self, call, *arguments):
        try:
            self.reply(200, call(*arguments))
        except (processes.NodeError, TypeError, ValueError) as problem:
            self.reply(200, {"error": str(problem)})

    def reply(self, status, body, kind="application/json"):
        if not isinstance(body, bytes):
            body = json.dumps(body).encode()
        self.send_response(status)
        for name, value in (("Content-Type", kind), ("Content-Length", str(len(body))), ("Cache-Control", "no-store"),
                            ("X-Content-Type-Options", "nosniff"), ("X-Frame-Options", "DENY")):
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def serve(arguments, log_dir):
    """Until interrupted."""
    page = (arguments.build / "demo/page/live.html").read_bytes()
    with processes.Nodes(arguments.build / "demo/geolru-node", log_dir) as nodes, Network(nodes) as network:
        cluster = Cluster(network, arguments.trace.resolve())
        handler = type("ClusterHandler", (Handler,), {"cluster": cluster, "page": page})
        with http.server.ThreadingHTTPServer(("127.0.0.1", arguments.page), handler) as server:
            server.daemon_threads = True
            threading.Thread(target=server.serve_forever, daemon=True).start()
            print(f"Three regions, two nodes each, with realistic delays. Watch them, and partition them:\n\n"
                  f"  http://127.0.0.1:{server.server_port}/\n\nCtrl-C ends them.", flush=True)
            while True:
                cluster.keep_busy()
                time.sleep(1)
