"""Runs the applications' commands and web servers, and sends requests to them."""
import dataclasses
import http.client
import http.cookies
import json
import socket
import subprocess
import urllib.parse

from rig import PATIENCE, Failed, Process, eventually, run


def execute(command, variables=None, lines=None):
    status, output, _ = run(command, variables, lines, stderr=subprocess.STDOUT)
    if status != 0:
        raise Failed(f"{' '.join(map(str, command))} ended with status {status}\n{output}")


def serve(stack, command, port, log, variables=None):
    """Starts a web server, and returns when it listens. Closing `stack` kills the server."""
    output = stack.enter_context(open(log, "ab"))
    process = stack.enter_context(Process(command, variables, log, forks=True, stdout=output))

    def is_listening():
        if process.poll() is not None:
            raise Failed(f"{command[0]} ended with status {process.returncode}\n{process.log()}")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0
    eventually(is_listening, f"the start of {command[0]}", every=0.1)


@dataclasses.dataclass
class Reply:
    status: int
    headers: http.client.HTTPMessage
    text: str

    def json(self):
        return json.loads(self.text)


class Browser:
    """Sends its cookies to every port, as if the regions shared a host name. Follows no redirect."""

    def __init__(self, cookies=(), headers=()):
        self.cookies, self.headers = dict(cookies), dict(headers)

    def request(self, port, method, path, form=None, document=None, headers=(), allowed=(200,)):
        """Sends a form or a JSON document. Fails unless the reply's status is `allowed`."""
        headers, body = self.headers | dict(headers), None
        if self.cookies:
            headers["Cookie"] = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        if form is not None:
            headers["Content-Type"], body = "application/x-www-form-urlencoded", urllib.parse.urlencode(form)
        if document is not None:
            headers["Content-Type"], body = "application/json", json.dumps(document)
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            reply = Reply(response.status, response.headers, response.read().decode())
        finally:
            connection.close()
        if reply.status not in allowed:
            raise Failed(f"{method} {path} got the status {reply.status}: {reply.text[:500]}")
        self._remember_cookies(reply)
        return reply

    def _remember_cookies(self, reply):
        for line in reply.headers.get_all("Set-Cookie", ()):
            for name, cookie in http.cookies.SimpleCookie(line).items():
                if cookie["max-age"] == "0":
                    self.cookies.pop(name, None)
                else:
                    self.cookies[name] = cookie.coded_value
