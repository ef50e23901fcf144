"""The decorator Cache.cached, its keys, and the typed results that the other calls use too."""
