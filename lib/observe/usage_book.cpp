#include "lib/observe/usage_book.hpp"

#include <algorithm>
#include <new>
#include <span>
#include <utility>

#include "crdt/base/hexadecimal.hpp"
#include "gossip/core/key_kind.hpp"

namespace geolru {
namespace {

using crdt::CallSamples;

/// The estimates cover the current period and the previous one.
constexpr crdt::Ms usage_period{40'000};
constexpr std::size_t kinds_kept = 128, kinds_shown = 100, keys_kept = 512, keys_shown = 20;
constexpr std::size_t labels_max = 16, label_bytes_max = 32, keys_for_label = 100, candidates_max = 64;

std::string name_or_hash(const std::string& name, std::uint64_t hash) {
  if (!name.empty() || hash == 0) return name;
  std::string text = "#";
  crdt::append_hexadecimal(text, hash);
  return text;
}

}  // namespace

UsageBook::UsageBook(crdt::Store& store) : store_{store} {
  store.samples().set_reader([this](crdt::SteadyMs now) {
    const crdt::Lock lock{mutex_};
    try {
      update(now);
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): only samples are lost.
    }
  });
}

void UsageBook::update(crdt::SteadyMs now) {
  for (int ended = 0; ended < 2 && now - current_from_ >= usage_period; ++ended) {
    previous_from_ = std::exchange(current_from_, current_from_ + usage_period);
    for (Tallies* tallies : {&kinds_, &keys_}) {
      for (auto& [id, tally] : *tallies) tally.previous = std::exchange(tally.current, {});
      std::erase_if(*tallies, [](const auto& each) { return each.second.all_calls() == 0; });
      if (tallies->empty()) *tallies = Tallies{};
    }
  }
  if (kinds_.empty()) {
    // The first samples may date from any time since the last update.
    previous_from_ = current_from_ = updated_at_.value_or(now);
    candidates_.clear();
  }
  updated_at_ = now;
  store_.samples().take(now, [this](const Sample& sample) NOT_CHECKED { count(sample); });
}

std::vector<UsageBook::Tallies::const_iterator> UsageBook::most_frequent(const Tallies& tallies,
                                                                         std::size_t count) {
  std::vector<Tallies::const_iterator> all;
  for (auto each = tallies.begin(); each != tallies.end(); ++each) all.push_back(each);
  std::ranges::sort(all, std::greater{}, [](auto each) { return each->second.all_calls(); });
  all.resize(std::min(count, all.size()));
  return all;
}

/// When the table has twice `kept` rows, the rarer half goes.
UsageBook::Tally& UsageBook::tally_of(Tallies& tallies, std::uint64_t id, std::size_t kept) {
  if (tallies.size() >= 2 * kept && !tallies.contains(id)) {
    const auto all = most_frequent(tallies, tallies.size());
    for (const auto rare : std::span{all}.subspan(kept)) tallies.erase(rare);
  }
  return tallies[id];
}

void UsageBook::count(const Sample& sample) {
  const std::string_view name = crdt::name_for_users(sample.key);
  const auto hash = static_cast<std::uint64_t>(sample.hash ? *sample.hash : store_.hash(name));
  const gossip::NamedKind named = gossip::named_kind_of_key(name);
  Tally& key = tally_of(keys_, hash, keys_kept);
  Tally& kind = tally_of(kinds_, sample.hash ? sample.kind : std::to_underlying(named.kind), kinds_kept);
  if (key.name.empty()) key.name = name;
  if (kind.name.empty()) kind.name = named.name;
  key.current[sample.type] += sample.calls;
  kind.current[sample.type] += sample.calls;
  KindReads& reads = label_of(gossip::first_word_of(kind.name), hash);
  if (sample.type == CallSamples::hit) reads.hits += sample.calls;
  if (sample.type == CallSamples::miss) reads.misses += sample.calls;
}

/// A word that only a few keys share may be somebody's name, so it counts as "other".
KindReads& UsageBook::label_of(std::string_view word, std::uint64_t key) {
  if (const auto known = std::ranges::find(labels_, word, &KindReads::label); known != labels_.end())
    return *known;
  if (labels_.size() == labels_max || word.empty() || word.size() > label_bytes_max || word == other_.label)
    return other_;
  auto candidate = candidates_.find(word);
  if (candidate == candidates_.end()) {
    if (candidates_.size() == candidates_max)
      candidates_.erase(
          std::ranges::min_element(candidates_, {}, [](const auto& each) { return each.second.size(); }));
    candidate = candidates_.try_emplace(std::string{word}).first;
  }
  candidate->second.insert(key);
  if (candidate->second.size() < keys_for_label) return other_;
  return labels_.emplace_back(KindReads{std::move(candidates_.extract(candidate).key())});
}

Usage UsageBook::usage(crdt::SteadyMs now) {
  Usage usage;
  constexpr std::array lists{"kept_keys", "database_keys", "session_keys"};
  for (const auto& [prefix, rule] : store_.options().key_rules.items())
    usage.prefixes.push_back({lists.at(static_cast<std::size_t>(rule)), prefix, store_.matches(prefix)});
  const crdt::Lock lock{mutex_};
  update(now);
  const double seconds = std::max(std::chrono::duration<double>{now - previous_from_}.count(), 1.0);
  for (const auto each : most_frequent(kinds_, kinds_shown)) {
    const auto& [id, kind] = *each;
    usage.kinds.push_back({name_or_hash(kind.name, id), kind.reads() / seconds,
                           kind.calls(CallSamples::write) / seconds,
                           kind.calls(CallSamples::hit) / std::max(kind.reads(), 1.0)});
  }
  for (const auto each : most_frequent(keys_, keys_shown)) {
    const auto& [id, key] = *each;
    usage.hot_keys.push_back(
        {name_or_hash(key.name, id), key.reads() / seconds, key.calls(CallSamples::write) / seconds});
  }
  return usage;
}

std::vector<KindReads> UsageBook::reads_by_label(crdt::SteadyMs now) {
  const crdt::Lock lock{mutex_};
  update(now);
  std::vector<KindReads> all = labels_;
  all.push_back(other_);
  return all;
}

}  // namespace geolru
