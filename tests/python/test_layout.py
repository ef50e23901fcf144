"""How the package's modules depend on each other."""
import ast
import graphlib
import importlib.util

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
