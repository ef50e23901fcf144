"""One service process of read_time.py. It answers each line of JSON on its standard input with another."""
import concurrent.futures
import itertools
import json
import random
import sys
import time

import redis

import geolru

VALUE = b"x" * 500
TTL_SECONDS = 3600
BASELINE_SHARE = 0.1


class Service:
    def __init__(self, seed, keys, zipf, query_ms, valkey=None, cache=None):
        self.random = random.Random(seed)
        self.weights = list(itertools.accumulate(rank ** -zipf for rank in range(1, keys + 1)))
        self.query_seconds = query_ms / 1000
        self.loaded = []
        self.valkey = valkey and redis.Redis(*valkey)
        self.cache = cache and geolru.Cache(codec="raw", ttl=TTL_SECONDS, **cache)

    def draw(self, count):
        ranks = self.random.choices(range(len(self.weights)), cum_weights=self.weights, k=count)
        return [f"row:{rank}" for rank in ranks]

    def query(self, _key):
        time.sleep(self.query_seconds)
        return VALUE

    def load(self, key):
        self.loaded.append(key)
        return self.query(key)

    def read(self, key):
        if not self.valkey:
            self.cache.get_or_load(key, self.load)
        elif self.valkey.get(key) is None:
            self.valkey.set(key, self.load(key), ex=TTL_SECONDS)

    def fill(self, batches):
        """Quickly writes the keys of earlier requests."""
        for _ in range(batches):
            keys = self.draw(50)
            if self.valkey:
                self.valkey.mset(dict.fromkeys(keys, VALUE))
            else:
                self.cache.set_many({key: VALUE for key in keys if key not in self.cache})
                time.sleep(0.05)

    def serve(self, seconds, rate):
        """Serves requests that arrive at random. Some bypass the cache, as a baseline under the same load."""
        def timed(call, key):
            began = time.monotonic()
            call(key)
            return (time.monotonic() - began) * 1000

        self.loaded.clear()
        calls = {"reads": [], "baseline": []}
        due = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(64) as pool:
            for key in self.draw(round(seconds * rate)):
                due += self.random.expovariate(rate)
                time.sleep(max(0, due - time.monotonic()))
                if self.random.random() < BASELINE_SHARE:
                    calls["baseline"].append(pool.submit(timed, self.query, key))
                else:
                    calls["reads"].append(pool.submit(timed, self.read, key))
        return {name: [call.result() for call in each] for name, each in calls.items()} | {
            "loads": len(self.loaded)}

    def state(self):
        return {"warm": self.cache.health().warm, **self.cache.stats()}


def main():
    service = Service(**json.loads(sys.argv[1]))
    for line in sys.stdin:
        command, *arguments = json.loads(line)
        print(json.dumps(getattr(service, command)(*arguments), default=str), flush=True)


if __name__ == "__main__":
    main()
