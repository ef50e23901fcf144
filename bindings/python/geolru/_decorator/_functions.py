"""Inspects a cached function: its name in the cluster, its parameters, its closure and its annotations."""
import functools
import hashlib
import inspect
import pathlib
import sys
import types
import typing
from collections.abc import Callable, Mapping
from typing import Any

from .._objects import INFRASTRUCTURE, PLAIN, closure_of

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


def hidden_inputs(function: Any) -> str | None:
    """Describes what the function's result may depend on beside its arguments, and the remedy."""
    function = inspect.unwrap(function)
    variables = {
        name: value for name, value in closure_of(function).items()
        if name not in ("__class__", *function.__qualname__.split(".")[-2:])
        and not isinstance(value, (types.ModuleType, *INFRASTRUCTURE))}
    if not variables:
        return None
    text = f"the key leaves out the closure's variables ({', '.join(variables)}), so "
    if any(map(inspect.isroutine, variables.values())):
        return text + ("all functions that this code wraps share their results; if it is a decorator's "
                       "wrapper, give it functools.wraps, and otherwise pass key= to cached()")
    return text + "all such closures share their results; make them arguments, or pass key= to cached()"


def _digest(value: Any, seen: set[int], depth: int = 16) -> int:
    """Hashes what a wrapper has captured. It goes by exact types, so that no lazy object is evaluated."""
    kind = type(value)
    if kind in PLAIN:
        return hash((kind, hex(value) if kind is int else value))  # -1 and -2 have the same hash.
    if not depth or id(value) in seen or issubclass(kind, INFRASTRUCTURE):
        return 0
    if issubclass(kind, types.FunctionType):
        parts = [hash(value.__code__), value.__defaults__, value.__kwdefaults__, *closure_of(value).values()]
    elif kind in (types.MethodType, types.BuiltinMethodType, types.MethodWrapperType):
        parts = [getattr(value, "__name__", None), id(value.__self__)]
    elif issubclass(kind, functools.partial):
        parts = [value.func, *value.args, value.keywords]
    elif kind in (tuple, list, set, frozenset, dict):
        parts = [*value, *value.values()] if kind is dict else [*value]
    else:
        return id(value)
    seen.add(id(value))
    return hash(tuple(_digest(each, seen, depth - 1) for each in parts))


def identity_of(function: Any) -> int:
    """Tells callables of one name apart. For a bare function, `hidden_inputs` covers the rest."""
    is_bare = inspect.isfunction(function) and not hasattr(function, "__wrapped__")
    return hash(function.__code__) if is_bare else _digest(function, set())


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
