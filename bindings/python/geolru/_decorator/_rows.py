"""The database in the key of a row. Tenants that have a database each use the same primary keys.

The key names no database for the default one, which for Django is the alias "default". An engine of
SQLAlchemy has no name that is the same in every process, since each region has its own URL. Its rows must
therefore all come from one database, unless their identity has a token.
"""
import contextvars
import itertools
import sys
import weakref
from collections.abc import Callable
from typing import Any

from .._errors import attempt
from .._options import Key

_DEFAULT_ALIAS = "default"
_COMBINATIONS_MAX = 1024
_SEVERAL = object()

# While it is set, this function gives the alias of each row of Django in turn.
_next_alias: contextvars.ContextVar[Callable[[], str] | None] = contextvars.ContextVar("alias", default=None)
# For each class of SQLAlchemy, the database from which its rows have come, or _SEVERAL.
_databases: weakref.WeakKeyDictionary[type, object] = weakref.WeakKeyDictionary()


def alias_of(row: Any) -> str:
    """Returns the text that follows the primary key of a row of Django."""
    if not hasattr(state := getattr(row, "_state", None), "db"):  # Other mappers imitate Django's models.
        return ""
    next_alias = _next_alias.get()
    alias = next_alias() if next_alias else getattr(state, "db")
    return "" if alias in (None, _DEFAULT_ALIAS) else f"@{alias!a}"


def _database_of(bind: Any) -> object:
    """Leaves out the driver and the password, which differ in an asynchronous engine or after a rotation."""
    url, schemas = bind.engine.url, bind.get_execution_options().get("schema_translate_map")
    return url.get_backend_name(), url.username, url.host, url.port, url.database, url.query, schemas


def is_ambiguous(row: Any) -> bool:
    """Returns True if a row of SQLAlchemy has no token, and its class has had rows from several databases."""
    kind, state = row.__class__, row._sa_instance_state
    if state.identity_token is not None:
        return False
    if state.session is not None and (bind := attempt(state.session.get_bind, state.mapper)) is not None:
        database = _database_of(bind)
        if _databases.setdefault(kind, database) != database:
            _databases[kind] = _SEVERAL
    return _databases.get(kind) is _SEVERAL


def _with_aliases(make_key: Callable[[], Key], next_alias: Callable[[], str]) -> Key:
    context = contextvars.copy_context()
    context.run(_next_alias.set, next_alias)
    return context.run(make_key)


def keys_for_all_aliases(make_key: Callable[[], Key]) -> list[Key] | None:
    """Returns the keys of a call for each choice of its rows' aliases, or None if these are too many."""
    rows = 0

    def count_row() -> str:
        nonlocal rows
        rows += 1
        return _DEFAULT_ALIAS

    if "django.db" not in sys.modules:
        return []
    _with_aliases(make_key, count_row)
    if not rows:
        return []
    aliases = list(sys.modules["django.db"].connections)
    if rows > 1 and len(aliases) ** rows > _COMBINATIONS_MAX:
        return None
    return [_with_aliases(make_key, itertools.cycle(choice).__next__)
            for choice in itertools.product(aliases, repeat=rows)]


def keys_for_other_aliases(make_key: Callable[[], Key], own: Key) -> list[Key]:
    """Returns the other keys of a call. If these are too many, returns those whose rows share one alias."""
    if (keys := keys_for_all_aliases(make_key)) is None:
        aliases = sys.modules["django.db"].connections
        keys = [_with_aliases(make_key, itertools.repeat(alias).__next__) for alias in aliases]
    return [key for key in dict.fromkeys(keys) if key != own]
