#include "crdt/lineage/rebase.hpp"

#include <unordered_map>

#include "crdt/attributes.hpp"
#include "crdt/lineage/join.hpp"

namespace geolru::crdt {
namespace {

using Content = std::optional<std::string_view>;

class FieldIndex {
 public:
  explicit FieldIndex(std::string_view hash) {
    for (HashReader in{hash}; const auto field = in.next();) fields_.emplace(field->name, field->content);
  }
  [[nodiscard]] Content operator[](std::string_view name) const {
    const auto found = fields_.find(name);
    return found == fields_.end() ? Content{} : found->second;
  }

 private:
  std::unordered_map<std::string_view, std::string_view> fields_;
};

/// Returns `later + (ours - base)`, where a missing number is zero.
std::optional<std::string> moved_sum(Content base, std::string_view ours, Content later, Spelling spelling) {
  const auto number = [&](Content text) { return text ? parse_number(*text, spelling) : 0; };
  const std::optional<std::int64_t> from = number(base), to = number(ours), onto = number(later);
  std::int64_t sum = 0;
  if (!from || !to || !onto || __builtin_add_overflow(*onto, wrapping_difference(*to, *from), &sum))
    return std::nullopt;
  return spell_number(sum, spelling);
}

Rebased rebase_hash(const LineageChange& change, std::string_view base, std::string_view later) {
  const FieldIndex before{base}, ours{change.value}, theirs{later}, edits{change.edited_fields};
  Rebased result;
  const auto merge = [&](std::string_view name) {
    const Content old = before[name], own = ours[name], other = theirs[name], edit = edits[name];
    // A removal spares a write that it has not seen.
    const bool takes_other = own ? own == old && !edit : other != old;
    if (takes_other && other) sized::append_field(result.value, name, *other);
    if (takes_other || !own) return;
    const auto sum = edit == mark_of_addition ? moved_sum(old, *own, other, Spelling::decimal) : std::nullopt;
    sized::append_field(result.value, name, sum ? *sum : *own);
    sized::append_field(result.edited_fields, name, sum ? mark_of_addition : "");
  };
  for (HashReader in{later}; const auto field = in.next();) merge(field->name);
  for (HashReader in{change.value}; const auto field = in.next();) {
    if (!theirs[field->name]) merge(field->name);
  }
  return result;
}

}  // namespace

bool continues(const Incoming& later, const Incoming& base, Hlc seen_at, const PlainRecordRules& rules) {
  const bool is_hash = Attributes{later.attributes}.is_hash();
  if (!later.has_value || (base.has_value && is_hash != Attributes{base.attributes}.is_hash())) return false;
  if (base.has_value && later.value == base.value) return true;
  const std::string root = base.has_value && base.lineage.empty() ? root_lineage(base, rules) : std::string{};
  const std::optional<LineageHead> theirs = LineageReader{later.lineage}.head();
  const std::optional<LineageHead> ours =
      base.has_value ? LineageReader{base.lineage.empty() ? root : base.lineage}.head()
                     : LineageHead{.born = seen_at};
  return ours && theirs && are_joinable(*ours, *theirs, is_hash);
}

std::optional<Rebased> rebase(const LineageChange& change, Content base, std::string_view later) {
  if (change.is_hash) return rebase_hash(change, base.value_or(""), later);
  const std::optional<std::string> amount = spell_number(change.amount, change.spelling);
  if (change.spelling == Spelling::none || (!base && !amount)) return std::nullopt;
  return moved_sum(base, base ? change.value : *amount, later, change.spelling)
      .transform([](std::string sum) { return Rebased{std::move(sum), {}}; });
}

}  // namespace geolru::crdt
