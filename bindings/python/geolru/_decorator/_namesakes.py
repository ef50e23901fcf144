"""Finds callables of one cache that have the same automatic keys, but may have different results."""
import weakref
from typing import Any

from . import _layers


class Claim:
    """A callable's claim to the keys that begin with its name. It does not keep the callable alive."""

    def __init__(self, function: Any, omits_decorators: bool) -> None:
        layers = _layers.layers_of(function)
        self._function: Any = weakref.ref(function) if type(function).__weakrefoffset__ else lambda: None
        self._codes = list(map(_layers.code_of, layers))
        self._innermost_code = getattr(layers[-1], "__code__", None)
        self._omits_decorators = omits_decorators

    def admits(self, later: "Claim") -> bool:
        """Returns True if the keys of the two callables differ wherever their results may."""
        if later is self or self._function() is later._function() is not None:
            return True
        if self._innermost_code is later._innermost_code:  # One `def` was wrapped twice, or ran twice.
            if self._omits_decorators or later._omits_decorators:
                return False
        return self._codes == later._codes
