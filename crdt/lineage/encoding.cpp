#include "crdt/lineage/encoding.hpp"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "crdt/limits.hpp"

namespace geolru::crdt {
namespace {

constexpr std::size_t number_bytes_max = 10, word_bytes = 8;
constexpr std::size_t head_bytes_max = 2 + word_bytes + 3 * number_bytes_max;
constexpr std::size_t run_bytes_max = word_bytes + 2 * number_bytes_max;
constexpr std::size_t part_bytes_max = 3 * number_bytes_max;  // Without its content.

__extension__ using WideSum = __int128;

constexpr std::uint64_t as_little_endian(std::uint64_t word) {
  return std::endian::native == std::endian::little ? word : std::byteswap(word);
}

char* put_word(char* out, std::uint64_t word) {
  word = as_little_endian(word);
  std::memcpy(out, &word, word_bytes);
  return out + word_bytes;
}

char* put_number(char* out, std::uint64_t number) {
  for (; number >= 0x80; number >>= 7) *out++ = static_cast<char>(number | 0x80);
  *out++ = static_cast<char>(number);
  return out;
}

/// Returns the parts of a row. The first lacks its content if it is a write.
std::optional<std::vector<Part>> decode_parts(std::string_view row, const LineageHead& head) {
  std::vector<Part> parts;
  LineageReader in{row};
  do {
    const EncodedPart encoded = in.part(parts.empty());
    if (!in.is_valid() || encoded.run > head.runs.size()) return std::nullopt;
    const Run run = encoded.run != 0 ? head.runs[encoded.run - 1] : Run{};
    const bool follows_only_cells = !parts.empty() && parts.front().is_cell;
    if (encoded.offset > run.last.raw - run.first.hlc.raw || (follows_only_cells && !encoded.is_cell))
      return std::nullopt;
    parts.push_back({.run = run.first,
                     .at = {run.first.hlc.raw + encoded.offset},
                     .is_cell = encoded.is_cell,
                     .amount = encoded.amount,
                     .content = std::string{encoded.content}});
  } while (!in.rest().empty());
  return parts;
}

/// Returns the content that a field shows. Cells do not show beside a write of a hash that is no number.
std::optional<std::string> shown_content(const std::vector<Part>& parts, const Lineage& lineage) {
  const Part& first = parts.front();
  if (std::ranges::none_of(parts, &Part::is_cell)) return first.content;
  const std::optional<std::int64_t> base = first.is_cell ? 0 : parse_number(first.content, lineage.spelling);
  if (!base) return lineage.is_hash ? std::optional{first.content} : std::nullopt;
  WideSum sum = *base;
  for (const Part& part : parts) sum += part.amount;
  using Range = std::numeric_limits<std::int64_t>;
  if (sum < Range::min() || sum > Range::max()) return std::nullopt;
  return spell_number(static_cast<std::int64_t>(sum), lineage.spelling);
}

/// The inverse of `shown_content`: gives the latest write its content. Returns false if the parts cannot show `shown`.
bool restore_content(std::vector<Part>& parts, std::string_view shown, Spelling spelling) {
  Part& first = parts.front();
  std::optional<std::int64_t> base =
      std::ranges::any_of(parts, &Part::is_cell) ? parse_number(shown, spelling) : std::nullopt;
  if (!base) {
    first.content = shown;
    return !first.is_cell;
  }
  for (const Part& part : parts) base = wrapping_difference(*base, part.amount);
  if (first.is_cell) return *base == 0;
  const std::optional<std::string> content = spell_number(*base, spelling);
  first.content = content.value_or("");
  return content.has_value();
}

EncodedPart encode_part(const Part& part, const LineageHead& head) {
  const Run* const run = head.find(part.run);
  return {.run = run != nullptr ? static_cast<std::uint64_t>(run - head.runs.data()) + 1 : 0,
          .offset = part.at.raw - part.run.hlc.raw,
          .is_cell = part.is_cell,
          .amount = part.amount,
          .content = part.content};
}

}  // namespace

std::optional<Lineage> decode_lineage(std::string_view lineage, std::string_view value, bool is_hash) {
  LineageReader in{lineage};
  std::optional<LineageHead> head = in.head();
  if (!head) return std::nullopt;
  Lineage decoded{*std::move(head), is_hash, {}};
  const auto add = [&](HashReader::Field field) {
    std::optional<std::vector<Part>> parts = decode_parts(in.row(), decoded);
    if (!parts || !restore_content(*parts, field.content, decoded.spelling)) return false;
    decoded.fields.push_back({field.name, *std::move(parts)});
    return true;
  };
  HashReader fields{is_hash ? value : std::string_view{}};
  while (const auto field = fields.next()) {
    if (!add(*field)) return std::nullopt;
  }
  const bool is_whole = is_hash ? fields.rest().empty() : add({{}, value});
  if (!is_whole || !in.has_read_all()) return std::nullopt;
  return decoded;
}

std::optional<EncodedLineage> encode_lineage(const Lineage& lineage) {
  if (!lineage.is_hash && lineage.fields.size() != 1) return std::nullopt;
  std::string value;
  LineageWriter out{lineage, lineage.fields.size() * word_bytes};
  for (const auto& [name, parts] : lineage.fields) {
    const std::optional<std::string> content = shown_content(parts, lineage);
    if (!content) return std::nullopt;
    if (lineage.is_hash) {
      sized::append_field(value, name, *content);
    } else {
      value = *content;
    }
    out.begin_row();
    for (const Part& part : parts) out.put(encode_part(part, lineage));
    out.end_row();
  }
  EncodedLineage encoded{std::move(value), std::move(out).finish()};
  if (!has_room_for_lineage(encoded.value, encoded.lineage.size())) return std::nullopt;
  return encoded;
}

bool has_room_for_lineage(std::string_view value, std::size_t lineage_bytes) {
  return value.size() + lineage_bytes <= limits::whole_value_bytes_max;
}

bool is_valid_lineage(std::string_view lineage, std::string_view value, bool is_hash) {
  LineageReader in{lineage};
  if (!has_room_for_lineage(value, lineage.size()) || !in.head()) return false;
  if (!is_hash) return !in.row().empty() && in.has_read_all();
  HashReader fields{value};
  while (fields.next()) {
    if (in.row().empty()) return false;
  }
  return fields.rest().empty() && in.has_read_all();
}

// -- LineageReader -----------------------------------------------------------------------------------

std::uint64_t LineageReader::word() {
  std::uint64_t word = 0;
  if (const std::string_view taken = bytes(word_bytes); is_valid_)
    std::memcpy(&word, taken.data(), word_bytes);
  return as_little_endian(word);
}

std::optional<LineageHead> LineageReader::head() {
  const std::uint64_t form = number(), born = word(), before_born = number();
  const auto time_since_born = [&] {
    const std::uint64_t code = number();
    return Hlc{code != 0 ? born + code - 1 : 0};
  };
  std::optional<LineageHead> head{{.born = {born},
                                   .after = {before_born != 0 ? born - before_born : 0},
                                   .is_opaque = form % 2 == 1,
                                   .settled = time_since_born(),
                                   .ttl_given = time_since_born(),
                                   .spelling = static_cast<Spelling>(form / 2)}};
  const std::uint64_t count = number();
  bool is_sane =
      form / 2 <= std::to_underlying(Spelling::uint64) && head->after < head->born && count <= runs_max;
  for (std::uint64_t i = 0; i < count && is_sane; ++i) {
    const Origin origin{word()};
    const Hlc first{born + number()}, last{first.raw + number()};
    is_sane = head->born <= first && first <= last && head->find({first, origin}) == nullptr;
    head->runs.push_back({{first, origin}, last});
  }
  if (!is_sane || !is_valid_) head.reset();
  return head;
}

EncodedPart LineageReader::part(bool is_first) {
  const std::uint64_t tag = number();
  EncodedPart part{.run = tag / 2, .offset = number(), .is_cell = tag % 2 == 1};
  if (part.is_cell) {
    const std::uint64_t zigzag = number();
    part.amount = static_cast<std::int64_t>(zigzag >> 1 ^ -(zigzag & 1));
  } else if (!is_first) {
    part.content = bytes(number());
  }
  return part;
}

// -- LineageWriter -----------------------------------------------------------------------------------

LineageWriter::LineageWriter(const LineageHead& head, std::size_t rows_bytes) {
  const std::uint64_t born = head.born.raw;
  char* out = room_for(head_bytes_max + head.runs.size() * run_bytes_max + rows_bytes + part_bytes_max);
  out = put_number(out, 2U * std::to_underlying(head.spelling) + head.is_opaque);
  out = put_word(out, born);
  out = put_number(out, head.after.is_zero() ? 0 : born - head.after.raw);
  for (const Hlc time : {head.settled, head.ttl_given})
    out = put_number(out, time.is_zero() ? 0 : time.raw - born + 1);
  out = put_number(out, head.runs.size());
  for (const Run& run : head.runs) {
    out = put_word(out, std::to_underlying(run.first.origin));
    out = put_number(out, run.first.hlc.raw - born);
    out = put_number(out, run.last.raw - run.first.hlc.raw);
  }
  advance_to(out);
}

char* LineageWriter::room_for(std::size_t more) {
  if (buffer_.size() - size_ < more)
    buffer_.resize_and_overwrite(2 * size_ + more, [](char*, std::size_t size) { return size; });
  return buffer_.data() + size_;
}

/// Leaves one byte for the row's size, which is enough for most rows.
void LineageWriter::begin_row() {
  advance_to(room_for(1) + 1);
  row_ = size_;
}

void LineageWriter::put(const EncodedPart& part) {
  const bool has_content = !part.is_cell && size_ != row_;
  char* out = room_for(part_bytes_max + (has_content ? part.content.size() : 0));
  out = put_number(out, 2 * part.run + part.is_cell);
  out = put_number(out, part.offset);
  if (part.is_cell) out = put_number(out, static_cast<std::uint64_t>(part.amount << 1 ^ part.amount >> 63));
  if (has_content) out = std::ranges::copy(part.content, put_number(out, part.content.size())).out;
  advance_to(out);
}

void LineageWriter::end_row() {
  const std::size_t row_bytes = size_ - row_;
  const std::size_t shift = static_cast<std::size_t>(std::bit_width(row_bytes | 1) - 1) / 7;
  if (shift != 0) {
    advance_to(room_for(shift) + shift);
    std::memmove(&buffer_[row_ + shift], &buffer_[row_], row_bytes);
  }
  put_number(&buffer_[row_ - 1], row_bytes);
}

void LineageWriter::copy(std::string_view encoded) {
  advance_to(std::ranges::copy(encoded, room_for(encoded.size())).out);
}

std::string LineageWriter::finish() && {
  buffer_.resize(size_);
  return std::move(buffer_);
}

}  // namespace geolru::crdt
