#include "demo/sim/users/load_users.hpp"

#include <format>

namespace geolru::sim {

void LoadUsers::load(NodeId node, const std::string& key, SetOptions options) {
  Process& process = world_.process(node);
  // Nobody else writes this key, so its value lasts long enough to differ from the source twice.
  const bool is_quiet = random_.chance(100);
  options.ttl = is_quiet ? faults_.max_ttl : random_.pick(faults_.ttls);
  if (random_.chance(300)) options.wait_at_most = Ms{random_.pick({0, 100})};
  if (is_quiet || random_.chance(300)) options.verify_share = 1;
  LoadCall load{.keys = {is_quiet ? "verified" : key}, .options = options};
  load.takes = Us{random_.between(1, Us{faults_.load_max}.count())};
  load.throws = random_.chance(100);
  load.is_forced = random_.chance(100);
  while (!load.is_forced && random_.chance(150))
    load.keys.push_back("k" + std::to_string(random_.below(faults_.keys)));
  batches_ += load.keys.size() > 1 ? 1 : 0;

  const auto call = std::make_shared<Call>(Call{world_.now(), world_.wall(node)});
  std::vector<KeyHash> hashes{crdt::clear_hash};
  for (const std::string& each : load.keys) hashes.push_back(world_.hash(each));
  for (unsigned i = 0; i < faults_.tags; ++i)
    hashes.push_back(crdt::tag_hash(process.store.tag("t" + std::to_string(i))));
  for (const KeyHash hash : hashes) {
    const auto held = process.store.peek(hash);
    const Write* const write = held ? checker_.history().find(hash, held->meta.version()) : nullptr;
    if (write != nullptr && !write->load_began) call->known.push_back(*write);
  }
  load.loader = [this, call,
                 tags = process.policy.tags_of(options)](const std::string&) -> std::optional<Loaded> {
    call->has_loaded = true;
    if (random_.chance(200)) return std::nullopt;
    const std::uint64_t id = world_.next_write_id();
    rows_[id] = {world_.now(), tags};
    return Loaded{World::value(id, 0, {})};
  };
  load.then = [this, node, call, patience = options.wait_at_most](const std::string& each,
                                                                  const std::optional<Value>& value, bool) {
    if (value) check(node, *call, each, *value);
    const crdt::BlockRef held =
        value ? crdt::BlockRef{} : world_.store(node).get_held(each, world_.wall(node));
    if (held) entries_.check_returned(node, each, *held);
    empty_ += held && held->is_absent() && !call->has_loaded ? 1 : 0;
    if (!patience || call->has_loaded || world_.paused_since(node, call->began)) return;
    given_up_ += !value && world_.now() - call->began >= *patience ? 1 : 0;
    if (world_.now() - call->began > *patience + gossip::EngineOptions{}.load_wait + 1s)
      checker_.fail("Patience", node, "a load of " + each + " has outlasted wait_at_most");
  };
  get_or_load(world_, node, std::move(load));
}

void LoadUsers::check(NodeId node, const Call& call, const std::string& key, const Value& value) const {
  const std::uint64_t id = World::write_id(std::string{value.view()});
  const Write* const stored = checker_.history().by_id(id);
  const auto [read_at, tags] = rows_.contains(id)
                                   ? rows_.at(id)
                                   : std::pair{stored->made_at, crdt::Attributes{stored->attributes}.tags()};
  const std::string what = std::format("a load of {} has returned #{}", key, id);
  if (stored != nullptr && stored->made_at < call.began &&
      stored->as_of.ms() + stored->ttl <= std::min(call.wall, world_.wall(node)))
    checker_.fail("Current", node, what + ", which had expired");
  for (const Write& known : call.known) {
    const bool ends_it =
        known.is_clear() || known.key == key ||
        std::ranges::any_of(tags, [&](crdt::Tag tag) { return crdt::tag_hash(tag) == known.hash; });
    if (ends_it && read_at < known.made_at && (stored == nullptr || stored->version() < known.version()))
      checker_.fail("Current", node, std::format("{}, which is older than write #{}", what, known.id));
  }
}

}  // namespace geolru::sim
