#!/usr/bin/python3
"""tests/bench/python_models.py: compares the CPU time of a hit on 100 pydantic models with that of pickle.

Measures the geolru and pydantic that Python finds. The codecs take turns, and each ratio is the median of the
rounds' ratios.
"""
import datetime
import decimal
import statistics
import time
import uuid

import pydantic

import geolru


class User(pydantic.BaseModel):
    id: int
    name: str
    email: str | None
    active: bool
    score: float
    roles: list[str]


class Order(pydantic.BaseModel):
    id: uuid.UUID
    total: decimal.Decimal
    placed: datetime.datetime
    user: User
    note: str = ""


def microseconds_per_hit(read):
    began = time.thread_time_ns()
    for _ in range(20):
        read()
    return (time.thread_time_ns() - began) / 20_000


def compare(models):
    with geolru.Cache() as packed, geolru.Cache(codec="pickle") as pickled:
        readers = [cache.cached(key="models", type=list[type(models[0])])(lambda: models)
                   for cache in (packed, pickled)]
        assert all(read() == models for read in readers) and "models" in packed
        rounds = [[microseconds_per_hit(read) for read in readers] for _ in range(21)]
    own, baseline = map(statistics.median, zip(*rounds))
    ratio = statistics.median(first / second for first, second in rounds)
    print(f"{type(models[0]).__name__}: msgpack {own:.0f} us, pickle {baseline:.0f} us, ratio {ratio:.2f}")


if __name__ == "__main__":
    users = [User(id=at, name=f"User {at}", email=f"{at}@example.org", active=True, score=at / 2,
                  roles=["admin", f"team {at}"]) for at in range(100)]
    print(f"pydantic {pydantic.VERSION}")
    compare(users)
    compare([Order(id=uuid.UUID(int=user.id), total=decimal.Decimal(user.id) / 4, user=user,
                   placed=datetime.datetime.fromtimestamp(user.id, datetime.UTC)) for user in users])
