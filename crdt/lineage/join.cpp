#include "crdt/lineage/join.hpp"

#include <algorithm>
#include <functional>
#include <span>
#include <tuple>
#include <unordered_map>
#include <utility>

#include "crdt/attributes.hpp"

namespace geolru::crdt {
namespace {

/// Returns the earliest creation that can belong to the same life of the key.
Hlc earliest_kin(const LineageHead& head) { return head.is_opaque ? head.born : Hlc{head.after.raw + 1}; }

/// One of the two lineages of a join, after it has forgotten the runs that the other has forgotten.
class JoinSide {
 public:
  JoinSide(Lineage& lineage, const LineageHead& other) : lineage_{lineage}, settled_{lineage.settled} {
    for (const Run& run : std::vector{lineage.runs}) {
      if (!other.has_forgotten(run)) continue;
      lineage.forget(run);
      ++runs_forgotten_late_;
    }
  }

  /// Returns whether this side has seen a part of `other`. It has seen the settled parts, unless it is a later creation.
  /// Nothing removes the parts of a counter.
  [[nodiscard]] bool has_seen(const Part& part, const JoinSide& other) const {
    if (part.is_settled()) return lineage_.is_hash && lineage_.born <= other.lineage_.born;
    const Run* const run = lineage_.find(part.run);
    return run != nullptr && part.at <= run->last;
  }

  /// Ranks this side's copy of a part that both sides have. A longer run has made more additions, and the side that
  /// forgot a run first is likely to have had all of it.
  [[nodiscard]] auto rank(const Part& part) const {
    const Run* const run = lineage_.find(part.run);
    return std::tuple{run != nullptr ? run->last : settled_, run != nullptr ? 0 : -runs_forgotten_late_,
                      part.amount, std::string_view{part.content}};
  }

 private:
  const Lineage& lineage_;
  Hlc settled_;
  int runs_forgotten_late_ = 0;
};

/// A part on only one side is new, unless the other side has seen it, and so has removed it.
std::vector<Part> join_parts(std::span<const Part> ours, const JoinSide& us, std::span<const Part> theirs,
                             const JoinSide& them) {
  std::vector<Part> parts;
  for (const Part& part : ours) {
    const auto copy = std::ranges::find_if(theirs, std::bind_front(&Part::is_same, &part));
    if (copy != theirs.end()) {
      parts.push_back(us.rank(part) >= them.rank(*copy) ? part : *copy);
    } else if (!them.has_seen(part, us)) {
      parts.push_back(part);
    }
  }
  for (const Part& part : theirs) {
    if (std::ranges::none_of(ours, std::bind_front(&Part::is_same, &part)) && !us.has_seen(part, them))
      parts.push_back(part);
  }
  std::ranges::sort(parts, std::greater{}, [](const Part& part) {
    return std::tuple{!part.is_cell, part.at, part.run.origin, part.run.hlc};
  });
  return parts;
}

LineageHead join_heads(LineageHead a, const LineageHead& b) {
  for (const Run& run : b.runs) {
    const auto known = std::ranges::find(a.runs, run.first, &Run::first);
    if (known == a.runs.end()) {
      a.runs.push_back(run);
    } else {
      known->last = std::max(known->last, run.last);
    }
  }
  return {.born = std::min(a.born, b.born),
          .after = std::max(a.after, b.after),
          .is_opaque = a.is_opaque || b.is_opaque,
          .settled = std::max(a.settled, b.settled),
          .ttl_given = std::max(a.ttl_given, b.ttl_given),
          .spelling = std::max(a.spelling, b.spelling),
          .runs = std::move(a.runs)};
}

bool is_hash_record(const Incoming& record) { return Attributes{record.attributes}.is_hash(); }

/// `losers_lineage` is the loser's root if it has no lineage of its own.
std::optional<Successor> joined_successor(const Incoming& winner, const Incoming& loser,
                                          std::string_view losers_lineage) {
  std::optional<Lineage> ours = decode_lineage(winner.lineage, winner.value, is_hash_record(winner));
  std::optional<Lineage> theirs = decode_lineage(losers_lineage, loser.value, is_hash_record(loser));
  if (!ours || !theirs) return std::nullopt;
  // The TTL of a hash without fields only says how long it is remembered.
  const auto ttl_rank = [](const Lineage& side) { return std::pair{!side.fields.empty(), side.ttl_given}; };
  const bool has_losers_ttl = ttl_rank(*theirs) > ttl_rank(*ours);
  std::optional<EncodedLineage> joined = encode_lineage(join(*std::move(ours), *std::move(theirs)));
  if (!joined) return std::nullopt;
  return Successor{Successor::Kind::join, *std::move(joined), has_losers_ttl};
}

/// Called with an end of the key before the winner's creation. The winner must remember that end, or it could later be
/// joined with a value from before it.
std::optional<Successor> successor_after(Hlc ended, const Incoming& winner, const LineageHead& head) {
  if (ended < earliest_kin(head)) return std::nullopt;
  std::optional<Lineage> lineage = decode_lineage(winner.lineage, winner.value, is_hash_record(winner));
  if (!lineage) return std::nullopt;
  lineage->after = ended;
  return encode_lineage(*lineage).transform(
      [](EncodedLineage raised) { return Successor{Successor::Kind::reminder, std::move(raised)}; });
}

/// Returns the last end of the key that a record without a value shows, or zero. The value of a set that has not expired
/// may still arrive, and is then repeated. A record with a lineage never has its stamp as its version.
Hlc end_shown_by(const Incoming& stub, const PlainRecordRules& rules, WallMs now) {
  const Meta& meta = stub.meta;
  if (is_outright_erase(meta)) return meta.as_of;
  if (const std::optional<LineageHead> head = LineageReader{stub.lineage}.head()) return head->after;
  const bool is_expired_set =
      !meta.as_of.is_zero() && meta.as_of == meta.stamp.hlc && rules.is_set(meta) && meta.expires() <= now;
  return is_expired_set ? Hlc{meta.as_of.raw - 1} : Hlc{};
}

}  // namespace

bool have_same_birth(std::string_view a, std::string_view b) {
  const std::optional<LineageHead> ours = LineageReader{a}.head(), theirs = LineageReader{b}.head();
  return ours && theirs && ours->born == theirs->born;
}

bool are_joinable(const LineageHead& a, const LineageHead& b, bool is_hash) {
  if (a.born < earliest_kin(b) || b.born < earliest_kin(a)) return false;
  if (a.spelling != Spelling::none && b.spelling != Spelling::none) return a.spelling == b.spelling;
  return is_hash || a.spelling != b.spelling || a.born == b.born;
}

Lineage join(Lineage a, Lineage b) {
  const LineageHead head_of_a = a;
  const JoinSide side_a{a, b}, side_b{b, head_of_a};
  Lineage joined{join_heads(a, b), a.is_hash, {}};
  const auto add = [&](std::string_view name, std::span<const Part> of_a, std::span<const Part> of_b) {
    std::vector<Part> parts = join_parts(of_a, side_a, of_b, side_b);
    if (!parts.empty()) joined.fields.push_back({name, std::move(parts)});
  };
  std::unordered_map<std::string_view, std::span<const Part>> only_in_b;
  for (const auto& [name, parts] : b.fields) only_in_b.emplace(name, parts);
  for (const auto& [name, parts] : a.fields) {
    const auto same = only_in_b.extract(name);
    add(name, parts, same ? same.mapped() : std::span<const Part>{});
  }
  for (const auto& [name, parts] : b.fields) {
    if (only_in_b.erase(name) != 0) add(name, {}, parts);
  }
  while (joined.runs.size() > runs_max) joined.forget(joined.idlest());
  return joined;
}

std::optional<Successor> successor_of(const Incoming& winner, const Incoming& loser, Hlc group_erased,
                                      const PlainRecordRules& rules, WallMs now) {
  const std::optional<LineageHead> ours = LineageReader{winner.lineage}.head();
  if (!ours) return std::nullopt;
  const Hlc ended = loser.has_value ? Hlc{} : end_shown_by(loser, rules, now);
  if (std::max(ended, group_erased) >= ours->born) return Successor{Successor::Kind::erase};
  if (!loser.has_value) return ended.is_zero() ? std::nullopt : successor_after(ended, winner, *ours);

  const std::string root = loser.lineage.empty() ? root_lineage(loser, rules) : std::string{};
  const std::string_view lineage = loser.lineage.empty() ? root : loser.lineage;
  const std::optional<LineageHead> theirs = LineageReader{lineage}.head();
  if (!theirs) return std::nullopt;
  if (theirs->after >= ours->born)
    return Successor{Successor::Kind::repetition, {std::string{loser.value}, std::string{lineage}}, true};
  const bool is_hash = is_hash_record(winner);
  if (is_hash != is_hash_record(loser) || !are_joinable(*ours, *theirs, is_hash))
    return successor_after(theirs->after, winner, *ours);
  return theirs->has_news_for(*ours) ? joined_successor(winner, loser, lineage) : std::nullopt;
}

}  // namespace geolru::crdt
