#include "demo/sim/scenarios/sums.hpp"

#include <bit>
#include <deque>
#include <format>
#include <optional>
#include <string>

#include "crdt/lineage/encoding.hpp"
#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "demo/sim/users/callers.hpp"

namespace geolru::sim {
namespace {

constexpr unsigned additions_per_key = 30;
constexpr Ms sum_ttl{1'800'000};
/// With a shorter reach, a region may start an evicted counter again although another region has it.
constexpr gossip::CallTerms sum_terms{.timeout = Ms{1'000}, .reach = gossip::Reach::everywhere};

enum class Strain : std::uint8_t { links, stops, evictions };

Faults draw_sum_faults(std::uint64_t seed, Strain strain, Random& random) {
  Faults faults = Faults::none(seed);
  faults.regions = strain == Strain::evictions ? random.pick({2U, 3U}) : random.pick({1U, 2U, 2U, 3U});
  faults.nodes = faults.regions * random.pick({faults.regions == 1 ? 3U : 1U, 2U, 2U});
  faults.copies = random.pick({1U, 2U, 2U});
  faults.capacities = {{.entries = 4'000, .stubs = 4'000}};
  faults.reserve_bytes = std::size_t{1} << 20;
  faults.max_ttl = 2 * sum_ttl;
  faults.snapshots = random.pick({0U, faults.nodes});
  faults.delay_far = Us{random.pick({5'000, 40'000, 150'000})};
  faults.skew_max = Ms{random.pick({0, 2, 100})};
  faults.cut_max = Ms{6'000};
  for (unsigned* const rate : {&faults.link_cuts, &faults.one_way_cuts, &faults.region_cuts, &faults.resets,
                               &faults.pauses, &faults.hiccups, &faults.detours})
    *rate = random.pick({0U, 10U, 30U});
  for (unsigned* const rate : {&faults.crashes, &faults.leaves, &faults.drains})
    *rate = strain == Strain::stops ? random.pick({10U, 30U}) : 0;
  return faults;
}

std::string encoded_field(std::string_view name, std::string_view content) {
  std::string field;
  sized::append_field(field, name, content);
  return field;
}

class Sums {
 public:
  Sums(std::uint64_t seed, std::ostream* out)
      : random_{seed ^ 0x50b5},
        strain_{random_.pick({Strain::links, Strain::links, Strain::stops, Strain::evictions})},
        faults_{draw_sum_faults(seed, strain_, random_)},
        world_{world_options(faults_)},
        transcript_{world_, out} {
    for (unsigned i = 0; i < faults_.nodes; ++i) {
      NodeSpec spec = node_spec(faults_, i);
      spec.serves_followers = true;
      if (strain_ == Strain::evictions && i % faults_.regions == 0) spec.store.capacity_entries = 20;
      world_.add(std::move(spec));
    }
    for (unsigned i = 0; i < faults_.regions; ++i)
      world_.add(follower_of(node_spec(faults_, i), faults_.nodes + i));
    for (NodeId node = 0; node < world_.size_with_followers(); ++node) world_.start(node);
    await_whole_regions(world_);
  }

  CheckOutcome run() {
    strain_ == Strain::evictions ? evict_in_partition() : use_under_faults();
    await_whole_regions(world_);
    world_.pass(15s);
    for (NodeId node = 0; node < world_.size_with_followers(); ++node) check_end(node);
    return {transcript_.hash(), checked_};
  }

 private:
  enum class Kind : std::uint8_t { counter, erased_counter, count, hash };
  struct Sum {
    Kind kind;
    std::string key;
    unsigned additions = 0;
    std::int64_t acknowledged = 0, possible = 0, erased = 0;  // Sums of additions.
  };

  void use_under_faults() {
    nemesis_.emplace(world_, faults_, faults_.seed);
    nemesis_->run();
    for (unsigned round = 0; round < 6; ++round) {
      const std::size_t first = add_keys();
      use_keys(first, 100, Us{random_.pick({2'000, 20'000, 60'000})});
    }
    nemesis_->heal();
  }

  /// The first region evicts the keys before and during its partition. It waits until their stubs count as acknowledged.
  void evict_in_partition() {
    for (unsigned i = 0; i < 3; ++i) add_keys();
    use_keys(0, 60, 20ms);
    flood();
    world_.pass(15s);
    world_.happened("cut off r0");
    world_.cut_off(0);
    for (unsigned i = 0; i < 4; ++i) {
      use_keys(0, 50, 100ms);
      flood();
    }
    world_.happened("heal r0");
    world_.reconnect(0);
  }

  void flood() {
    for (unsigned i = 0; i < 100; ++i) {
      const NodeId node = random_.below(faults_.nodes / faults_.regions) * faults_.regions;
      world_.set(node, "page" + std::to_string(world_.next_write_id()), sum_ttl);
      world_.pass(1ms);
    }
  }

  /// Returns the position of the first new key.
  std::size_t add_keys() {
    const std::size_t first = sums_.size();
    for (const Kind kind : {Kind::counter, Kind::erased_counter, Kind::count, Kind::hash}) {
      const std::string name = "sum" + std::to_string(sums_.size());
      sums_.push_back({kind, kind == Kind::count ? std::string{crdt::cell_prefix} + '\0' + name : name});
    }
    return first;
  }

  void use_keys(std::size_t first, unsigned calls, Us pause_max) {
    for (unsigned i = 0; i < calls; ++i) {
      world_.pass(Us{random_.between(1, pause_max.count())});
      const NodeId node = random_.below(world_.size_with_followers());
      Sum& sum = sums_[first + random_.below(sums_.size() - first)];
      if (!callers_.may_call(node) || sum.additions == additions_per_key) continue;
      if (sum.kind == Kind::erased_counter && !world_.follows(node) && random_.chance(100)) {
        sum.erased |= number_in(world_.store(node).get_unused(sum.key, world_.wall(node)));
        world_.erase(node, sum.key);
      } else if (random_.chance(100)) {
        callers_.call(node, {.key = sum.key, .action = Action::expire, .ttl = sum_ttl}, sum_terms,
                      [](const auto&) {});
      } else {
        add(node, sum, std::int64_t{1} << 2 * sum.additions++,
            world_.store(node).get_unused(sum.key, world_.wall(node)), world_.process(node).next_id());
      }
    }
  }

  /// A hash has the total in its first field, and one more field for each addition. A retry keeps its `id`.
  void add(NodeId node, Sum& sum, std::int64_t amount, const crdt::BlockRef& seen, gossip::CallId id) {
    crdt::Operation operation{
        .key = sum.key, .action = Action::increment, .amount = amount, .ttl = sum_ttl, .keeps_expiry = true};
    std::string value, edits;
    if (sum.kind == Kind::hash) {
      value = encoded_field("total", std::to_string(total_in(node, seen) + amount));
      crdt::HashReader fields{seen ? seen->value() : ""};
      static_cast<void>(fields.next());
      value += std::string{fields.rest()} + encoded_field(std::to_string(amount), "");
      edits = encoded_field("total", crdt::mark_of_addition);
      operation.condition = Condition::unchanged;
      operation.action = Action::amend;
      operation.seen = crdt::identify_entry(seen.get());
      operation.value = value;
      operation.edited_fields = edits;
      operation.entry.is_hash = true;
    }
    sum.possible |= amount;
    const auto take = [=, this, &sum](const gossip::Decision& decision) {
      if (decision.outcome == crdt::Outcome::written) sum.acknowledged |= amount;
      if (decision.outcome != crdt::Outcome::written && decision.outcome != crdt::Outcome::unknown)
        sum.possible &= ~amount;
      check_once(node, sum, total_in(node, decision.entry));
      if (decision.outcome == crdt::Outcome::conflict && callers_.may_call(node))
        add(node, sum, amount, decision.entry, id);
    };
    world_.process(node).start<DecisionRequest>(take, gossip::CallRequest{id, operation, sum_terms});
  }

  std::int64_t total_in(NodeId node, const crdt::BlockRef& entry) const {
    if (!entry || !entry->is_hash()) return number_in(entry);
    crdt::HashReader fields{entry->value()};
    const std::int64_t total = crdt::parse_decimal(fields.next().value().content).value();
    std::int64_t by_names = 0;
    while (const auto field = fields.next()) by_names += crdt::parse_decimal(field->name).value();
    if (strain_ != Strain::stops && by_names != total)
      callers_.fail("Sum", node,
                    std::format("{} has the total {:x}, and the fields {:x}", entry->key(), total, by_names));
    return total;
  }

  void check_once(NodeId node, const Sum& sum, std::int64_t total) const {
    if ((total & ~sum.possible) != 0)
      callers_.fail("Once", node,
                    std::format("{:?} is {:x} after the additions {:x}", sum.key, total, sum.possible));
  }

  void check_end(NodeId node) {
    for (const Sum& sum : sums_) {
      callers_.call(node, {.key = sum.key}, sum_terms, [this, node, &sum](const gossip::Decision& decision) {
        if (!is_answer(decision)) callers_.fail("Answers", node, std::format("{:?} got no answer", sum.key));
        check_total(node, sum, total_in(node, decision.entry));
      });
    }
    world_.pass(1s);
  }

  void check_total(NodeId node, const Sum& sum, std::int64_t total) {
    check_once(node, sum, total);
    if (strain_ == Strain::stops) return;
    if ((total & sum.erased) != 0)
      callers_.fail("Erase", node,
                    std::format("{} is {:x} after the erase of {:x}", sum.key, total, sum.erased));
    if (sum.kind == Kind::erased_counter) return;
    if ((sum.acknowledged & ~total) != 0)
      callers_.fail("Sum", node,
                    std::format("{:?} is {:x} after the additions {:x}", sum.key, total, sum.acknowledged));
    if (node == 0)
      checked_ += static_cast<std::uint64_t>(std::popcount(static_cast<std::uint64_t>(sum.acknowledged)));
  }

  Random random_;
  const Strain strain_;
  const Faults faults_;
  World world_;
  std::optional<Nemesis> nemesis_;  // Its timers outlast the faults.
  Transcript transcript_;
  Callers callers_{world_, "of sums"};
  std::deque<Sum> sums_;
  std::uint64_t checked_ = 0;
};

}  // namespace

CheckOutcome check_sums(std::uint64_t seed, std::ostream* out) { return Sums{seed, out}.run(); }

}  // namespace geolru::sim
