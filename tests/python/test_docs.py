"""Runs the Python blocks of the manual. The blocks of one page share their variables."""
import asyncio
import sys
import types

import flask
import pytest

from support import TOP

sys.path.append(str(TOP / "tests/docs"))
from page import Page  # noqa: E402

PATHS = [path for path in [TOP / "README.md", *TOP.glob("docs/*.md")] if "```python" in path.read_text()]


@pytest.mark.parametrize("path", PATHS, ids=lambda path: path.name)
def test_the_python_blocks_of_a_page_run(path):
    def read(key):
        reads.append(key)
        return {"id": key, "brand": "acme"}

    reads, page = [], Page(path, path.read_text())
    database = types.SimpleNamespace(read=read, aread=lambda key: asyncio.sleep(0, read(key)))
    variables = {"__name__": "docs", "asyncio": asyncio, "app": flask.Flask("docs"), "database": database}
    for block in page.blocks:
        if block.language == "python":
            code = compile("\n" * (block.line - 1) + block.text, str(page.path), "exec")
            if block.directive != "not run":
                exec(code, variables)
    assert len(reads) == len(set(reads)), "a key was loaded twice"
