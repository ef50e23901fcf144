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
     "has_withheld_values(records, link.peer().version)", "has_withheld_values(records, protocol_version)"),
    ("attributes: protocol 6 gets no hash", "gossip/wire/withhold.cpp",
     "version < protocol_version_of_hashes && value.is_hash()", "false"),
    ("key lists: protocol 6 is not asked", "gossip/fetch/key_lister.cpp",
     'if (link->peer().version < protocol_version_of_key_lists) return "its release cannot list them";', ""),
    ("key lists: a lost request is repeated", "gossip/fetch/key_lister.cpp",
     "now.steady + timing::key_list_retry", "SteadyMs::max()"),
    ("key lists: a page must advance", "gossip/fetch/key_lister.cpp",
     "page.next != 0 && page.next <= asked->position", "false"),
    ("attributes: they follow the last chunk", "gossip/replication/transfers.cpp",
     "complete(now, link, it, chunk.attributes)", "complete(now, link, it, {})"),
    ("attributes: a load that is cut has no stale period", "crdt/store/caller_loads.cpp",
     "  if (begun.is_cut()) allowed.stale_for = Ms::zero();\n", ""),
]
