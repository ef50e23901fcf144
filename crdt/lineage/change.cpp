#include "crdt/lineage/change.hpp"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <utility>

#include "crdt/attributes.hpp"
#include "crdt/base/flatten.hpp"
#include "crdt/lineage/encoding.hpp"

namespace geolru::crdt {
namespace {

/// Writes the rows of the fields that one change edits, and copies the others.
class RowEditor {
 public:
  /// The change is the last one of `own`, a run of `head`. Its writes count as made at `written_at`.
  RowEditor(const LineageHead& head, const Run& own, Hlc written_at, std::size_t rows_bytes)
      : out_{head, rows_bytes},
        write_{.run = static_cast<std::uint64_t>(&own - head.runs.data()) + 1,
               .offset = written_at.raw - own.first.hlc.raw},
        cell_{.run = write_.run, .offset = own.last.raw - own.first.hlc.raw, .is_cell = true} {}

  void copy(std::string_view rows) { out_.copy(rows); }
  void keep(std::string_view row) {
    out_.begin_row();
    out_.copy(row);
    out_.end_row();
  }
  /// A write removes all parts that it has seen. It may be followed at once by an addition.
  void write(std::int64_t added = 0) {
    out_.begin_row();
    out_.put(write_);
    if (added != 0) put_cell(added);
    out_.end_row();
  }
  /// Adds to the run's cell in a row, which is empty for a new field.
  void add(std::string_view row, std::int64_t amount) {
    out_.begin_row();
    bool is_added = false;
    LineageReader in{row};
    for (bool is_first = true; !in.rest().empty(); is_first = false) {
      EncodedPart part = in.part(is_first);
      if (part.is_cell && part.run == cell_.run && !std::exchange(is_added, true))
        part.amount = wrapping_sum(part.amount, amount);
      out_.put(part);
    }
    if (!is_added) put_cell(amount);
    out_.end_row();
  }

  [[nodiscard]] std::string finish(std::string_view value) && {
    std::string lineage = std::move(out_).finish();
    if (!has_room_for_lineage(value, lineage.size())) lineage.clear();
    return lineage;
  }

 private:
  void put_cell(std::int64_t amount) {
    cell_.amount = amount;
    out_.put(cell_);
  }

  LineageWriter out_;
  EncodedPart write_, cell_;
};

/// Returns the length of the common prefix, or up to 7 less.
std::size_t shared_prefix(std::string_view a, std::string_view b) {
  const std::size_t size = std::min(a.size(), b.size());
  std::size_t shared = 0;
  const auto advance = [&](std::size_t step) {
    while (shared + step <= size && std::memcmp(&a[shared], &b[shared], step) == 0) shared += step;
  };
  advance(512);
  advance(8);
  return shared;
}

/// Compares the old and the new fields of a hash in one pass. Fields keep their order, and new ones come last. A field
/// that has moved counts as removed and written again.
class HashEditor {
 public:
  HashEditor(std::string_view value, std::string_view rows, const LineageChange& change, RowEditor& out)
      : olds_{value}, news_{change.value}, edits_{change.edited_fields}, rows_{rows}, out_{out} {}

  /// Returns false if the new value is malformed.
  [[nodiscard]] bool run() {
    while (edit_ || olds_.rest() != news_.rest()) {
      copy_unchanged();
      const std::optional<Field> field = news_.next();
      if (!field) return news_.rest().empty();
      put_row(*field);
    }
    out_.copy(rows_.rest());
    return true;
  }

 private:
  using Field = HashReader::Field;

  /// Names often differ only at their ends, and this spares most of them a call of memcmp.
  [[nodiscard]] bool is_next_edit(std::string_view name) const {
    return edit_ && name.size() == edit_->name.size() &&
           (name.empty() || name.back() == edit_->name.back()) && name == edit_->name;
  }

  /// Passes the fields with which both values begin, up to the next edited one.
  void copy_unchanged() {
    HashReader shared{news_.rest().substr(0, shared_prefix(olds_.rest(), news_.rest()))};
    LineageReader rows = rows_;
    const char* end = news_.rest().data();
    for (auto field = shared.next(); field && !is_next_edit(field->name); field = shared.next()) {
      rows.row();
      end = shared.rest().data();
    }
    const auto passed = static_cast<std::size_t>(end - news_.rest().data());
    out_.copy(rows_.rest().substr(0, rows_.rest().size() - rows.rest().size()));
    rows_ = rows;
    olds_ = HashReader{olds_.rest().substr(passed)};
    news_ = HashReader{news_.rest().substr(passed)};
  }

  void put_row(const Field& field) {
    std::optional<Field> old;
    std::string_view row;
    do {
      old = olds_.next();
      row = old ? rows_.row() : std::string_view{};
    } while (old && old->name != field.name);
    if (!is_next_edit(field.name))
      return old && old->content == field.content ? out_.keep(row) : out_.write();

    const bool is_addition = std::exchange(edit_, edits_.next())->content == mark_of_addition;
    if (!is_addition) return out_.write();
    const std::optional<std::int64_t> before = old ? parse_decimal(old->content) : 0;
    const std::optional<std::int64_t> sum = parse_decimal(field.content);
    before&& sum ? out_.add(row, wrapping_difference(*sum, *before)) : out_.write();
  }

  HashReader olds_, news_, edits_;
  std::optional<Field> edit_ = edits_.next();
  LineageReader rows_;
  RowEditor& out_;
};

/// Returns the lineage of a new entry whose head has one run.
std::string first_lineage(const LineageHead& head, const LineageChange& change) {
  if (!has_room_for_lineage(change.value, 0)) return {};
  RowEditor out{head, head.runs.front(), head.born, 0};
  if (change.is_hash) {
    if (!HashEditor{{}, {}, change, out}.run()) return {};
  } else if (change.amount != 0 && parse_number(change.value, change.spelling) == change.amount) {
    out.add({}, change.amount);
  } else {
    out.write(change.amount);
  }
  return std::move(out).finish(change.value);
}

Ms idle_time(const Run& run, Hlc now) { return now.ms() - run.last.ms(); }

/// Returns the run that a change continues, or null if it must begin one.
Run* own_run(LineageHead& head, const Stamp& change) {
  const auto is_open = [&](const Run& run) {
    return run.first.origin == change.origin && idle_time(run, change.hlc) < run_idle_max / 2;
  };
  const auto found = std::ranges::find_if(head.runs, is_open);
  return found != head.runs.end() ? &*found : nullptr;
}

/// Returns whether the idlest run must be forgotten before a change.
bool must_forget(LineageHead& head, const Stamp& change) {
  return (head.runs.size() >= runs_max && own_run(head, change) == nullptr) ||
         std::ranges::any_of(head.runs,
                             [&](const Run& run) { return idle_time(run, change.hlc) >= run_idle_max; });
}

[[gnu::noinline]] std::string changed_after_forgetting(std::string_view lineage, std::string_view value,
                                                       const LineageChange& change) {
  std::optional<Lineage> decoded = decode_lineage(lineage, value, change.is_hash);
  if (!decoded) return {};
  while (must_forget(*decoded, change.stamp)) decoded->forget(decoded->idlest());
  const std::optional<EncodedLineage> encoded = encode_lineage(*decoded);
  return encoded ? changed_lineage(encoded->lineage, encoded->value, change) : std::string{};
}

Spelling spelling_of_cells(const LineageChange& change) {
  return change.is_hash ? Spelling::decimal : change.amount != 0 ? change.spelling : Spelling::none;
}

}  // namespace

/// The value counts as one change of its writer. A set has ended everything before it, and the history of any other
/// value is unknown.
std::string root_lineage(const Incoming& plain, const PlainRecordRules& rules) {
  const Hlc born = plain.meta.as_of;
  if (born.is_zero()) return {};
  const bool is_set = rules.is_set(plain.meta);
  const LineageChange change{.value = plain.value, .is_hash = Attributes{plain.attributes}.is_hash()};
  return first_lineage({.born = born,
                        .after = {is_set ? born.raw - 1 : 0},
                        .is_opaque = !is_set,
                        .ttl_given = rules.cap.is_unlimited(plain.meta.lifetime()) ? Hlc{} : born,
                        .spelling = spelling_of_cells(change),
                        .runs = {{{born, plain.meta.stamp.origin}, born}}},
                       change);
}

/// If a copy of the new record loses its lineage, its root has the same run. The run here is one tick longer and has
/// the cells at its end, so a join prefers these parts to the root's, and counts nothing twice.
std::string created_lineage(const LineageChange& change, Hlc born, Hlc after) {
  return first_lineage({.born = born,
                        .after = after,
                        .ttl_given = change.gives_ttl ? change.stamp.hlc : Hlc{},
                        .spelling = spelling_of_cells(change),
                        .runs = {{{born, change.stamp.origin}, {change.stamp.hlc.raw + 1}}}},
                       change);
}

GEOLRU_FLATTEN std::string changed_lineage(std::string_view lineage, std::string_view value,
                                           const LineageChange& change) {
  LineageReader in{lineage};
  std::optional<LineageHead> head = in.head();
  const Hlc at = change.stamp.hlc;
  if (!head || at <= head->born || !has_room_for_lineage(change.value, 0)) return {};
  if (must_forget(*head, change.stamp)) [[unlikely]]
    return changed_after_forgetting(lineage, value, change);
  if (const Spelling spelling = spelling_of_cells(change); spelling != Spelling::none) {
    if (head->spelling != Spelling::none && head->spelling != spelling) return {};
    head->spelling = spelling;
  }
  if (change.gives_ttl) head->ttl_given = at;
  Run* own = own_run(*head, change.stamp);
  if (own == nullptr) own = &head->runs.emplace_back(change.stamp);
  if (std::exchange(own->last, at) >= at) return {};

  RowEditor out{*head, *own, at, in.rest().size()};
  if (change.is_hash) {
    if (!HashEditor{value, in.rest(), change, out}.run()) return {};
  } else {
    change.amount != 0 ? out.add(in.row(), change.amount) : out.keep(in.row());
  }
  return std::move(out).finish(change.value);
}

/// A touch begins no run, because any member may make one, and they would soon fill the lineage.
std::string touched_lineage(std::string_view lineage, std::string_view value, Hlc at) {
  LineageReader in{lineage};
  std::optional<LineageHead> head = in.head();
  if (!head || at < head->born) return {};
  head->ttl_given = at;
  LineageWriter out{*head, in.rest().size()};
  out.copy(in.rest());
  std::string touched = std::move(out).finish();
  return has_room_for_lineage(value, touched.size()) ? touched : std::string{};
}

}  // namespace geolru::crdt
