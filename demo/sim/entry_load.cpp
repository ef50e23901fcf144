// demo/sim/entry_load.cpp – see entry_load.hpp.
#include "demo/sim/entry_load.hpp"

#include <algorithm>
#include <utility>

namespace geolru::sim {

EntryLoad::EntryLoad(World& world, LoadUsers& loads, Faults faults, std::uint64_t seed)
    : world_{world}, loads_{loads}, faults_{std::move(faults)}, random_{seed} {}

void EntryLoad::run() {
  timers_.cancel();
  const std::int64_t mean = 1'000'000 / std::clamp(faults_.operations_per_s, 1U, 20U);
  const auto pause = [this, mean] { return Us{random_.between(1, 2 * mean)}; };
  for (NodeId node = 0; node < world_.size() && faults_.tags != 0; ++node) {
    if (world_.spec(node).protocol >= gossip::protocol_version_of_attributes)
      timers_.repeat(pause, [this, node] { operate(node); });
  }
}

void EntryLoad::operate(NodeId node) {
  if (!world_.awake(node)) return;
  const std::string key = "k" + std::to_string(random_.below(faults_.keys));
  if (random_.chance(30)) {
    ++tag_erases_;
    world_.erase_tag(node, draw_tag());
  } else if (random_.chance(300)) {
    const bool is_large = faults_.large_values != 0 && random_.chance(faults_.large_values);
    const std::size_t bytes =
        is_large ? Faults::large_value_bytes : random_.below(faults_.value_bytes_max + 1);
    const Ms ttl = random_.pick(faults_.ttls);
    world_.set_entry(node, key, ttl, bytes, world_.process(node).policy.for_set(draw_options()).attributes);
  } else {
    loads_.load(node, key, draw_options());
  }
}

std::string EntryLoad::draw_tag() { return "t" + std::to_string(random_.below(faults_.tags)); }

SetOptions EntryLoad::draw_options() {
  SetOptions options;
  for (unsigned i = random_.pick({0U, 1U, 1U, 3U}); i > 0; --i) options.tags.push_back(draw_tag());
  if (random_.chance(500)) options.refresh_after = Ms{random_.pick({20, 150, 1'000})};
  if (random_.chance(400)) options.stale_if_error = random_.pick({Ms{300}, faults_.max_ttl / 2});
  if (random_.chance(500)) options.empty_ttl = random_.pick(faults_.ttls);
  return options;
}

}  // namespace geolru::sim
