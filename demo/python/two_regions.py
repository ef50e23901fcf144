"""Two processes, one for each region, share the results of a slow query. demo/python/run runs this."""
import concurrent.futures
import multiprocessing
import os
import time

import geolru

# This is all that a service needs. Its region, address and seeds come from the environment.
cache = geolru.Cache.from_env(listen="127.0.0.1:0", ttl=600)


@cache.cached(key="user:{user_id}")
def user(user_id: int) -> dict[str, str | int]:
    time.sleep(0.3)  # A slow database.
    return {"id": user_id, "name": "Ada", "queried_in": os.environ["GEOLRU_REGION"]}


# The rest plays the requests of two servers.

def start() -> str:
    cache.wait_ready()
    return next(member.address for member in cache.members() if member.self)


def show_user(after: str | None = None) -> None:
    """`after` is the token of a write that the request must see, as a cookie would carry it."""
    if after and not cache.wait_applied(after):
        raise TimeoutError("the write has not arrived")
    began = time.perf_counter()
    result = user(42)
    milliseconds = (time.perf_counter() - began) * 1000
    print(f"{os.environ['GEOLRU_REGION']}: user(42) took {milliseconds:6.2f} ms: {result}", flush=True)


def invalidate_user() -> str:
    print(f"{os.environ['GEOLRU_REGION']}: user.invalidate(42)", flush=True)
    return user.invalidate(42)


def server(region: str, seed: str = "") -> tuple[concurrent.futures.Executor, str]:
    os.environ.update(GEOLRU_REGION=region, GEOLRU_SEEDS=seed)
    process = concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn"))
    return process, process.submit(start).result()


def main() -> None:
    eu, address = server("eu-west")
    with eu:
        eu.submit(show_user).result()
        eu.submit(show_user).result()
        us, _ = server("us-east", seed=address)
        with us:
            us.submit(show_user).result()
            token = eu.submit(invalidate_user).result()
            us.submit(show_user, after=token).result()


if __name__ == "__main__":
    main()
