"""Runs the Python blocks of the manual and the docstrings. The blocks of one page share their variables."""
import ast
import asyncio
import re
import secrets
import sys
import types

import flask
import pytest

from support import TOP, output_of, python

sys.path.append(str(TOP / "tests/docs"))
from page import Page  # noqa: E402

PATHS = [path for path in [TOP / "README.md", *TOP.glob("docs/**/*.md")] if "```python" in path.read_text()]


@pytest.mark.parametrize("path", PATHS, ids=lambda path: str(path.relative_to(TOP)))
def test_the_python_blocks_of_a_page_run(path, monkeypatch):
    monkeypatch.setenv("GEOLRU_REGION", "")  # A page sets it, and later tests must not inherit that.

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


def examples_in_docstrings():
    """An example is an indented block after a blank line. That of gunicorn is a shell command."""
    for path in sorted((TOP / "bindings/python").rglob("*.py")):
        for node in ast.walk(ast.parse(path.read_bytes())):
            if isinstance(node, (ast.Module, ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)):
                for block in re.findall(r"\n\n((?: {4}.*\n*)+)", ast.get_docstring(node) or ""):
                    if not block.startswith("    gunicorn "):
                        yield pytest.param(block, id=path.name)


@pytest.mark.parametrize("example", examples_in_docstrings())
def test_the_example_of_a_docstring_runs(example):
    """The examples that name hosts make no call, and so connect to nothing."""
    output_of(python(example), {"GEOLRU_SECRET": secrets.token_hex()} if "://" in example else {})
