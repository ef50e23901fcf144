"""Inspects a cached function: its name in the cluster, its parameters and its annotations."""
import functools
import hashlib
import inspect
import pathlib
import sys
import types
import typing
from collections.abc import Callable, Mapping
from typing import Any

from .._objects import closure_of

if sys.version_info >= (3, 14):
    import annotationlib

    # Annotations may name what is not defined yet.
    signature_of = functools.partial(inspect.signature, annotation_format=annotationlib.Format.FORWARDREF)
else:
    signature_of = inspect.signature


@functools.cache
def _name_of_script(path: str) -> str:
    """The path differs between hosts, and many programs are called main.py, so the text counts."""
    script = pathlib.Path(path)
    try:
        return f"{script.stem}@{hashlib.sha256(script.read_bytes()).hexdigest()[:12]}"
    except OSError:
        return "__main__" if path.startswith("<") else path


def name_of(function: Any) -> str:
    """Returns a name that tells the function apart from those of other programs."""
    module = getattr(function, "__module__", None)
    if module in ("__main__", "__mp_main__"):
        variables = getattr(inspect.unwrap(function), "__globals__", None) or vars(sys.modules["__main__"])
        module = getattr(variables.get("__spec__"), "name", "__main__")  # As `python -m` was given it.
        if module == "__main__" and variables.get("__file__"):
            module = _name_of_script(variables["__file__"])
    return f"{module}.{getattr(function, '__qualname__', type(function).__qualname__)}"


def resolved(annotation: Any, variables: dict[str, Any], local: Mapping[str, Any]) -> Any:
    """Evaluates the names in an annotation. Raises whatever that raises."""
    holder: Any = types.SimpleNamespace(__annotations__={"it": annotation})
    return typing.get_type_hints(holder, variables, dict(local))["it"]


def result_type_of(function: Callable[..., Any], owner: type | None) -> Any:
    """Returns the return annotation, or Any if there is none. Raises if it does not resolve."""
    annotation = signature_of(function).return_annotation
    if annotation is inspect.Signature.empty:
        return Any
    inner = inspect.unwrap(function.func if isinstance(function, functools.partial) else function)
    module = sys.modules.get(getattr(inner, "__module__", ""))
    local = {**vars(owner), owner.__name__: owner} if owner else {}
    local = {name: each for name, each in local.items() if isinstance(each, type)} | closure_of(inner)
    return resolved(annotation, getattr(inner, "__globals__", None) or getattr(module, "__dict__", {}), local)
