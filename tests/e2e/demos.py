"""The demo's page server and the example web service, as a browser and an orchestrator treat them."""
import contextlib
import http.client
import http.server
import os
import signal
import socket
import subprocess
import threading

from harness import Skipped, case, eventually, expect, free_port

import live  # of demo/, which harness puts on the path


class RecordingCluster:
    def __init__(self):
        self.done = []

    def do(self, what, name):
        self.done.append((what, name))
        return {"ok": True}


def exchange(port, request):
    """Sends the bytes, and returns all that the server answers before it closes the connection."""
    answer = b""
    with socket.create_connection(("127.0.0.1", port), timeout=8) as link, contextlib.suppress(OSError):
        link.sendall(request)
        link.shutdown(socket.SHUT_WR)
        while part := link.recv(4096):
            answer += part
    return answer


def request_of(method, kind, body, framing=None):
    framing = framing or f"Content-Length: {len(body)}"
    head = f"{method} / HTTP/1.1\r\nHost: 127.0.0.1:1\r\nContent-Type: {kind}\r\n{framing}\r\n\r\n"
    return head.encode() + body


@case("demo: the page's server never takes a part of a body for a request")
def body_is_no_request(_world):
    cluster = RecordingCluster()
    handler = type("TestHandler", (live.Handler,), {"cluster": cluster, "page": b""})
    inner = request_of("POST", "application/json", b'{"what": "kill", "name": "a"}')
    with http.server.HTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            port = server.server_port
            for outer in (request_of("POST", "text/plain", b"x" * (1 << 16) + inner),
                          request_of("POST", "text/plain", inner, "Transfer-Encoding: chunked"),
                          request_of("GET", "text/plain", inner)):
                exchange(port, outer)
                expect(not cluster.done, f"the body of {outer[:90]!r} was obeyed")
            for length in ("-1", "ten", "70000"):
                request = request_of("POST", "application/json", b"", f"Content-Length: {length}")
                answer = exchange(port, request)
                expect(b" 400 " in answer, f"a length of {length} is answered by {answer!r}")
            exchange(port, inner)
            expect(cluster.done == [("kill", "a")], "the request by itself is obeyed")
        finally:
            server.shutdown()


def is_served(host, port):
    with contextlib.closing(http.client.HTTPConnection(host, port, timeout=8)) as link:
        try:
            link.request("GET", "/users/1")
            return link.getresponse().read() == b"nobody"
        except OSError:
            return False


def has_ipv6():
    with contextlib.suppress(OSError):
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        return True
    return False


@case("demo: the web service answers over IPv4 and IPv6, outlasts a freeze, and ends on SIGTERM")
def web_service(world):
    program = world.binary.parent / "examples/web_service"
    if not program.exists():
        raise Skipped("the web service was not built")
    port = free_port()
    options = {"GEOLRU_LISTEN": "127.0.0.1:0", "GEOLRU_SECRET": "the secret of the example"}
    command = [program, str(port), ":memory:", "here", f"127.0.0.1:{free_port()}"]
    with subprocess.Popen(command, env={**os.environ, **options}) as service:
        try:
            eventually(lambda: is_served("127.0.0.1", port), "it answers over IPv4")
            expect(not has_ipv6() or is_served("::1", port), "it answers over IPv6")
            service.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, service.pid, os.WSTOPPED)
            service.send_signal(signal.SIGCONT)
            with contextlib.suppress(subprocess.TimeoutExpired):
                service.wait(0.5)
            expect(is_served("127.0.0.1", port), "it answers after SIGCONT")
            service.terminate()
            expect(service.wait(8) == 0, f"it ends with status {service.returncode}")
        finally:
            service.kill()
