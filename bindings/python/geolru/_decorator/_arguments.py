"""Completes the arguments of `invalidate` and its kin, which need only those that the key uses."""
import contextlib
import inspect
from collections.abc import Iterator
from typing import Any, NoReturn

Arguments = tuple[tuple[Any, ...], dict[str, Any]]


class _Omitted:
    """Stands for an argument that was left out. Any use raises TypeError."""

    def _refuse(self, *_: object) -> NoReturn:
        raise TypeError("geolru: the key or the tags use an argument that was left out")

    __cache_key__ = __getattr__ = __repr__ = __format__ = __bool__ = __eq__ = __hash__ = _refuse


class Completer:
    """Positional arguments follow the function's parameters, or else those that the key uses."""

    def __init__(self, parameters: list[inspect.Parameter], unused: frozenset[str], is_method: bool) -> None:
        self._whole = inspect.Signature(parameters)
        receiver = {parameters[0].name} if is_method else set()
        self._signatures = [
            inspect.Signature([each for each in parameters if each.name not in skipped])
            for skipped in dict.fromkeys([frozenset[str](), unused - receiver, unused])]

    def readings(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Iterator[Arguments]:
        """Yields the calls that the arguments may mean, beginning with the arguments as they are."""
        yield args, kwargs
        for signature in self._signatures:
            with contextlib.suppress(TypeError):
                call = self._whole.bind_partial()
                call.arguments.update(signature.bind_partial(*args, **kwargs).arguments)
                call.apply_defaults()
                call.arguments.update(
                    {name: _Omitted() for name in self._whole.parameters if name not in call.arguments})
                yield call.args, call.kwargs
