// gossip/wire/decode_records.cpp – decodes and checks the columns of a batch of records, which several
// messages carry.
#include <bit>
#include <vector>

#include "crdt/lineage/encoding.hpp"
#include "gossip/wire/decoding.hpp"

namespace geolru::gossip::decoding {
namespace {

/// Reads a column that has `count` entries, or a single entry that applies to all records.
template <typename Element>
class ColumnReader {
 public:
  using List = typename capnp::List<Element>::Reader;

  ColumnReader(List list, std::size_t count) : list_{list}, step_{list.size() > 1 ? 1u : 0u} {
    require(list.size() == count || (list.size() == 1 && count > 1), "a column of another length");
  }
  Element take() {
    const Element element = list_[at_];
    at_ += step_;
    return element;
  }

 private:
  List list_;
  unsigned at_ = 0;
  unsigned step_;
};

std::vector<Origin> origins(capnp::List<std::uint64_t>::Reader from, std::size_t records) {
  require(from.size() <= records && from.size() >= (records > 0 ? 1 : 0), "origins unlike the records");
  std::vector<Origin> to;
  to.reserve(from.size());
  for (const std::uint64_t entry : from) {
    const Origin next = origin(entry);
    require(to.empty() || to.back() < next, "origins out of order");
    to.push_back(next);
  }
  return to;
}

using Incomings = std::vector<crdt::Incoming>;

void read_origins(schema::Records::Reader from, Incomings& to) {
  const std::vector<Origin> known = origins(from.getOrigins(), to.size());
  const auto indexes = from.getOriginIndexes();
  require(indexes.size() == (known.size() > 1 ? to.size() : 0), "a column of another length");
  for (unsigned i = 0; i < to.size(); ++i) {
    const std::size_t index = known.size() > 1 ? indexes[i] : std::size_t{0};
    require(index < known.size(), "an origin that is not listed");
    to[i].meta.stamp.origin = known[index];
  }
}

void read_times(schema::Records::Reader from, capnp::List<std::uint64_t>::Reader stamps,
                const DecodeRules& rules, Incomings& to) {
  ColumnReader<std::uint32_t> ttls{from.getTtlsMs(), to.size()};
  for (unsigned i = 0; i < to.size(); ++i) {
    crdt::Meta& meta = to[i].meta;
    meta.stamp.hlc = meta.as_of = Hlc{stamps[i]};
    meta.ttl_ms = std::min(ttls.take(), rules.ttl_code_max);
  }
  const auto indexes = from.getAsOfIndexes();
  const auto as_ofs = from.getAsOfs();
  require(indexes.size() == as_ofs.size(), "a column of another length");
  for (unsigned i = 0; i < indexes.size(); ++i) {
    require(indexes[i] < to.size() && (i == 0 || indexes[i - 1] < indexes[i]), "an as-of out of place");
    crdt::Meta& meta = to[indexes[i]].meta;
    meta.as_of = Hlc{as_ofs[i]};
    require(meta.as_of <= meta.stamp.hlc, "an as-of later than its stamp");
  }
}

/// Reads the flags and the sizes of large values. Returns the number of records with an inline value.
std::size_t read_flags(schema::Records::Reader from, ColumnReader<std::uint8_t> flags, Incomings& to) {
  std::size_t values = 0;
  std::vector<crdt::Incoming*> large;
  for (crdt::Incoming& record : to) {
    const std::uint8_t flag = flags.take();
    const std::uint8_t kind = has_inline_value(flag) ? flag & ~flag_lineage : flag;
    require(kind <= flag_attributed && std::popcount(kind) <= 1, "unknown flags");
    record.meta.deleted = flag == flag_deleted;
    record.is_held = flag == flag_held;
    record.has_value = has_inline_value(flag);
    values += record.has_value;
    if (flag == flag_large) large.push_back(&record);
  }
  ColumnReader<std::uint32_t> large_sizes{from.getLargeSizes(), large.size()};
  for (crdt::Incoming* record : large) {
    record->large_bytes = large_sizes.take();
    require(is_large(record->large_bytes), "a size out of bounds");
  }
  return values;
}

/// Cuts the keys and values from the front of `bytes`.
void read_content(schema::Records::Reader from, const DecodeRules& rules, std::string_view& bytes,
                  Incomings& to) {
  ColumnReader<std::uint8_t> flags{from.getFlags(), to.size()};
  const std::size_t values = read_flags(from, flags, to);
  const auto hashes = from.getHashes();
  require(hashes.size() == to.size() - values, "a column of another length");
  const auto marks = from.getAreOrdinary();
  require(marks.size() == 0 || marks.size() == hashes.size(), "a column of another length");
  ColumnReader<std::uint16_t> key_sizes{from.getKeySizes(), values};
  ColumnReader<std::uint32_t> value_sizes{from.getValueSizes(), values};
  const auto cut = [&bytes](std::size_t size, std::size_t size_max) {
    require(size <= size_max && size <= bytes.size(), "a size out of bounds");
    const std::string_view part = bytes.substr(0, size);
    bytes.remove_prefix(size);
    return part;
  };
  unsigned hash = 0;
  for (crdt::Incoming& record : to) {
    const std::uint8_t flag = flags.take();
    if (record.has_value) {
      record.key = cut(key_sizes.take(), limits::key_bytes_max);
      record.value = cut(value_sizes.take(), limits::whole_value_bytes_max);
      if ((flag & flag_attributed) != 0) {
        require(!bytes.empty(), "invalid attributes");
        record.attributes = cut(crdt::Attributes::size_for(bytes.front()), crdt::Attributes::bytes_max);
        require(crdt::are_valid_attributes(record.attributes, record.value.size()), "invalid attributes");
        record.meta.deleted = crdt::Attributes{record.attributes}.is_emptied_hash();
      }
      if ((flag & flag_lineage) != 0) {
        record.lineage = sized::take(bytes).value_or("");
        const bool is_hash = crdt::Attributes{record.attributes}.is_hash();
        require(crdt::is_valid_lineage(record.lineage, record.value, is_hash), "an invalid lineage");
      }
      record.meta.hash = crdt::hash_key(record.key, rules.hash_seed);
    } else {
      record.meta.is_ordinary = rules.takes_marks && marks.size() != 0 && marks[hash];
      record.meta.hash = crdt::KeyHash{hashes[hash++]};
      require(record.meta.hash != crdt::clear_hash || record.meta.deleted, "a clear() that deletes nothing");
    }
  }
}

}  // namespace

ReceivedRecords decode_records(schema::Records::Reader from, const DecodeRules& rules,
                               std::optional<std::string_view>& trailer) {
  const auto stamps = from.getStamps();
  require(stamps.size() <= limits::records_per_frame_max, "too many records");
  ReceivedRecords to{.stream = from.getStream(),
                     .resync = from.getResync(),
                     .late = from.getLate(),
                     .early = from.getEarly(),
                     .wants_receipt = from.getWantsReceipt(),
                     .records = Incomings(stamps.size())};
  read_origins(from, to.records);
  read_times(from, stamps, rules, to.records);
  std::string_view bytes = chars(from.getBytes());
  read_content(from, rules, trailer ? *trailer : bytes, to.records);
  require(bytes.empty(), "bytes of no record");
  to.resume_token = resume_token(from.getResumeToken());
  return to;
}

}  // namespace geolru::gossip::decoding
