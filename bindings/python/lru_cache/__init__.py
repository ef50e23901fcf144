"""Two small cache classes on top of geolru: LRUCache for one process, and LRUCacheDistributed for many."""
from .lru_cache import LRUCache
from .lru_cache_distributed import LRUCacheDistributed

__all__ = ["LRUCache", "LRUCacheDistributed"]
