"""What the Python subjects share: the form of a call, and the source of their values."""
import collections

TTL = 3600

# works.py says what the result of `run` counts.
Call = collections.namedtuple("Call", "name work run")


class Source:
    """Stands in for a database, and counts the keys that are loaded from it."""

    def __init__(self, value_bytes):
        self.value = "v" * value_bytes
        self._loaded = 0
        # The results of cached functions, by their works. Each has the text of one value.
        self.results = {
            "cached_string": self.value,
            "cached_dict": {"id": 1, "is_active": True, "text": self.value},
            "cached_list": [{"id": i, "is_active": True, "text": f"{i}".ljust(value_bytes // 20, "v")}
                            for i in range(20)],
        }

    def load(self, key):
        self._loaded += 1
        return self.value

    async def aload(self, key):
        return self.load(key)

    def load_many(self, keys):
        self._loaded += len(keys)
        return dict.fromkeys(keys, self.value)

    def query(self, work):
        self._loaded += 1
        return self.results[work]

    def loaded_by(self, result):
        """Returns the number of keys that were loaded by the call that has just returned `result`."""
        loaded, self._loaded = self._loaded, 0
        return loaded
