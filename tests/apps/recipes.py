"""Reads the settings from docs/integrations/applications.md, so that the checks run what it recommends."""
import pathlib
import re

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/integrations/applications.md"


class Recipe:
    """A section with two code blocks: the settings of the application, and then those of the server."""

    def __init__(self, heading):
        section = PAGE.read_text("utf-8").split(f"\n## {heading}\n")[1].split("\n## ")[0]
        self._application, self._server = re.findall(r"(?ms)^```\w+\n(.*?)^```$", section)

    def for_application(self, server):
        return self._application.replace("127.0.0.1:6379", f"127.0.0.1:{server.port}")

    def for_server(self, has_lists):
        return self._server if has_lists else re.sub(r"(?m)^\w+_keys\b.*\n", "", self._server)
