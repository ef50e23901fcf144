"""Runs the Python blocks of the manual and the docstrings."""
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
GUIDE = sorted(TOP.glob("docs/guide/*.md"))


def compiled(page, block):
    """A traceback names the page and the line in it."""
    return compile("\n" * (block.line - 1) + block.text, str(page.path), "exec")


def examples_in_the_guide():
    for path in GUIDE:
        page = Page(path, path.read_text())
        for block in page.blocks:
            if block.language == "python":
                yield pytest.param(page, block, id=f"{path.name}:{block.line}")


@pytest.mark.parametrize("page, block", examples_in_the_guide())
def test_an_example_of_the_guide_runs_as_pasted(page, block, monkeypatch):
    """The example gets no variables from other blocks. If it defines tests, they run too."""
    monkeypatch.setenv("GEOLRU_REGION", "")  # An example sets it, and later tests must not inherit that.
    example = types.ModuleType("example")
    monkeypatch.setitem(sys.modules, "example", example)
    exec(compiled(page, block), vars(example))
    for name, value in list(vars(example).items()):
        if name.startswith("test_"):
            value()


@pytest.mark.parametrize("path", sorted({*PATHS} - {*GUIDE}), ids=lambda path: str(path.relative_to(TOP)))
def test_the_python_blocks_of_a_page_run(path):
    """The blocks of one page share their variables."""
    def read(key):
        reads.append(key)
        return {"id": key, "brand": "acme"}

    reads, page = [], Page(path, path.read_text())
    database = types.SimpleNamespace(read=read, aread=lambda key: asyncio.sleep(0, read(key)))
    variables = {"__name__": "docs", "asyncio": asyncio, "app": flask.Flask("docs"), "database": database}
    for block in page.blocks:
        if block.language == "python":
            code = compiled(page, block)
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
