// fuzz/attributes_fuzz.cpp – entries with arbitrary attribute bytes and tag erases arrive at a small store,
// beside a map that forgets nothing. Bytes that pass validation are safe to read and are kept unchanged. The
// store never serves an entry that is erased by tag, stale or absent, however full its table of tags is.
// An unexpired entry that is later than all tag erases is held.
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "crdt/store/store.hpp"
#include "fuzz/check.hpp"
#include "fuzz/input.hpp"

namespace {

using namespace geolru::crdt;

constexpr Ms entry_ttl{20'000};
constexpr Origin peer{2};
constexpr int operations_max = 200;
constexpr unsigned flooded_tags_max = 600;

class TaggedStore {
 public:
  explicit TaggedStore(Input& input) : input_{input} {}

  void operate() {
    const std::uint8_t kind = input_.next();
    const std::string key(1, static_cast<char>('a' + kind / 8 % 4));
    if (kind % 8 < 3) arrive(key);
    if (kind % 8 == 3) erase_held_tag(key);
    if (kind % 8 == 4) flood();
    if (kind % 8 == 5) store_.sweep(input_.next(), wall_);
    if (kind % 8 == 6) wall_ += Ms{input_.next() * 16};
    for (const auto& [name, attributes] : newest_) check(name, attributes);
  }
  void check_invariants() { CHECK(store_.check().empty()); }

 private:
  struct Newest {
    Hlc as_of;
    std::string attributes;
  };

  /// Returns a stamp that no earlier record had, up to a second in the past.
  Hlc next_stamp() { return Hlc::at(wall_ - Ms{input_.next() * 4}, counter_ += 2); }

  void deliver(const Incoming& record) {
    const auto admitted = store_.clock().admit(record.meta.stamp.hlc, wall_);
    CHECK(admitted);
    const ApplyRules rules{.unsafe_up_to = find_stamp(store_.gc_horizons(), peer)};
    static_cast<void>(store_.apply(record, *admitted, rules, wall_));
  }

  void arrive(const std::string& key) {
    const char head = static_cast<char>(input_.next());
    const std::uint8_t shape = input_.next();
    // The buffer has exactly the size of the bytes, so that a sanitizer sees a read beyond them.
    std::vector<char> bytes(shape < 224 ? Attributes::size_for(head) : shape - 223U, head);
    std::generate(bytes.begin() + 1, bytes.end(), [&] { return static_cast<char>(input_.next()); });
    const std::string_view attributes{bytes.data(), bytes.size()};
    const std::string_view value = shape % 2 == 0 ? "" : "value";
    if (!are_valid_attributes(attributes, value.size())) return;
    const Hlc stamp = next_stamp();
    const Meta meta{store_.hash(key), {stamp, peer}, stamp, static_cast<std::uint32_t>(entry_ttl.count())};
    deliver({.meta = meta, .has_value = true, .key = key, .value = value, .attributes = attributes});
    if (stamp > newest_[key].as_of) newest_[key] = {stamp, std::string{attributes}};
  }

  void erase(Tag tag, Hlc stamp) {
    deliver(
        {.meta = {tag_hash(tag), {stamp, peer}, stamp, static_cast<std::uint32_t>(entry_ttl.count()), true}});
    erased_[tag] = std::max(erased_[tag], stamp);
    last_erase_ = std::max(last_erase_, stamp);
  }

  void erase_held_tag(const std::string& key) {
    const Attributes held{newest_[key].attributes};
    if (held.tag_count() != 0) erase(held.tag(input_.next() % held.tag_count()), next_stamp());
  }

  /// Erases more tags than the table has rows.
  void flood() {
    const Hlc stamp = next_stamp();
    for (int i = 0; i < 300 && flooded_ < flooded_tags_max; ++i)
      erase(store_.tag(std::to_string(++flooded_)), stamp);
  }

  void check(const std::string& key, const Newest& newest) {
    const BlockRef held = store_.get_held(key, wall_);
    const bool is_hit = static_cast<bool>(store_.get(key, wall_));
    CHECK(store_.ttl(key, wall_).has_value() == (is_hit && !Attributes{newest.attributes}.is_hash()));
    CHECK(held || !is_hit);
    const Ms age = wall_ - newest.as_of.ms();
    CHECK(held || age >= entry_ttl || newest.as_of <= last_erase_);
    if (!held) return;
    const Attributes attributes{newest.attributes};
    CHECK(held->as_of() == newest.as_of && held->attributes().bytes() == attributes.bytes());
    for (const Tag tag : attributes.tags()) CHECK(erased_[tag] < newest.as_of);
    CHECK(age < entry_ttl);
    CHECK(is_hit == (!attributes.is_absent() && age < attributes.fresh_for().value_or(entry_ttl)));
  }

  Input& input_;
  Store store_{{.capacity_bytes = 128 * 1024, .max_ttl = entry_ttl, .retained_for = entry_ttl}, Origin{1}};
  WallMs wall_{Ms{1'700'000'000'000}};
  std::map<std::string, Newest> newest_;
  std::map<Tag, Hlc> erased_;
  Hlc last_erase_;
  std::uint16_t counter_ = 0;
  unsigned flooded_ = 0;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Input input{{data, size}};
  TaggedStore store{input};
  for (int operations = 0; operations < operations_max && !input.empty(); ++operations) store.operate();
  store.check_invariants();
  return 0;
}
