"""What a node in a Python process reads just after it was frozen."""
import os
import signal
import subprocess
import sys

from rig import PATIENCE, Process, eventually
from test_atomic import address_of, is_linked

THAWING = """
import os, signal, sys, time, geolru
cache = geolru.Cache(seeds=[sys.argv[1]], listen="127.0.0.1:0")
while not (cache.wait_ready(60) and cache.health().warm):
    time.sleep(0.01)
for key in sys.stdin:
    while cache.fetch(key.strip(), timeout=60) is None:
        pass
    os.kill(os.getpid(), signal.SIGSTOP)
    print(cache.fetch(key.strip(), timeout=60), flush=True)
"""

VERIFYING = """
import os, signal, sys, geolru
cache = geolru.Cache(seeds=[sys.argv[1]], follow=True, verify_share=1, fetch_timeout=60)
cache.wait_ready(60)
for key in map(str.strip, sys.stdin):
    while cache.fetch(key, timeout=60) is None:
        pass
    os.kill(os.getpid(), signal.SIGSTOP)
    print(cache.get_or_load(key, lambda key: "new"), flush=True)
"""


def test_a_checked_fetch_sees_the_logout_that_skipped_its_member(node):
    cache = node()
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with Process([sys.executable, "-c", THAWING, address_of(cache)], **pipes) as member:
        eventually(lambda: is_linked(cache, 1))
        for key in "abc":
            assert cache.wait(cache.set(key, "in"), regions=0, neighbours=1, timeout=PATIENCE)
            print(key, file=member.stdin, flush=True)
            os.waitpid(member.pid, os.WUNTRACED)
            assert not cache.confirm(cache.erase(key))
            member.send_signal(signal.SIGCONT)
            assert member.stdout.readline() == "None\n"


def test_a_follower_verifies_no_copy_that_a_confirmed_erase_has_skipped(node):
    cache = node(serve_followers=True)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with Process([sys.executable, "-c", VERIFYING, address_of(cache)], **pipes) as follower:
        for key in "abcde":
            cache.set(key, "old")
            print(key, file=follower.stdin, flush=True)
            os.waitpid(follower.pid, os.WUNTRACED)
            assert not cache.confirm(cache.erase(key))
            follower.send_signal(signal.SIGCONT)
            assert follower.stdout.readline() == "new\n"
