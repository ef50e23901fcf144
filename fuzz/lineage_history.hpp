// fuzz/lineage_history.hpp – three stores change a counter and a hash, and receive each other's records late, twice or
// never. A model that remembers every call says what each store must show. A failure prints the history.
//
// Each addition is another power of four, so a sum shows which additions it contains, and whether one counts twice.
#pragma once

#include <algorithm>
#include <array>
#include <bitset>
#include <format>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "crdt/lineage/join.hpp"
#include "crdt/store/store.hpp"
#include "fuzz/check.hpp"
#include "fuzz/input.hpp"

namespace lineage_history {

using namespace geolru::crdt;

inline constexpr std::size_t nodes = 3, steps_max = 120, additions_max = 30;
inline constexpr std::array<std::string_view, 2> keys{"counter", "hash"};
inline constexpr std::string_view counted_field = "n";

using Calls = std::bitset<steps_max>;  // By the step that made them.
using Fields = std::vector<std::pair<std::string, std::string>>;

inline std::string encode_fields(const Fields& fields) {
  std::string value;
  for (const auto& [name, content] : fields) geolru::sized::append_field(value, name, content);
  return value;
}

inline Fields fields_of(const BlockRef& entry) {
  if (!entry) return {};
  if (!entry->is_hash()) return {{std::string{counted_field}, std::string{entry->value()}}};
  Fields fields;
  for (HashReader in{entry->value()}; const auto field = in.next();)
    fields.emplace_back(field->name, field->content);
  return fields;
}

/// Describes a lineage without the order of its runs and fields.
inline std::string describe(Lineage lineage) {
  std::ranges::sort(lineage.runs);
  std::ranges::sort(lineage.fields, {}, &Lineage::Field::name);
  for (Lineage::Field& field : lineage.fields)
    std::ranges::sort(field.parts, {},
                      [](const Part& part) { return std::tuple{part.is_cell, ~part.at.raw, part.run}; });
  const std::optional<EncodedLineage> encoded = encode_lineage(lineage);
  CHECK(encoded);
  return encoded->value + encoded->lineage;
}

class History {
 public:
  explicit History(Input& input) : input_{input} {
    for (Node& node : nodes_)
      node.store = std::make_unique<Store>(
          StoreOptions{.capacity_bytes = 64 << 10, .reserve_bytes = 64 << 10}, Origin{++last_origin_});
  }

  void run() {
    // Half of the histories have no erase, no set and no forgotten run, so that the model is exact to their end.
    const std::size_t kinds = input_.flag() ? 16 : 13;
    for (; step_ < steps_max && !input_.empty(); ++step_) {
      const std::uint8_t byte = input_.next();
      const std::size_t node = byte % nodes, key = byte / 4 % 2;
      wall_ += Ms{byte / 8 % 4};
      take_step(input_.below(kinds), node, key);
      check(node, key);
    }
    for (std::size_t key = 0; key < keys.size(); ++key) heal(key);
  }

 private:
  struct Call {
    enum class Kind : std::uint8_t { none, add, write, remove, touch, end } kind = Kind::none;
    std::string field;
    std::int64_t amount = 0;
    WallMs at{}, expires{};
    Calls seen;  // The calls on the key that its node knew.
  };
  struct Node {
    std::unique_ptr<Store> store;
    std::array<Calls, keys.size()> knows;
  };
  struct Sent {
    Outgoing record;
    Calls contains;
  };

  void take_step(std::size_t kind, std::size_t node, std::size_t key) {
    if (kind < 3) return add(node, key);
    if (kind < 6) return key == 0 ? touch(node) : edit(node, kind == 5);
    if (kind < 9) return send(input_.below(nodes), key), deliver(node, key, sent_[key].size() - 1);
    if (kind < 11) return deliver(node, key, input_.below(sent_[key].size() + 1));
    if (kind == 11) return check_laws(key);
    if (kind == 12) return read_damaged(node, key);
    is_exact_ = false;
    kind == 13 ? end(node, key) : kind == 14 ? churn(node, key) : pause();
  }

  /// Lets some days pass, but at most 42 in all. Stores refuse records older than 49 days, and no engine renews them here.
  void pause() {
    if (++pauses_ <= 9) wall_ += run_idle_max / 3;
  }

  /// Returns the node's hybrid time. It can lead `wall_`, because a counter's first TTL advances it by a millisecond.
  WallMs time_at(std::size_t node) { return nodes_[node].store->clock().now(wall_); }

  BlockRef entry(std::size_t node, std::size_t key) {
    return nodes_[node].store->get_unused(keys[key], wall_);
  }

  void execute(std::size_t node, std::size_t key, Operation operation, Call call) {
    operation.key = keys[key];
    if (operation.action != Operation::Action::expire) operation.ttl = no_expiry;
    operation.keeps_expiry = operation.action != Operation::Action::set;
    operation.entry.is_hash = key == 1 && call.kind != Call::Kind::end;
    const Decision decision = nodes_[node].store->execute(operation, {.lacks_nothing = true}, wall_);
    if (decision.outcome != Outcome::written || call.kind == Call::Kind::none) return;
    log_ += std::format("{}: node {} makes a call of kind {} on {} {} {}\n", step_, node,
                        static_cast<int>(call.kind), keys[key], call.field, call.amount);
    call.at = time_at(node);
    call.seen = nodes_[node].knows[key];
    calls_[step_] = std::move(call);
    nodes_[node].knows[key].set(step_);
  }

  void add_amount(std::size_t node, std::size_t key, const Call& call) {
    if (key == 0)
      return execute(node, key, {.action = Operation::Action::increment, .amount = call.amount}, call);
    Fields fields = fields_of(entry(node, key));
    auto field = std::ranges::find(fields, counted_field, &Fields::value_type::first);
    if (field == fields.end()) field = fields.emplace(field, counted_field, "0");
    field->second = std::to_string(std::stoll(field->second) + call.amount);
    const std::string value = encode_fields(fields), edits = encode_fields({{field->first, "+"}});
    execute(node, key, {.action = Operation::Action::amend, .value = value, .edited_fields = edits}, call);
  }

  void add(std::size_t node, std::size_t key) {
    if (additions_[key] == additions_max) return;
    add_amount(node, key,
               {Call::Kind::add, std::string{counted_field}, std::int64_t{1} << 2 * additions_[key]++});
  }

  void touch(std::size_t node) {
    const Ms ttl = std::chrono::hours{1 + input_.below(4)};
    execute(node, 0, {.action = Operation::Action::expire, .ttl = ttl},
            {.kind = Call::Kind::touch, .expires = time_at(node) + ttl});
  }

  /// Writes one of few contents, so that a write often changes no byte.
  void edit(std::size_t node, bool removes) {
    const std::uint8_t byte = input_.next();
    const Call call{removes ? Call::Kind::remove : Call::Kind::write, byte % 2 == 0 ? "a" : "b",
                    byte / 2 % 3};
    Fields fields = fields_of(entry(node, 1));
    auto field = std::ranges::find(fields, call.field, &Fields::value_type::first);
    if (field == fields.end() && removes) return;
    if (field == fields.end()) field = fields.emplace(field, call.field, "");
    field->second = content_of(call);
    if (removes) fields.erase(field);
    const std::string value = encode_fields(fields), edits = encode_fields({{call.field, ""}});
    execute(node, 1,
            {.action = fields.empty() ? Operation::Action::erase : Operation::Action::amend,
             .value = value,
             .edited_fields = removes ? std::string_view{} : edits},
            call);
  }
  static std::string content_of(const Call& write) { return std::string(100 * write.amount, 'x'); }

  void end(std::size_t node, std::size_t key) {
    const bool sets = key == 0 && input_.flag();
    execute(node, key, {.action = sets ? Operation::Action::set : Operation::Action::erase, .value = "0"},
            {.kind = Call::Kind::end});
  }

  /// Lets many incarnations add nothing, which pushes the earlier runs out.
  void churn(std::size_t node, std::size_t key) {
    for (std::size_t left = input_.below(runs_max + 4); left != 0; --left) {
      nodes_[node].store->new_incarnation(Origin{++last_origin_});
      add_amount(node, key, {});
    }
  }

  void send(std::size_t node, std::size_t key) {
    Store& store = *nodes_[node].store;
    sent_[key].push_back({store.show(store.hash(keys[key])).value_or(Outgoing{}), nodes_[node].knows[key]});
    log_ += std::format("{}: node {} sends record {} of {}\n", step_, node, sent_[key].size() - 1, keys[key]);
  }

  /// Returns whether the store has changed.
  bool receive(std::size_t node, std::size_t key, std::size_t number) {
    if (number >= sent_[key].size() || sent_[key][number].record.meta.as_of.is_zero()) return false;
    log_ += std::format("{}: node {} gets record {} of {}\n", step_, node, number, keys[key]);
    const auto& [record, contains] = sent_[key][number];
    const Incoming incoming = as_incoming(record.meta, record.block.get());
    CHECK(incoming.lineage.empty() || is_valid_lineage(incoming.lineage, incoming.value, key == 1));
    Store& store = *nodes_[node].store;
    nodes_[node].knows[key] |= contains;
    const AdmittedHlc admitted = store.clock().admit(record.meta.stamp.hlc, wall_).value();
    const Applied applied = store.apply(incoming, admitted, {.may_repeat = true}, wall_);
    return applied != Applied::unchanged && applied != Applied::forgettable;
  }
  void deliver(std::size_t node, std::size_t key, std::size_t number) { receive(node, key, number); }

  // -- The model ---------------------------------------------------------------------------------------

  void expect(bool holds, const char* claim) const {
    if (holds) return;
    std::cerr << log_;
    fail_claim(claim);
  }

  [[nodiscard]] std::int64_t sum_of(const Calls& calls) const {
    std::int64_t sum = 0;
    for (std::size_t i = 0; i < steps_max; ++i)
      sum += calls[i] && calls_[i].kind == Call::Kind::add ? calls_[i].amount : 0;
    return sum;
  }

  /// Returns the latest of the `known` calls of a kind that no other call on their field has seen.
  [[nodiscard]] std::vector<const Call*> latest(Calls known, Call::Kind kind, std::string_view field) const {
    Calls unseen = known;
    for (std::size_t i = 0; i < steps_max; ++i) {
      if (known[i] && calls_[i].field == field) unseen &= ~calls_[i].seen;
    }
    std::vector<const Call*> found;
    for (std::size_t i = 0; i < steps_max; ++i) {
      const Call& call = calls_[i];
      if (!unseen[i] || call.kind != kind || call.field != field) continue;
      if (!found.empty() && found[0]->at < call.at) found.clear();
      if (found.empty() || found[0]->at == call.at) found.push_back(&call);
    }
    return found;
  }

  std::int64_t shown_sum(std::size_t node, std::size_t key) {
    const Fields fields = fields_of(entry(node, key));
    const auto field = std::ranges::find(fields, counted_field, &Fields::value_type::first);
    return field == fields.end() ? 0 : std::stoll(field->second);
  }

  void check(std::size_t node, std::size_t key) {
    const Calls known = nodes_[node].knows[key];
    const std::int64_t sum = shown_sum(node, key);
    expect((sum & ~sum_of(known)) == 0, "no addition counts twice");
    if (!is_exact_) return;
    expect(sum == sum_of(known), "a sum has every addition that its node has received");
    const BlockRef held = entry(node, key);
    const std::vector<const Call*> touches = latest(known, Call::Kind::touch, "");
    expect(touches.empty() || std::ranges::contains(touches, held->expires(), &Call::expires),
           "the TTL that was given last holds");
    const std::map<std::string, std::string> fields(std::from_range, fields_of(held));
    for (const char* const name : {"a", "b"}) {
      const std::vector<const Call*> writes = latest(known, Call::Kind::write, name);
      expect(fields.contains(name) == !writes.empty(),
             "a field exists unless a removal has seen all its writes");
      expect(writes.empty() ||
                 std::ranges::contains(writes, fields.at(name), [](auto call) { return content_of(*call); }),
             "a field shows its latest write");
    }
  }

  /// Exchanges records until nothing changes.
  void heal(std::size_t key) {
    bool has_changed = true;
    for (std::size_t round = 0; has_changed; ++round) {
      expect(round < 8, "the joins end");
      has_changed = false;
      for (std::size_t from = 0; from < nodes; ++from) send(from, key);
      for (std::size_t i = 0; i < nodes * nodes; ++i)
        has_changed = receive(i / nodes, key, sent_[key].size() - 1 - i % nodes) || has_changed;
    }
    for (std::size_t node = 0; node < nodes; ++node) {
      check(node, key);
      expect(fields_of(entry(node, key)) == fields_of(entry(0, key)), "all stores agree");
    }
    for (std::size_t i = 0; i < steps_max; ++i) {
      if (calls_[i].kind == Call::Kind::end && nodes_[0].knows[key][i])
        expect((shown_sum(0, key) & sum_of(calls_[i].seen)) == 0, "an erase or a set ends what it has seen");
    }
  }

  void check_laws(std::size_t key) {
    std::vector<Lineage> sides;
    for (int i = 0; i < 3 && !sent_[key].empty(); ++i) {
      const BlockRef& block = sent_[key][input_.below(sent_[key].size())].record.block;
      if (!block || !block->has_lineage()) return;
      sides.push_back(decode_lineage(block->lineage(), block->value(), key == 1).value());
    }
    if (sides.empty() || !are_joinable(sides[0], sides[1], key == 1)) return;
    const Lineage &a = sides[0], &b = sides[1], &c = sides[2];
    expect(describe(join(a, a)) == describe(a), "the join is idempotent");
    expect(describe(join(a, b)) == describe(join(b, a)), "the join commutes");
    expect(!is_exact_ || describe(join(join(a, b), c)) == describe(join(a, join(b, c))),
           "the join associates");
  }

  /// Passes a lineage with one wrong byte to everything that reads a peer's lineage.
  void read_damaged(std::size_t node, std::size_t key) {
    Store& store = *nodes_[node].store;
    const Outgoing held = store.show(store.hash(keys[key])).value_or(Outgoing{});
    const Incoming whole = as_incoming(held.meta, held.block.get());
    if (whole.lineage.empty()) return;
    std::vector<char> bytes(std::from_range, whole.lineage);  // A sanitizer sees a read beyond these.
    const std::size_t position = input_.below(bytes.size());
    bytes[position] = static_cast<char>(input_.next());
    Incoming damaged = whole;
    damaged.lineage = {bytes.data(), bytes.size()};
    if (!is_valid_lineage(damaged.lineage, damaged.value, key == 1)) return;
    const auto check_result = [&](std::string_view lineage, std::string_view value) {
      expect(lineage.empty() || is_valid_lineage(lineage, value, key == 1),
             "a node writes only valid lineages");
    };
    for (const auto& [winner, loser] : {std::pair{whole, damaged}, std::pair{damaged, whole}}) {
      if (const auto successor = successor_of(winner, loser, {}, {store.cap()}, wall_))
        check_result(successor->content.lineage, successor->content.value);
    }
    const LineageChange change{
        {store.clock().tick(wall_), store.self()}, whole.value, key == 1, geolru::Spelling::decimal, 1};
    check_result(changed_lineage(damaged.lineage, whole.value, change), whole.value);
    check_result(touched_lineage(damaged.lineage, whole.value, change.stamp.hlc), whole.value);
  }

  Input& input_;
  WallMs wall_{Ms{1'700'000'000'000}};
  std::uint64_t last_origin_ = 0;
  std::array<Node, nodes> nodes_;
  std::array<std::vector<Sent>, keys.size()> sent_;
  std::array<std::size_t, keys.size()> additions_{};
  std::array<Call, steps_max> calls_;
  std::size_t step_ = 0, pauses_ = 0;
  bool is_exact_ = true;
  std::string log_;
};

}  // namespace lineage_history
