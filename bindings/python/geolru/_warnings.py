"""The package's warnings, each of which a function gives once."""
import inspect
import warnings
from typing import Any


class AmbiguousKeyWarning(UserWarning):
    """Is never issued, because an ambiguous key raises TypeError. Filters of warnings may still name it."""


class ResultTypeWarning(UserWarning):
    """A result of a cached function is not cached, or its callers get another type than it returned."""


class Once:
    """Warns at the definition of a function, the first time that it is called."""

    def __init__(self, function: Any, category: type[Warning]) -> None:
        self._function = function
        self._category = category
        self.is_done = False

    def __call__(self, text: str) -> None:
        if self.is_done:
            return
        self.is_done = True
        function = inspect.unwrap(self._function)
        message = f"geolru: {getattr(self._function, '__qualname__', 'a cached call')}: {text}"
        if not inspect.isfunction(function):
            warnings.warn(message, self._category, stacklevel=2)
            return
        warnings.warn_explicit(message, self._category, function.__code__.co_filename,
                               function.__code__.co_firstlineno, str(function.__module__),
                               function.__globals__.setdefault("__warningregistry__", {}))
