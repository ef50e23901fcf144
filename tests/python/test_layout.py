"""How the package's modules depend on each other, and which of their names are stored."""
import ast
import graphlib
import importlib.util
import pickle

import geolru
from support import TOP

SOURCES = TOP / "bindings/python"


def import_graph():
    """Maps each module to those that it imports, also inside functions and for type checkers."""
    paths = {".".join(path.relative_to(SOURCES).with_suffix("").parts).removesuffix(".__init__"): path
             for path in SOURCES.rglob("*.py")}
    graph = {module: set() for module in (*paths, "geolru._core")}
    for module, path in paths.items():
        package = ".".join(path.parent.relative_to(SOURCES).parts)
        for node in ast.walk(ast.parse(path.read_bytes())):
            if isinstance(node, ast.Import):
                graph[module] |= {each.name for each in node.names}
            elif isinstance(node, ast.ImportFrom):
                source = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
                names = (f"{source}.{each.name}" for each in node.names)
                graph[module] |= {name if name in graph else source for name in names}
    return graph


def test_no_modules_import_each_other_in_a_circle():
    graph = import_graph()
    assert "geolru._cache" in graph["geolru"]
    graphlib.TopologicalSorter(graph).prepare()  # Raises CycleError with the modules of a circle.


class Price:
    @geolru.Cache().cached
    def of(self, amount):
        return 2 * amount


# Stored values and task queues hold these bytes for `Price().of`.
PICKLED_METHOD = (
    b"\x80\x05\x95V\x00\x00\x00\x00\x00\x00\x00\x8c\x0fgeolru._methods\x94\x8c\x05Bound\x94\x93\x94"
    b"\x8c\x0btest_layout\x94\x8c\x08Price.of\x94\x93\x94\x85\x94R\x94"
    b"(h\x05h\x03\x8c\x05Price\x94\x93\x94)\x81\x94\x85\x94}\x94Nt\x94b.")


def test_a_bound_method_keeps_its_pickle_and_its_keys(cache):
    assert pickle.loads(PICKLED_METHOD)(2) == 4
    assert pickle.dumps(Price().of, protocol=5) == PICKLED_METHOD
    assert cache.cached(Price().of).cache_key(1) == "geolru._methods.Price.of(1)"
