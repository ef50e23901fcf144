"""python_worker.py SUBJECT VALUE_BYTES [ENTRIES | PORT]: times turns of Python calls for the driver.

subjects.py describes the protocol.
"""
import asyncio
import inspect
import sys
import time

from python_geolru import geolru_calls
from python_peers import cachetools_calls, redis_calls
from python_source import Source

SUBJECTS = {"Python": geolru_calls, "cachetools": cachetools_calls, "redis-py": redis_calls}


async def await_all(function, arguments):
    counted = 0
    for argument in arguments:
        counted += await function(argument)
    return counted


def serve(calls, loop):
    for name, call in calls.items():
        print(name, call.work, sep="\t")
    print(flush=True)

    for request in sys.stdin:
        name, width, wait, text = request.rstrip("\n").split("\t")
        call, width, keys = calls[name], int(width), text.split()
        arguments = keys if width == 1 else [keys[i:i + width] for i in range(0, len(keys), width)]

        start = time.process_time_ns()
        if inspect.iscoroutinefunction(call.run):
            counted = loop.run_until_complete(await_all(call.run, arguments))
        else:
            counted = sum(map(call.run, arguments))
        if wait and not calls[wait].run("settled"):
            sys.exit("The writes were not replicated.")
        print(time.process_time_ns() - start, counted, flush=True)


def main():
    subject, value_bytes, *settings = sys.argv[1:]
    calls = SUBJECTS[subject](Source(int(value_bytes)), *map(int, settings))
    serve({call.name: call for call in calls}, asyncio.new_event_loop())


if __name__ == "__main__":
    main()
