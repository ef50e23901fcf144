"""Stores kept keys and the entries of a named Django cache in snapshots below a folder, or checks them."""
import sys

import django.conf

import geolru
import geolru.django


def use_kept_keys(folder, is_writing):
    with geolru.Cache(snapshot_dir=f"{folder}/kept", capacity_entries=100, kept_keys="lock:") as cache:
        locks = {f"lock:{number}": number for number in range(10)}
        if is_writing:
            cache.set_many(locks)
        for number in range(1000):
            cache.set(f"page:{number}", number)
        assert cache.get_many(locks) == locks


def use_django(folder, is_writing):
    """The member's port changes between the runs, so only the URL's fragment may name the entries."""
    django.conf.settings.configure()
    with geolru.Cache(snapshot_dir=f"{folder}/django", cluster="shop", listen="127.0.0.1:0",
                      serve_followers=True) as member:
        url = f"geolru://{member.members()[0].address}/shop?fetch_timeout=30s#sessions"
        backend = geolru.django.GeolruCache(url, {})
        assert backend.cache.wait_ready(30)
        if is_writing:
            backend.set("user", {"name": "Ada"}, 3600)
        assert backend.get("user") == {"name": "Ada"}
        if not is_writing:
            backend.clear()
            assert backend.get("user") is None
        backend.cache.close()


def main():
    folder, is_writing = sys.argv[1], sys.argv[2] == "write"
    use_kept_keys(folder, is_writing)
    use_django(folder, is_writing)
