"""Takes a callable apart into layers: its wrappers, partials and bound methods, and the function within."""
import functools
import hashlib
import inspect
import types
from typing import Any

from .. import _objects
from .._methods import Bound

_BOUND = (types.MethodType, types.BuiltinMethodType, types.MethodWrapperType, Bound)
_FUNCTIONS = (types.FunctionType, types.MethodDescriptorType, *_BOUND)
_LAYERS_MAX = 100


def is_function(value: Any) -> bool:
    """Returns True for a function, method or partial, and for an object that wraps one."""
    return isinstance(value, _FUNCTIONS) or _inner_of(value) is not None


def _inner_of(layer: Any) -> Any:
    if isinstance(layer, (types.MethodType, classmethod, staticmethod)):
        return layer.__func__
    if isinstance(layer, functools.partial):
        return layer.func
    return getattr(layer, "__dict__", {}).get("__wrapped__")


def _is_ours(layer: Any) -> bool:
    return isinstance(layer, types.FunctionType) and layer.__globals__.get("__package__") == __package__


def layers_of(function: Any) -> list[Any]:
    """Returns the outermost layer first. Leaves out the cache's own wrappers, which change no result."""
    layers = [function]
    while len(layers) < _LAYERS_MAX and (inner := _inner_of(layers[-1])) is not None:
        layers.append(inner)
    return [layer for layer in layers if not _is_ours(layer)] or layers[-1:]


def cells_of(layer: Any) -> dict[str, types.CellType]:
    """Returns what a layer has captured, other than itself, its class and the functions that it wraps."""
    if isinstance(layer, types.FunctionType):
        code = layer.__code__
        own_name = code.co_qualname.rpartition("<locals>.")[2].partition(".")[0]
        cells = {name: cell for name, cell in zip(code.co_freevars, layer.__closure__ or ())
                 if name not in ("__class__", own_name)}
    else:
        cells = {name: types.CellType(value) for name, value in _held_by(layer).items()}
    if (inner := _inner_of(layer)) is None:
        return cells
    cells |= {name: types.CellType(value) for name, value in defaults_of(layer).items()}
    return {name: cell for name, cell in cells.items() if content_of(cell) is not inner}


def has_attributes(layer: Any) -> bool:
    """Returns True for a callable object with attributes, of which `cells_of` returns only copies."""
    return not isinstance(layer, (*_FUNCTIONS, functools.partial)) and bool(_held_by(layer))


def content_of(cell: types.CellType) -> Any:
    """Returns the cell itself if its variable has no value."""
    try:
        return cell.cell_contents
    except ValueError:
        return cell


def _held_by(layer: Any) -> dict[str, Any]:
    if isinstance(layer, _BOUND):
        return {} if layer.__self__ is None else {"self": layer.__self__}
    if isinstance(layer, functools.partial):
        return {f"args[{position}]": each for position, each in enumerate(layer.args)} | layer.keywords
    if isinstance(layer, type):
        return {}
    return {name: each for name, each in _objects.attributes_of(layer).items() if not name.endswith("__")}


def defaults_of(layer: Any) -> dict[str, Any]:
    """Returns the defaults of a function's parameters, by which `lambda x=x: ...` captures a variable."""
    if not isinstance(layer, types.FunctionType):
        return {}
    names = layer.__code__.co_varnames[:layer.__code__.co_argcount]
    return dict(zip(reversed(names), reversed(layer.__defaults__ or ()))) | (layer.__kwdefaults__ or {})


def _constant(value: Any) -> Any:
    if isinstance(value, types.CodeType):
        return value.co_code, value.co_names, value.co_varnames, [*map(_constant, value.co_consts)]
    return sorted(map(ascii, value)) if isinstance(value, frozenset) else value


@functools.lru_cache(1024)
def _digest_of(code: types.CodeType) -> str:
    return hashlib.sha256(ascii(_constant(code)).encode()).hexdigest()[:12]


def code_of(layer: Any) -> str:
    """Tells layers of one name apart, such as two lambdas. Moving the code in its file has no effect."""
    if isinstance(layer, types.FunctionType):
        return f"{layer.__code__.co_qualname}#{_digest_of(layer.__code__)}"
    return str(getattr(layer, "__qualname__", type(layer).__qualname__))


def _bearer_of_name(function: Any) -> Any:
    """Returns what the function's full name means now, or None."""
    innermost = layers_of(function)[-1]
    first, *others = getattr(innermost, "__qualname__", "").split(".")
    bearer = getattr(innermost, "__globals__", {}).get(first)
    for name in others:
        bearer = getattr(bearer, "__dict__", {}).get(name)
    return bearer


def is_global(function: Any) -> bool:
    """Returns True if the function's full name leads to the function, so that the name identifies it."""
    return _bearer_of_name(function) is function


def is_definition(function: Any) -> bool:
    """Returns True for a function of a module or class with the decorators that stand above its `def`.

    While those decorators run, the name means nothing yet, an overload, or the function from before the
    module's reload.
    """
    *wrappers, innermost = layers_of(function)
    if not inspect.isfunction(innermost) or "<" in innermost.__qualname__:
        return False
    if any(isinstance(layer, _BOUND) for layer in wrappers):
        return False
    bearer = _bearer_of_name(function)
    if isinstance(bearer, property):
        bearer = bearer.fget
    if bearer is None or bearer is function:
        return True
    former = getattr(layers_of(bearer)[-1], "__code__", None)
    if former is None or former is innermost.__code__:
        return False
    return former.co_qualname in (innermost.__code__.co_qualname, "_overload_dummy")
