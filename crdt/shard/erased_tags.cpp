#include "crdt/shard/erased_tags.hpp"

#include <algorithm>
#include <string>

#include "crdt/register.hpp"

namespace geolru::crdt {
namespace {

/// The table of times is as large as 1/32 of the capacity, which gives it a bucket for every 8 KiB. An erase
/// pays for sweeping that much of the store, whatever the capacity.
constexpr std::size_t tag_table_share = 32;
constexpr std::size_t tag_table_bytes_min = 4 * 1024;
/// A store that is bounded by its entries may have a `capacity_bytes` far beyond the machine's memory. So the capacity
/// counts only up to these sizes.
constexpr std::size_t swept_bytes_max = std::size_t{8} << 30, swept_bytes_per_entry = 512;
/// The table of arrivals only has to span the duration of a load, whatever the number of entries.
constexpr std::size_t arrival_buckets_share = 8;
constexpr std::size_t arrival_buckets_max = 4'096;
/// The table of namespaces has 16,384 rows, whatever the capacity.
constexpr std::size_t namespace_buckets = 1'024;
/// This many namespaces in each pass cost no more than other tags. They leave their small table nearly empty.
constexpr std::size_t cheap_namespaces_per_pass = namespace_buckets / 4;
/// Two passes sweep every row, so a higher debt would be wasted work.
constexpr double debt_max = 2;

/// Spreads the bits in which namespaces differ over a whole tag, whose ends choose the bucket and the cell.
Tag row_of_namespace(Tag tag) {
  const std::uint64_t low = static_cast<std::uint64_t>(tag) ^ namespace_range << namespace_bits;
  constexpr unsigned range_bits = tag_bits - namespace_bits;
  return Tag{low << range_bits | low % (std::uint64_t{1} << range_bits)};
}

std::uint64_t filter_bit(Tag tag) { return std::uint64_t{1} << static_cast<std::uint64_t>(tag) % 64; }

std::size_t buckets_for(std::size_t bytes) {
  return std::max(std::min(bytes, swept_bytes_max) / tag_table_share, tag_table_bytes_min) /
         TagMaxima::bucket_bytes;
}

std::size_t swept_bytes(std::size_t capacity_bytes, std::size_t capacity_entries) {
  const bool has_few_entries =
      capacity_entries != 0 && capacity_entries < capacity_bytes / swept_bytes_per_entry;
  return has_few_entries ? capacity_entries * swept_bytes_per_entry : capacity_bytes;
}

}  // namespace

ErasedTags::Tables::Tables(std::size_t buckets, std::size_t arrival_buckets, std::size_t rows,
                           std::uint64_t hash_seed)
    : times{buckets, rows}, arrivals{std::clamp<std::size_t>(arrival_buckets, 2, arrival_buckets_max)} {
  for (std::size_t i = 0; i < databases.size(); ++i) {
    databases[i] = tag_of(hash_key(std::string{database_name_prefix} + std::to_string(i + 1), hash_seed));
    database_filter |= filter_bit(databases[i]);
  }
}

std::optional<std::size_t> ErasedTags::Tables::database_of(Tag tag) const {
  if ((database_filter & filter_bit(tag)) == 0) return std::nullopt;
  for (std::size_t i = 0; i < databases.size(); ++i) {
    if (databases[i] == tag) return i;
  }
  return std::nullopt;
}

ErasedTags::ErasedTags(std::size_t capacity_bytes, std::size_t capacity_entries, std::uint64_t hash_seed,
                       std::optional<std::size_t> rows)
    : buckets_{rows ? 1 : buckets_for(swept_bytes(capacity_bytes, capacity_entries))},
      arrival_buckets_{rows ? 1 : buckets_for(capacity_bytes) / arrival_buckets_share},
      rows_{rows.value_or(TagMaxima::rows_max)},
      hash_seed_{hash_seed} {}

void ErasedTags::prepare(Tag tag) {
  if (is_prepared() && !is_namespace(tag)) return;
  const Lock lock{mutex_};
  if (!tables_) tables_ = std::make_unique<Tables>(buckets_, arrival_buckets_, rows_, hash_seed_);
  published_.store(tables_.get(), std::memory_order_release);
  if (!namespaces_ && is_namespace(tag)) namespaces_ = std::make_unique<TagMaxima>(namespace_buckets);
  published_namespaces_.store(namespaces_.get(), std::memory_order_release);
}

void ErasedTags::note(Tag tag, Hlc at) noexcept {
  const Lock lock{mutex_};
  const std::uint64_t count = count_.load(std::memory_order_relaxed) + 1;
  // The order matters. A load that sees the time also sees the arrival, and a load that begins with the new
  // count sees the time.
  tables_->arrivals.raise(tag, count);
  if (tag == database_zero) {
    raise_to(flush_arrival_, count);
    raise_to(flushed_at_, at.raw);
  } else if (const auto database = tables_->database_of(tag)) {
    raise_to(tables_->database_times[*database], at.raw);
  } else if (is_namespace(tag)) {
    const bool is_cheap = namespaces_->risen() < cheap_namespaces_per_pass;
    if (namespaces_->raise(row_of_namespace(tag), at.raw))
      owe_pass_per(is_cheap ? std::max(buckets_, namespace_buckets) : namespace_buckets);
  } else if (tables_->times.raise(tag, at.raw)) {
    owe_pass_per(buckets_);
  }
  count_.store(count, std::memory_order_release);
}

void ErasedTags::owe_pass_per(std::size_t erases) {
  debt_.store(std::min(debt() + 1 / static_cast<double>(erases), debt_max), std::memory_order_relaxed);
}

void ErasedTags::on_swept(double share, bool ends_pass) noexcept {
  const Lock lock{mutex_};
  debt_.store(debt() - share, std::memory_order_relaxed);
  if (!ends_pass) return;
  tables_->times.end_pass();
  if (namespaces_) namespaces_->end_pass();
}

void ErasedTags::reset() noexcept {
  const Lock lock{mutex_};
  if (!tables_) return;
  was_reset_.store(true, std::memory_order_release);
  tables_->times.reset();
  flushed_at_.store(0, std::memory_order_release);
  for (auto& time : tables_->database_times) time.store(0, std::memory_order_release);
  if (namespaces_) namespaces_->reset();
}

Hlc ErasedTags::erased_at(Tag tag) const {
  const Tables* const known = tables();
  if (known == nullptr) return {};
  if (const auto database = known->database_of(tag))
    return Hlc{known->database_times[*database].load(std::memory_order_acquire)};
  if (!is_namespace(tag)) return Hlc{known->times.at_most(tag)};
  const TagMaxima* const namespaces = published_namespaces_.load(std::memory_order_acquire);
  return namespaces == nullptr ? Hlc{} : Hlc{namespaces->at_most(row_of_namespace(tag))};
}

Hlc ErasedTags::forgotten_up_to(Tag tag) const {
  const Tables* const known = tables();
  if (known == nullptr || tag == database_zero || known->database_of(tag)) return {};
  if (!is_namespace(tag)) return Hlc{known->times.forgotten()};
  const TagMaxima* const namespaces = published_namespaces_.load(std::memory_order_acquire);
  return namespaces == nullptr ? Hlc{} : Hlc{namespaces->forgotten()};
}

/// Must not be called before `prepare`.
bool ErasedTags::is_in_database_zero(const Tags& tags) const {
  return std::ranges::none_of(tags, [&](Tag tag) { return tables()->database_of(tag).has_value(); });
}

Hlc ErasedTags::erased_at(const Tags& tags) const {
  Hlc latest = is_prepared() && is_in_database_zero(tags) ? flushed_at() : Hlc{};
  for (const Tag tag : tags) latest = std::max(latest, erased_at(tag));
  return latest;
}

std::vector<std::pair<Tag, Hlc>> ErasedTags::namespaces() {
  const Lock lock{mutex_};
  std::vector<std::pair<Tag, Hlc>> erased;
  if (!namespaces_) return erased;
  // Reverses row_of_namespace(): the bucket number holds a namespace's high bits, and `id` its low bits.
  namespaces_->for_each_row([&](std::size_t bucket, std::uint32_t id, std::uint64_t at) {
    const std::uint64_t bits =
        (bucket << namespace_bits) / namespace_buckets | id >> (tag_bits - namespace_bits);
    if (at != 0) erased.emplace_back(namespace_of(KeyHash{bits}), Hlc{at});
  });
  return erased;
}

bool ErasedTags::covers_own_tags(Attributes attributes, Hlc as_of) const {
  for (std::size_t i = 0; i < attributes.tag_count(); ++i) {
    if (as_of <= erased_at(attributes.tag(i))) return true;
  }
  return false;
}

bool ErasedTags::came_since(std::uint64_t count, const Tags& tags) const {
  if (flush_arrival_.load(std::memory_order_acquire) > count && is_in_database_zero(tags)) return true;
  const Tables* const known = tables();
  return known != nullptr &&
         std::ranges::any_of(tags, [&](Tag tag) { return known->arrivals.at_most(tag) > count; });
}

std::uint64_t ErasedTags::folds() const {
  const Tables* const known = tables();
  const TagMaxima* const namespaces = published_namespaces_.load(std::memory_order_acquire);
  return (known == nullptr ? 0 : known->times.folds()) + (namespaces == nullptr ? 0 : namespaces->folds());
}

std::size_t ErasedTags::bytes() const {
  const Tables* const known = tables();
  const TagMaxima* const namespaces = published_namespaces_.load(std::memory_order_acquire);
  return (known == nullptr ? 0 : known->times.bytes() + known->arrivals.bytes()) +
         (namespaces == nullptr ? 0 : namespaces->bytes());
}

}  // namespace geolru::crdt
