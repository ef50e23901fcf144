"""Tells the errors of data from interruptions, and keeps arguments out of messages."""
import hashlib
import re
from collections.abc import Callable
from typing import Any

from ._options import Key

# The name of a script or module, and that of a function.
_CALL = re.compile(r"([^(]*@[0-9a-f]{12}|[\w/-]+)\.[\w.<>/-]+\(")
_MISMATCH = re.compile(r'(?<=the entry of ").*(?=" differs from its source)')

derived_prefixes: set[str] = set()  # The starts of the keys that this process's decorators derive.


def shown(key: Key, may_be_derived_elsewhere: bool = False) -> Key:
    """Replaces the arguments in a key that the decorator derived by a digest, since they may be secret.

    Of another process's key only the form is known, so every key that looks like a call is then masked.
    """
    if not isinstance(key, str) or not (function := _CALL.match(key)):
        return key
    if function[0] in derived_prefixes or may_be_derived_elsewhere:
        return f"{function[0]}#{hashlib.sha256(key.encode()).hexdigest()[:12]})"
    return key


def shown_line(line: str) -> str:
    """Applies `shown` to the one line of the library's log that has a key."""
    return _MISMATCH.sub(lambda key: str(shown(key[0])), line)


def raise_unless_repeated(error: Exception, function: Callable[..., object], *args: Any) -> None:
    """Called when `function(*args)` has raised `error`. Returns only if a second try fails in the same way.

    A signal handler, such as a job's time limit, can raise anything anywhere, and the caller must get that.
    """
    try:
        function(*args)
    except Exception as second:
        if type(second) is type(error):
            return
        try:  # One of the two tries was interrupted, and a third shows which.
            function(*args)
        except Exception as third:
            if type(third) is type(error):
                raise second from None
    raise error


def attempt(function: Callable[..., Any], *args: Any, otherwise: Any = None) -> Any:
    """Returns `function(*args)`, or `otherwise` if that fails repeatably."""
    try:
        return function(*args)
    except Exception as error:
        raise_unless_repeated(error, function, *args)
        return otherwise
