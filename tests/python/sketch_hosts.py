"""Runs the sketch on two hosts, 192.168.1.1 and 192.168.1.2, that are network namespaces of this script.

No cache is made before the process is in a namespace that the script has created. Exits with status 77 if
namespaces cannot be made.
"""
import errno
import os
import shutil
import socket
import subprocess
import sys

from lru_cache.lru_cache_distributed import LRUCacheDistributed
from own_network import take_own_network
from rig import Process, eventually

IP = shutil.which("ip", path=os.environ["PATH"] + ":/usr/sbin:/sbin")


def skip(reason):
    print(reason)
    sys.exit(77)


def become_host(device, address):
    subprocess.run([IP, "address", "add", f"{address}/24", "dev", device], check=True)
    subprocess.run([IP, "link", "set", device, "up"], check=True)


def server_answers():
    """A new device drops packets for a while, which must not use up the sketch's `connection_timeout`."""
    with socket.socket() as probe:
        probe.settimeout(1)
        return probe.connect_ex(("192.168.1.1", 5556)) == errno.ECONNREFUSED


def sketch(load_callback):
    return LRUCacheDistributed(load_callback=load_callback, maximum_capacity=5555, expiration_time=5555,
                               connection_timeout=5555,
                               remote_address=('192.168.1.1', '5555'),  # to be a client
                               local_address=('', '5555'))              # to be a server


def client():
    assert take_own_network()
    print(flush=True)
    sys.stdin.readline()
    become_host("client", "192.168.1.2")
    eventually(server_answers)
    local_cache = sketch(lambda key: "loaded by the client")
    print("client:", local_cache.get('test_key'))
    print("client:", local_cache.set('test_key', 'test_value'))
    # A second worker of this host finds the port taken. The other host must still be able to dial it.
    worker = sketch(None)
    print("worker:", eventually(lambda: worker.get('test_key') == 'test_value') and 'test_value', flush=True)
    worker.set("second", "from the worker")
    sys.stdin.read()


def server():
    if not IP or not take_own_network():
        skip("network namespaces need root and the program ip")
    with Process([sys.executable, __file__, "client"], stdin=subprocess.PIPE,
                 stdout=subprocess.PIPE) as other:
        assert other.stdout.readline() == "\n"
        veth = [IP, *f"link add server type veth peer name client netns {other.pid}".split()]
        if subprocess.run(veth, check=False).returncode != 0:
            skip("this kernel has no veth devices")
        become_host("server", "192.168.1.1")
        local_cache = LRUCacheDistributed(local_address=('', '5555'))
        local_cache.set('test_key', 'from the server')
        print(file=other.stdin, flush=True)
        for _ in range(3):
            print(other.stdout.readline(), end="")

        def linked_hosts():
            hosts = [each.address.rpartition(":")[0] for each in local_cache.cache.members() if each.linked]
            return len(hosts) == 2 and "127.0.0.1" not in hosts and hosts

        eventually(lambda: local_cache.get('test_key') == 'test_value' and "second" in local_cache)
        print(f"server: {local_cache.get('test_key')}, {local_cache.get('second')}")
        print("server is linked with", ", ".join(eventually(linked_hosts)))
        other.stop()


if __name__ == "__main__":
    os.environ["GEOLRU_SECRET"] = "a secret of the tests"
    client() if sys.argv[1:] == ["client"] else server()
