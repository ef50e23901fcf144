#include "gossip/wire/columns.hpp"

#include <cstring>
#include <utility>

#include "crdt/base/check.hpp"
#include "crdt/base/sized.hpp"
#include "gossip/wire/bounds.hpp"

namespace geolru::gossip {
namespace {

[[gnu::always_inline]] inline std::uint8_t flags(const crdt::Outgoing& record) {
  if (!record.block) return record.meta.deleted ? flag_deleted : record.is_held ? flag_held : 0;
  if (crdt::is_large(*record.block)) return flag_large;
  return (record.block->has_attributes() ? flag_attributed : flag_value) |
         (record.block->has_lineage() ? flag_lineage : 0);
}

void fill_times(const std::vector<crdt::Outgoing>& records, const RecordSizes& sizes,
                schema::Records::Builder to, bool is_packed) {
  ColumnWriter stamps{to.initStamps(static_cast<unsigned>(sizes.count))};
  ColumnWriter ttls{to.initTtlsMs(sizes.ttl.entries(sizes.count))};
  for (const crdt::Outgoing& record : records) {
    stamps.add(record.meta.stamp.hlc.raw);
    ttls.add(record.meta.ttl_ms);
  }
  if (is_packed && sizes.as_ofs == 0)
    return;  // An absent column reads as an empty one, and packs to nothing.
  auto as_of_indexes = to.initAsOfIndexes(static_cast<unsigned>(sizes.as_ofs));
  auto as_ofs = to.initAsOfs(static_cast<unsigned>(sizes.as_ofs));
  unsigned as_of = 0;
  for (std::size_t i = 0; i < records.size(); ++i) {
    const crdt::Meta& meta = records[i].meta;
    if (meta.as_of == meta.stamp.hlc) continue;
    as_of_indexes.set(as_of, static_cast<std::uint16_t>(i));
    as_ofs.set(as_of++, meta.as_of.raw);
  }
}

void fill_origins(const std::vector<crdt::Outgoing>& records, const RecordSizes& sizes,
                  schema::Records::Builder to) {
  ColumnWriter origins{to.initOrigins(static_cast<unsigned>(sizes.origins.size()))};
  for (const Origin origin : sizes.origins) origins.add(to_wire(origin));
  if (sizes.one_origin()) return;

  ColumnWriter indexes{to.initOriginIndexes(static_cast<unsigned>(sizes.count))};
  auto listed = sizes.origins.begin();
  for (const crdt::Outgoing& record : records) {
    const Origin origin = record.meta.stamp.origin;
    if (*listed != origin) listed = std::ranges::lower_bound(sizes.origins, origin);
    indexes.add(listed - sizes.origins.begin());
  }
}

void fill_content(const std::vector<crdt::Outgoing>& records, const RecordSizes& sizes,
                  schema::Records::Builder to, std::optional<kj::byte*> outside) {
  ColumnWriter flag{to.initFlags(sizes.flag.entries(sizes.count))};
  // A packed message omits its empty columns. `get` returns an empty list for those, and allocates nothing.
  const auto omits = [&](std::size_t entries) { return outside && entries == 0; };
  const auto stubs = static_cast<unsigned>(sizes.count - sizes.values);
  auto hashes = omits(stubs) ? to.getHashes() : to.initHashes(stubs);
  ColumnWriter key_sizes{omits(sizes.values) ? to.getKeySizes()
                                             : to.initKeySizes(sizes.key_size.entries(sizes.values))};
  ColumnWriter value_sizes{omits(sizes.values) ? to.getValueSizes()
                                               : to.initValueSizes(sizes.value_size.entries(sizes.values))};
  ColumnWriter large_sizes{omits(sizes.large) ? to.getLargeSizes()
                                              : to.initLargeSizes(sizes.large_size.entries(sizes.large))};
  kj::byte* bytes = outside ? *outside : to.initBytes(static_cast<unsigned>(sizes.bytes)).begin();
  auto marks = sizes.has_marks ? to.initAreOrdinary(stubs) : to.getAreOrdinary();
  unsigned hash = 0;
  for (const crdt::Outgoing& record : records) {
    const std::uint8_t flagged = flags(record);
    flag.add(flagged);
    if (!has_inline_value(flagged)) {
      if (record.meta.is_ordinary) marks.set(hash, true);
      hashes.set(hash++, std::to_underlying(record.meta.hash));
      if (flagged == flag_large) large_sizes.add(record.block->value().size());
      continue;
    }
    key_sizes.add(record.block->key().size());
    value_sizes.add(record.block->value().size());
    const std::string_view content = record.block->content();
    if (!content.empty()) std::memcpy(bytes, content.data(), content.size());
    bytes += content.size();
    if (flagged == flag_value) continue;
    bytes = std::ranges::copy(record.block->attributes().bytes(), bytes).out;
    if (record.block->has_lineage()) bytes = sized::put(bytes, record.block->lineage());
  }
}

}  // namespace

RecordSizes::RecordSizes(const std::vector<crdt::Outgoing>& records) : count{records.size()} {
  GEOLRU_CHECK(count <= limits::records_per_frame_max);
  for (const crdt::Outgoing& record : records) {
    const std::uint8_t flagged = flags(record);
    flag.see(flagged);
    ttl.see(record.meta.ttl_ms);
    as_ofs += record.meta.as_of != record.meta.stamp.hlc;
    if (origins.empty() || origins.back() != record.meta.stamp.origin)
      origins.push_back(record.meta.stamp.origin);
    if (flagged == flag_large) {
      ++large;
      large_size.see(record.block->value().size());
    }
    if (!has_inline_value(flagged)) {
      has_marks = has_marks || record.meta.is_ordinary;
      continue;
    }
    ++values;
    key_size.see(record.block->key().size());
    value_size.see(record.block->value().size());
    bytes += record.block->content().size();
    if (flagged != flag_value)
      bytes +=
          record.block->attributes().bytes().size() + crdt::Block::lineage_bytes(record.block->lineage());
  }
  std::sort(origins.begin(), origins.end());
  origins.erase(std::unique(origins.begin(), origins.end()), origins.end());
}

std::size_t RecordSizes::column_words() const {
  return list_words<std::uint64_t>(count) + list_words<std::uint8_t>(flag.entries(count)) +
         list_words<std::uint32_t>(ttl.entries(count)) + list_words<std::uint64_t>(origins.size()) +
         list_words<std::uint16_t>(one_origin() ? 0 : count) + list_words<std::uint16_t>(as_ofs) +
         list_words<std::uint64_t>(as_ofs) + list_words<std::uint64_t>(count - values) +
         list_words<std::uint16_t>(key_size.entries(values)) +
         list_words<std::uint32_t>(value_size.entries(values)) +
         list_words<std::uint32_t>(large_size.entries(large)) + words(bytes) +
         words(has_marks ? (count - values + 7) / 8 : 0);
}

void fill(const std::vector<crdt::Outgoing>& records, const RecordSizes& sizes, schema::Records::Builder to,
          std::optional<kj::byte*> bytes) {
  fill_times(records, sizes, to, bytes.has_value());
  fill_origins(records, sizes, to);
  fill_content(records, sizes, to, bytes);
}

}  // namespace geolru::gossip
