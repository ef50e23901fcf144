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

    def __init__(self, function: Any, ignored: frozenset[str], ignored_attributes: frozenset[str]) -> None:
        layers = _layers.layers_of(function)
        cells = [each for layer in layers for each in _layers.cells_of(layer).items()]
        self.names = [name for name, _ in cells]
        own = list(_layers.cells_of(layers[-1]).items())
        self.omits_decorators = len(cells) > len(own) and _layers.is_definition(function)
        self._cells = [each for each in (own if self.omits_decorators else cells) if each[0] not in ignored]
        self._receivers = ReceiverWriter(ignored_attributes)
        # The function's name implies an object of the function's own class that has no attributes.
        self._implied_self = _functions.name_of(layers[-1]).rpartition(".")[0] + "<>"
        # A text, and the constant in each cell from which it was made.
        self._memo: tuple[str, list[tuple[types.CellType, Any]]] | None = None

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
        variables = [(name, cell, _layers.content_of(cell)) for name, cell in self._cells]
        inputs = [(name, value) for name, _, value in variables if _needs_key(value)]
        parts = ",".join(filter(None, (self._part(name, value) for name, value in inputs)))
        text = f"[{parts}]" if parts else ""
        is_constant = all(_memos.is_constant(value) for _, value in inputs)
        self._memo = (text, [(cell, value) for _, cell, value in variables]) if is_constant else None
        return text

    def _part(self, name: str, value: Any) -> str | None:
        if name != "self":
            return f"{name}={_keys.of_input(value, name, 'the captured variable ')}"
        text = self._receivers.text(value)
        return None if text == self._implied_self else f"self={text}"
