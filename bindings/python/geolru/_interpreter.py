"""Refuses the import in an interpreter that the extension module would crash.

The end of a sub-interpreter would abort the process while our threads run.
"""
import sys

if "t" in sys.abiflags:
    raise ImportError("geolru cannot run in a free-threaded build of Python, which lacks the stable ABI that "
                      "its extension module uses; install a build with the GIL")

try:
    from . import _core
except ImportError as error:
    if "subinterpreters" not in str(error):
        raise
    # CPython itself has refused the extension module.
    raise ImportError("geolru cannot run in a sub-interpreter; import it in the main interpreter. For "
                      "mod_wsgi, set `WSGIApplicationGroup %{GLOBAL}`") from error

# A module that the main interpreter has imported is copied, and not initialised again.
_core.require_main_interpreter()
