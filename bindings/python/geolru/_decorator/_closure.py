"""The captured variables in the key of a cached function. They are read at each call."""
import types
from typing import Any

from .. import _objects
from . import _functions, _keys, _layers, _memos
from ._receivers import ReceiverWriter


def _needs_key(value: Any) -> bool:
    """A cell stands for a variable that has no value yet."""
    return type(value) not in (types.CellType, types.ModuleType) and not _objects.is_infrastructure(value)


class Closure:
    """Has the variables of the function and of its wrappers.

    The decorators above the `def` of a module's or class's function are the exception. The function's name
    stands for them, as it does for the global variables that the function reads.
    """

    def __init__(self, function: Any, ignored: frozenset[str], receivers: ReceiverWriter) -> None:
        layers = _layers.layers_of(function)
        cells = [each for layer in layers for each in _layers.cells_of(layer).items()]
        self.names = [name for name, _ in cells]
        own = list(_layers.cells_of(layers[-1]).items())
        self.omits_decorators = len(cells) > len(own) and _layers.is_definition(function)
        self._layers, self._ignored = layers[-1:] if self.omits_decorators else layers, ignored
        self._cells = self._find_cells()
        self._has_copies = any(map(_layers.has_attributes, self._layers))
        self._receivers = receivers
        # The function's name implies an object of the function's own class that has no attributes.
        self._implied_self = _functions.name_of(layers[-1]).rpartition(".")[0] + "<>"
        # A text, and the constant in each cell from which it was made.
        self._memo: tuple[str, list[tuple[types.CellType, Any]]] | None = None

    def _find_cells(self) -> list[tuple[str, types.CellType]]:
        return [(name, cell) for layer in self._layers for name, cell in _layers.cells_of(layer).items()
                if name not in self._ignored]

    def is_empty(self) -> bool:
        return not self._cells

    def text(self) -> str:
        """Returns what follows the arguments in the key."""
        if memo := self._memo:
            for cell, constant in memo[1]:
                if _layers.content_of(cell) is not constant:
                    break
            else:
                return memo[0]
        return self._write()

    def _write(self) -> str:
        cells = self._find_cells() if self._has_copies else self._cells
        variables = [(name, cell, _layers.content_of(cell)) for name, cell in cells]
        inputs = [(name, value) for name, _, value in variables if _needs_key(value)]
        parts = ",".join(filter(None, (self._part(name, value) for name, value in inputs)))
        text = f"[{parts}]" if parts else ""
        is_constant = not self._has_copies and all(_memos.is_constant(value) for _, value in inputs)
        self._memo = (text, [(cell, value) for _, cell, value in variables]) if is_constant else None
        return text

    def _part(self, name: str, value: Any) -> str | None:
        if name != "self":
            return f"{name}={_keys.of_input(value, name, 'the captured variable ')}"
        text = self._receivers.text(value)
        return None if text == self._implied_self else f"self={text}"
