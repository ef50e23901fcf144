// fuzz/merge_fuzz.cpp – delivers a history of records to two stores in different orders, while time passes. After
// each step, a store must hold and serve exactly what merge_model.hpp says. A failure prints the history.
// The same input then drives the counters and hashes of lineage_history.hpp.
#include <algorithm>
#include <array>
#include <cstdint>
#include <iostream>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "crdt/base/text.hpp"
#include "crdt/store/store.hpp"
#include "fuzz/check.hpp"
#include "fuzz/input.hpp"
#include "fuzz/lineage_history.hpp"
#include "fuzz/merge_model.hpp"

namespace {

using namespace merge_model;

constexpr WallMs start{Ms{1'700'000'000'000}};
constexpr std::size_t steps_max = 100;
constexpr std::uint32_t store_bytes = 64 << 10;

/// Returns a string that has the same XXH3 hash for every `letter`. The string begins with the first word of
/// XXH3's default secret, so the hash multiplies its second word by zero.
std::string colliding(char letter) {
  return "\xb8\xfe\x6c\x39\x23\xa4\x4b\xbe" + std::string{letter} + std::string(23, '.');
}

/// The few choices of a history, which make ties of every kind common.
struct Choices {
  std::array<std::string, 4> keys{"a", "b", colliding('c'), colliding('d')};
  std::array<std::string, 5> values{"x", "y", "", colliding('v'), colliding('w')};
  std::string large_value = std::string(store_bytes, 'v');
  std::array<Tag, 3> tags{Tag{77}, Tag{78}, database_one()};
  std::array<KeyHash, 5> reserved{clear_hash, flush_hash, tag_hash(tags[0]), tag_hash(tags[1]),
                                  tag_hash(tags[2])};
};
const Choices choices;

/// Draws records. Most are an earlier write with one field changed, or in another form.
class Writer {
 public:
  explicit Writer(Input& input) : input_{input} {}

  Record next(WallMs wall) {
    const std::size_t earlier = input_.below(writes_.size() + 1);
    Write write;
    if (earlier < writes_.size()) {
      write = writes_[earlier];
      redraw(write, input_.below(fields + 2), wall);
    } else {
      for (std::size_t field = 0; field < basic_fields; ++field) redraw(write, field, wall);
    }
    writes_.push_back(write);
    return record_of(write, wall);
  }

 private:
  static constexpr std::size_t basic_fields = 3, fields = 9;

  enum class Form : std::uint8_t { whole, stub, large, announced, forged };
  static constexpr std::array forms{Form::whole, Form::stub,      Form::stub,  Form::stub,
                                    Form::large, Form::announced, Form::forged};

  struct Write {
    std::size_t target = 0;  // An index into the keys, followed by the reserved hashes.
    Hlc as_of;
    Origin origin{2};
    std::uint64_t backdated_by = 0;
    Ms ttl = max_ttl;
    bool is_erase = false;
    std::size_t value = 0;
    std::uint8_t tags = 0;    // One bit for each of the tags.
    std::uint8_t extras = 0;  // Bit 0: a stale period; bit 1: a refresh time.
  };

  /// Changes one field. A higher number leaves the write as it is.
  void redraw(Write& write, std::size_t field, WallMs wall) {
    constexpr std::array<std::uint64_t, 4> backdatings{0, 1, 2, Hlc::at(WallMs{Ms{5}}).raw};
    const std::uint8_t byte = input_.next();
    if (field == 0) write.target = byte % (choices.keys.size() + choices.reserved.size());
    if (field == 1) write.as_of = Hlc::at(wall + max_drift - Ms{byte % 16}, byte / 16 % 4);
    if (field == 2) write.tags = byte % 8;
    if (field == 3) write.origin = Origin{1U + byte % 3};
    if (field == 4) write.backdated_by = backdatings[byte % backdatings.size()];
    if (field == 5) write.ttl = max_ttl - Ms{byte % 7};
    if (field == 6) write.is_erase = !write.is_erase;
    if (field == 7) write.value = byte % choices.values.size();
    if (field == 8) write.extras = byte % 4;
  }

  static Content content_of(const Write& write) {
    EntryOptions options{.stale_for = Ms{write.extras & 1}};
    if ((write.extras & 2) != 0) options.refresh_after = Ms{1};
    for (std::size_t i = 0; i < choices.tags.size(); ++i) {
      if ((write.tags >> i & 1) != 0) options.tags.add(choices.tags[i]);
    }
    const Ms fresh_for = write.ttl - options.stale_for;
    return {.key = choices.keys[write.target],
            .value = choices.values[write.value],
            .attributes = std::string{EntryPlan{options, Ms{0}, fresh_for, max_ttl}.attributes()},
            .tags = {options.tags.begin(), options.tags.end()},
            .fresh_for = fresh_for};
  }

  /// Draws the form in which a write arrives, and whether it is in doubt.
  Record record_of(const Write& write, WallMs wall) {
    const bool has_key = write.target < choices.keys.size();
    const Hlc stamp = std::min(Hlc{write.as_of.raw + write.backdated_by}, Hlc::end_of(wall + max_drift));
    Record record{.meta = {.hash = has_key ? hash_key(choices.keys[write.target], 0)
                                           : choices.reserved[write.target - choices.keys.size()],
                           .stamp = {stamp, write.origin},
                           .as_of = write.as_of,
                           .ttl_ms = static_cast<std::uint32_t>(write.ttl.count()),
                           .deleted = write.is_erase || !has_key}};
    const std::uint8_t byte = input_.next();
    const unsigned doubt = byte / 16;
    const Form form = byte % 16 < forms.size() ? forms[byte % 16] : Form::whole;
    if (doubt >= 12) record.unsafe_up_to = Hlc{write.as_of.raw + doubt - 13};
    if (record.meta.deleted || form == Form::stub) return record;
    record.is_too_large = form == Form::large || form == Form::announced;
    if (form == Form::announced) return record;
    record.content = content_of(write);
    if (form == Form::large) record.content->value = choices.large_value;
    if (form == Form::forged) record.content->key = "another key";
    return record;
  }

  Input& input_;
  std::vector<Write> writes_;
};

std::ostream& operator<<(std::ostream& out, Hlc time) {
  return out << (time.ms() - start).count() << ':' << time.counter();
}

std::ostream& operator<<(std::ostream& out, const Record& record) {
  const Meta& meta = record.meta;
  out << (meta.deleted ? "erase" : "set") << " of hash " << std::hex << static_cast<std::uint64_t>(meta.hash)
      << std::dec << " as of " << meta.as_of << ", origin " << static_cast<std::uint64_t>(meta.stamp.origin)
      << ", stamp " << meta.stamp.hlc << ", TTL " << meta.ttl_ms;
  if (!record.unsafe_up_to.is_zero()) out << ", unsafe up to " << record.unsafe_up_to;
  if (record.is_too_large) out << ", too large";
  if (!record.content) return out;
  using geolru::text::quote;
  out << ", " << quote(record.content->key) << " = " << quote(record.content->value) << ", fresh for "
      << record.content->fresh_for.count();
  for (const Tag tag : record.content->tags)
    out << ", tag " << std::hex << static_cast<std::uint64_t>(tag) << std::dec;
  return out;
}

/// A step in which time passes.
struct Pause {
  WallMs until;
  bool sweeps = false;
};

std::ostream& operator<<(std::ostream& out, const Pause& pause) {
  return out << "the time is " << (pause.until - start).count()
             << (pause.sweeps ? ", and the store sweeps" : "");
}

bool is_same(const Block* block, const Content* content) {
  if (block == nullptr || content == nullptr) return block == nullptr && content == nullptr;
  return block->key() == content->key && block->value() == content->value &&
         block->attributes().bytes() == content->attributes;
}

bool allows(std::optional<bool> expected, bool actual) { return expected.value_or(actual) == actual; }

/// A store beside its model.
class Replica {
 public:
  explicit Replica(std::size_t shards)
      : store_{{.capacity_bytes = store_bytes,
                .max_ttl = max_ttl,
                .retained_for = max_ttl,
                .max_drift = max_drift,
                .shards = shards},
               Origin{11}} {
    model_.see(wall_);
  }

  void deliver(const Record& record) {
    history_.emplace_back(record);
    const std::optional<AdmittedHlc> admitted = store_.clock().admit(record.meta.stamp.hlc, wall_);
    CHECK(admitted);
    model_.see(record.meta.stamp.hlc.ms());
    Incoming incoming{.meta = record.meta,
                      .large_bytes = record.is_too_large && !record.content ? store_bytes : 0};
    const Content* served = nullptr;
    if (record.content) {
      incoming.has_value = true;
      incoming.key = record.content->key;
      incoming.value = record.content->value;
      incoming.attributes = record.content->attributes;
      if (!record.unsafe_up_to.is_zero()) served = check_key(record.content->key);
    }
    const std::set<Applied> results = model_.add(record, served);
    const Applied result = store_.apply(incoming, *admitted, {.unsafe_up_to = record.unsafe_up_to}, wall_);
    // Only a reserved hash affects other keys. The next pause checks them all.
    const bool is_reserved = std::ranges::count(choices.reserved, record.meta.hash) != 0;
    if (is_reserved) check_record(record.meta.hash);
    for (const std::string& key : choices.keys) {
      if (is_reserved || store_.hash(key) == record.meta.hash) check_key(key);
    }
    expect(results.contains(result), "apply reports what it did");
  }

  void pass(Pause pause) {
    history_.emplace_back(pause);
    wall_ = pause.until;
    model_.see(wall_);
    if (pause.sweeps) store_.sweep(1'000, wall_);
    for (const KeyHash hash : choices.reserved) check_record(hash);
    for (const std::string& key : choices.keys) check_key(key);
    CHECK(store_.check().empty());
  }

  /// Returns whether an audit would find the stores equal, or they may have forgotten different writes.
  bool agrees_with(Replica& other) {
    const auto is_past_retention = [&](const auto& step) {
      const Record* const record = std::get_if<Record>(&step);
      return record != nullptr && model_.is_past_retention(record->meta);
    };
    Stamps all;
    for (const std::uint64_t origin : {1, 2, 3}) all.emplace_back(Origin{origin}, Hlc{~std::uint64_t{0}});
    return std::ranges::any_of(history_, is_past_retention) ||
           store_.fingerprint({}, all, 0) == other.store_.fingerprint({}, all, 0);
  }

 private:
  void expect(bool holds, const char* claim) const {
    if (holds) return;
    for (const auto& step : history_) std::visit([](const auto& each) { std::cerr << each << '\n'; }, step);
    fail_claim(claim);
  }

  /// Checks the record that the store holds for a key hash, and returns its value or null.
  const Content* check_record(KeyHash hash) {
    const std::optional<Outgoing> held = store_.peek(hash);
    const Meta* const winner = model_.winner(hash);
    if (winner == nullptr) {
      expect(!held, "a key without a write has no record");
    } else if (!model_.is_past_retention(*winner)) {
      expect(held && rank(held->meta) == rank(*winner), "the greatest write is held");
      expect(allows(model_.is_awaited(hash), store_.awaits(hash, held->meta.version(), wall_)),
             "a value is awaited if its stub has overtaken it");
    }
    expect(allows(model_.is_wanted(hash), store_.wanted(hash, wall_).has_value()),
           "a value is wanted if it is missing and could be served");
    const Block* const kept = held && store_.serves(*held, wall_) ? held->block.get() : nullptr;
    const std::vector<const Content*> values = model_.values(hash);
    const auto found =
        std::ranges::find_if(values, [&](const Content* value) { return is_same(kept, value); });
    expect(found != values.end(), "the right value and attributes are kept");
    return *found;
  }

  /// Checks a key's record and the reads with and without a lock. Returns the value that is served, or null.
  const Content* check_key(const std::string& key) {
    const KeyHash hash = hash_key(key, 0);
    const Content* served = check_record(hash);
    if (served != nullptr && (served->key != key || !model_.is_fresh(*model_.winner(hash), *served)))
      served = nullptr;
    expect(is_same(store_.get_unused(key, wall_).get(), served),
           "a read under the lock returns the kept value");
    // A read without the lock sees only the time of a clear, so it also misses a value that wins by its origin.
    const bool misses = served == nullptr || model_.ties_with_clear(*model_.winner(hash));
    expect(is_same(store_.get(key, wall_).get(), misses ? nullptr : served), "a read returns the kept value");
    return served;
  }

  Store store_;
  Model model_;
  WallMs wall_ = start;
  std::vector<std::variant<Record, Pause>> history_;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  CHECK(hash_content(colliding('v')) == hash_content(colliding('w')));
  Input input{{data, size}};
  Writer writer{input};
  Replica one{1}, other{2};
  WallMs wall = start;
  // The second store gets the records between two pauses in reverse order, and then every other one again.
  std::vector<Record> batch;
  const auto end_batch = [&](Pause pause) {
    for (std::size_t i = batch.size(); i-- > 0;) other.deliver(batch[i]);
    for (std::size_t i = 0; i < batch.size(); i += 2) other.deliver(batch[i]);
    batch.clear();
    one.pass(pause);
    other.pass({pause.until, !pause.sweeps});
    CHECK(one.agrees_with(other));
  };
  for (std::size_t step = 0; step < steps_max && !input.empty(); ++step) {
    if (const std::uint8_t byte = input.next(); byte < 224) {
      batch.push_back(writer.next(wall));
      one.deliver(batch.back());
    } else {
      wall += Ms{byte % 8};
      end_batch({wall, (byte & 8) != 0});
    }
  }
  end_batch({wall, true});
  Input again{{data, size}};
  lineage_history::History{again}.run();
  return 0;
}
