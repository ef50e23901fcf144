"""redis-py's counterpart of node_sentinel.cjs, with the same arguments, input and output."""
import sys
import time

try:
    import redis
except ImportError:
    sys.exit(77)

_, password, ca, *ports = sys.argv[1:]
options = {"password": password or None, "socket_timeout": 10}
if ca:
    options |= {"ssl": True, "ssl_ca_certs": ca, "ssl_check_hostname": False}
sentinel = redis.Sentinel([("127.0.0.1", int(port)) for port in ports], sentinel_kwargs=options, **options)
client = sentinel.master_for("cache")
for line in sys.stdin:
    while True:
        try:
            print(client.incr(line.strip()), flush=True)
            break
        except redis.ConnectionError:
            time.sleep(0.05)
