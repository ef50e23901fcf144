#include "gossip/cluster/ingress_selector.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "gossip/core/random.hpp"

namespace geolru::gossip {
namespace {

std::uint64_t weight(Origin self, Origin member) {
  const std::uint64_t of_member = Random{static_cast<std::uint64_t>(member)}.next();
  return Random{std::to_underlying(self) ^ of_member}.next();
}

}  // namespace

bool IngressSelector::rank(const Membership& membership, Origin self, const std::string& direct) {
  if (membership.hash() == ranked_hash_) return false;
  ranked_hash_ = membership.hash();
  std::map<Address, const Member*> newest;  // Only the newest incarnation at an address can still be running.
  for (const auto& [origin, member] : membership.all()) {
    if (member.left || member.address.empty() || member.region == direct) continue;
    const Member*& last = newest[member.address];
    if (last == nullptr || last->stamp < member.stamp) last = &member;
  }
  ranking_.clear();
  std::map<Origin, Trial> trials;
  for (const auto& [address, member] : newest) {
    ranking_[member->region].push_back(member->origin);
    if (const auto it = trials_.find(member->origin); it != trials_.end()) trials.insert(*it);
  }
  trials_ = std::move(trials);
  std::erase_if(demoted_at_, [&](const auto& row) { return membership.find(row.first) == nullptr; });
  const auto by_weight = [&](Origin member) {
    const auto demoted = demoted_at_.find(member);
    return std::tuple{demoted == demoted_at_.end() ? Ms::max() : SteadyMs{} - demoted->second,
                      weight(self, member), member};
  };
  for (auto& [region, ranked] : ranking_) std::ranges::sort(ranked, std::greater{}, by_weight);
  return true;
}

void IngressSelector::failed(Origin member, SteadyMs now) {
  if (const auto it = trials_.find(member); it != trials_.end()) it->second.skipped_until = now + failed_rest;
}

void IngressSelector::choose(SteadyMs now, const std::set<std::string>& blocked, const StandingOf& standing) {
  std::set<Origin> chosen;
  for (auto& [region, ranked] : ranking_) {
    if (blocked.contains(region)) continue;
    const Origin senior = senior_reader(now, ranked, standing);
    if (senior != Origin::none && standing(senior) == Standing::losing && may_demote(now, senior))
      demote(now, senior, ranked, standing);
    choose(now, ranked, senior, standing, chosen);
  }
  for (auto& [member, trial] : trials_) trial.chosen = chosen.contains(member);
  std::erase_if(trials_, [&](auto& row) { return !row.second.chosen && row.second.skipped_until <= now; });
}

/// Returns the chosen member that reads and began to do so first, since it has the most of a backlog. If none
/// reads, returns a member that waits, if any.
Origin IngressSelector::senior_reader(SteadyMs now, const std::vector<Origin>& ranked,
                                      const StandingOf& standing) {
  Origin senior = Origin::none, waiting = Origin::none;
  for (const Origin member : ranked) {
    const auto it = trials_.find(member);
    if (it == trials_.end()) continue;
    std::optional<SteadyMs>& since = it->second.reads_since;
    const Standing health = it->second.chosen ? standing(member) : Standing::absent;
    if (health < Standing::linked) since.reset();
    if (health == Standing::waiting && waiting == Origin::none) waiting = member;
    if (health <= Standing::waiting) continue;
    since = since.value_or(now);
    if (senior == Origin::none || since < trials_[senior].reads_since) senior = member;
  }
  return senior != Origin::none ? senior : waiting;
}

/// Demotions are rare, since each repeats a part of the backlog. One whose successor never began to read is retried.
bool IngressSelector::may_demote(SteadyMs now, Origin relay) const {
  const auto demoted = demoted_at_.find(relay);
  const bool has_failed = demoted != demoted_at_.end() && trials_.at(relay).reads_since == SteadyMs::max();
  return now >= (has_failed ? demoted->second + dial_timeout : next_demotion_at_);
}

/// Chooses a successor for the relay, which takes over as soon as it reads.
void IngressSelector::demote(SteadyMs now, Origin relay, std::vector<Origin>& ranked,
                             const StandingOf& standing) {
  const auto successor = std::ranges::find_if(
      ranked, [&](Origin member) { return member != relay && standing(member) != Standing::gone; });
  if (successor == ranked.end()) return;
  trials_[*successor] = {.chosen = true, .since = now};
  trials_[relay].reads_since = SteadyMs::max();
  std::erase(ranked, relay);
  ranked.push_back(relay);
  demoted_at_[relay] = now;
  next_demotion_at_ = now + demotions_apart;
  ++failovers_;
}

void IngressSelector::choose(SteadyMs now, const std::vector<Origin>& ranked, Origin senior,
                             const StandingOf& standing, std::set<Origin>& chosen) {
  // Members that seem dead are normally skipped. If all seem dead, as in a partition, they are tried anyway.
  const bool are_all_gone =
      std::ranges::all_of(ranked, [&](Origin member) { return standing(member) == Standing::gone; });
  std::size_t count = 0;
  bool awaits_link = false, awaits_ack = false;  // True while a chosen member may still connect or reply.
  bool is_stuck = false;
  const bool has_backlog = senior != Origin::none && standing(senior) != Standing::sound;
  for (const Origin member : ranked) {
    const auto it = trials_.find(member);
    const bool was_chosen = it != trials_.end() && it->second.chosen;
    const bool has_failed = it != trials_.end() && it->second.skipped_until > now;
    const Standing health = standing(member);
    const bool has_link = health >= Standing::linked;
    if (!has_link && (has_failed || (health == Standing::gone && !are_all_gone))) continue;
    if (!was_chosen && (awaits_ack || (awaits_link && !has_link))) continue;
    const bool is_behind = health > Standing::linked && health < Standing::sound;
    if (has_backlog && member != senior &&
        (!was_chosen || is_behind || (chosen.contains(senior) && !it->second.reads_since)))
      continue;
    Trial& trial = trials_[member];
    chosen.insert(member);
    if (!was_chosen) {
      trial.since = now;
      if (member != ranked.front()) ++(is_stuck ? hedges_ : failovers_);
    }
    if (++count == tries_max || health == Standing::sound) break;
    is_stuck = is_stuck || health == Standing::linked;
    if (has_link) {
      awaits_ack = awaits_ack || is_behind || now - trial.since < sound_timeout;
    } else {
      awaits_link = awaits_link || now - trial.since < dial_timeout;
    }
  }
  if (count != 0) return;
  trials_.try_emplace(ranked.front());  // Every member was skipped, so the best-ranked one is retried.
  chosen.insert(ranked.front());
}

bool IngressSelector::is_chosen(Origin member) const {
  const auto it = trials_.find(member);
  return it != trials_.end() && it->second.chosen;
}

std::vector<Origin> IngressSelector::chosen() const {
  std::vector<Origin> chosen;
  for (const auto& [member, trial] : trials_) {
    if (trial.chosen) chosen.push_back(member);
  }
  return chosen;
}

}  // namespace geolru::gossip
