"""The HTTP routes of the releases still answer: those of a node's page, and of the example web_service."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import subprocess

from command_lines import expect_shape, for_each_release
from harness import Skipped, case, eventually, expect
from own_network import take_own_network


def request(port, line):
    """Returns the status and the body of the answer to a line such as `GET /`."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
        connection.request(*line.split())
        response = connection.getresponse()
        return response.status, response.read().decode()


def page_answers(build, lines):
    with subprocess.Popen([build / "demo/geolru-node", "--json", "--page", "0"], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as node:
        try:
            port = int(json.loads(node.stdout.readline())["page"].rstrip("/").rpartition(":")[2])
            return [request(port, line) for line in lines]
        finally:
            node.terminate()


@for_each_release("routes: a node's page answers as in {}")
def _(world, release):
    lines = ["GET /", "GET /state", "GET /why?key=greeting", "GET /why", "GET /absent", "POST /state"]
    for line, released, today in zip(lines, *(page_answers(b, lines) for b in (release.build, world.build))):
        expect(today[0] == released[0], f"{line}: status {today[0]}, once {released[0]}")
        if line == "GET /":
            expect("<html" in today[1].lower(), f"{line}: no page")
        else:
            expect_shape(line, json.loads(released[1]), json.loads(today[1]))


def is_ready(port):
    with contextlib.suppress(ConnectionError):
        return request(port, "GET /ready") == (200, "ready")


def try_web_service(world):
    # The example listens on fixed ports of all addresses.
    if not take_own_network():
        raise Skipped("it needs a network namespace, which only root can make")
    command = [world.build / "demo/examples/web_service", "8080", world.log_dir / "users.db", "eu-west",
               "127.0.0.1:7400"]
    with subprocess.Popen(command, env={**os.environ, "GEOLRU_SECRET": "0123456789abcdef"}) as service:
        try:
            eventually(lambda: is_ready(8080), "GET /ready answers", 30)
            for line, status, body in (("GET /users/1", 404, "nobody"),
                                       ("PUT /users/1?name=Ada", 200, "stored"),
                                       ("GET /users/1", 200, "Ada"),
                                       ("PUT /users/1?name=Lovelace", 200, "stored"),
                                       ("GET /users/1", 200, "Lovelace"),
                                       ("PUT /users/1", 400, ""),
                                       ("GET /absent", 404, "")):
                answer = request(8080, line)
                expect(answer[0] == status and body in (answer[1], ""), f"{line}: {answer}")
        finally:
            service.terminate()
    expect(service.returncode == 0, f"it ended with status {service.returncode}")


@case("routes: web_service takes the release's arguments and answers its routes")
def _(world):
    # A network namespace belongs to a thread, so this thread must not go on to other cases.
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        thread.submit(try_web_service, world).result()
