#include "crdt/lineage/lineage.hpp"

#include <algorithm>
#include <utility>

namespace geolru::crdt {
namespace {

/// If the write that the field shows is settled, the earlier writes go, because they would otherwise beat it.
void settle_write(std::vector<Part>& parts, const Stamp& run) {
  Part& shown = parts.front();
  const bool is_shown = !shown.is_cell && shown.run == run;
  if (is_shown) shown = {.content = std::move(shown.content)};
  const auto goes = [&](const Part& part) { return !part.is_cell && (is_shown || part.run == run); };
  parts.erase(std::remove_if(parts.begin() + 1, parts.end(), goes), parts.end());
}

void settle_cells(std::vector<Part>& parts, const Stamp& run) {
  Part settled{.is_cell = true};
  const auto is_folded = [&](const Part& part) {
    return part.is_cell && (part.run == run || part.is_settled());
  };
  for (const Part& part : parts) {
    if (is_folded(part)) settled.amount = wrapping_sum(settled.amount, part.amount);
  }
  if (std::erase_if(parts, is_folded) != 0) parts.push_back(std::move(settled));
}

}  // namespace

const Run* LineageHead::find(const Stamp& first) const {
  const auto found = std::ranges::find(runs, first, &Run::first);
  return found == runs.end() ? nullptr : &*found;
}

bool LineageHead::has_news_for(const LineageHead& other) const {
  const auto is_news = [&](const Run& run) {
    const Run* const known = other.find(run.first);
    return known != nullptr ? run.last > known->last : !other.has_forgotten(run);
  };
  return born < other.born || after > other.after || ttl_given > other.ttl_given ||
         std::ranges::any_of(runs, is_news);
}

Run LineageHead::idlest() const {
  return std::ranges::min(runs, {}, [](const Run& run) { return std::pair{run.last, run.first}; });
}

void Lineage::forget(const Run& run) {
  const Stamp first = run.first;
  for (Field& field : fields) {
    settle_write(field.parts, first);
    settle_cells(field.parts, first);
  }
  std::erase_if(runs, [&](const Run& each) { return each.first == first; });
  settled = std::max(settled, first.hlc);
}

}  // namespace geolru::crdt
