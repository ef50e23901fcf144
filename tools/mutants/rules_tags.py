"""Mutants of tags and the other attributes of entries.

Each entry is the rule, the file, the text to replace, and its replacement.
"""

MUTANTS: list[tuple[str, str, str, str]] = [
    ("tags: an erase that arrives takes effect", "crdt/store/engine_store.cpp",
     "      note_tag_erase(meta);", "      erased_tags_.note(tag_of(meta.hash), Hlc{});"),
    ("tags: a displaced row folds into its cell", "crdt/shard/erased_tags.cpp",
     "  raise_to(bucket.folded[bucket.ids[lowest].load(std::memory_order_relaxed) % cells], displaced);\n",
     ""),
    ("tags: an erased value is neither sent nor confirmed", "crdt/shard/shard.cpp",
     "return serves(meta, block, now) ? block",
     "return is_valid(meta, nullptr, now) && !withholds(meta.as_of) ? block"),
    ("tags: an erase voids the loads with its tag", "crdt/store/caller_loads.cpp",
     "is_tag_erased_since(load, tags) || erased", "erased"),
    ("tags: a load is lifted above the erase", "crdt/store/caller_loads.cpp",
     "if (erased < load.as_of) return true;", "if (erased <= load.clock) return true;"),
    ("tags: an incarnation from nothing forgets the erases", "crdt/store/engine_store.cpp",
     "  erased_tags_.reset();\n", ""),
    ("attributes: protocol 5 gets no such value", "gossip/link/outbox.cpp",
     "withheld ? *withheld : message", "message"),
    ("attributes: nor in a frame that links share", "gossip/replication/sender.cpp",
     "< protocol_version_of_attributes && has_attributes(records)", "< protocol_version_lowest"),
    ("attributes: they follow the last chunk", "gossip/replication/transfers.cpp",
     "complete(now, link, it, chunk.attributes)", "complete(now, link, it, {})"),
    ("attributes: a load that is cut has no stale period", "crdt/store/caller_loads.cpp",
     "  if (begun.is_cut()) allowed.stale_for = Ms::zero();\n", ""),
]
