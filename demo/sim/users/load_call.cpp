#include "demo/sim/users/load_call.hpp"

#include <algorithm>
#include <iterator>
#include <set>

#include "lib/load/batch_load.hpp"

namespace geolru::sim {
namespace {

struct LoaderError {};

class RunningLoad {
 public:
  RunningLoad(World& world, NodeId node, LoadCall call)
      : world_{world},
        node_{node},
        process_{world.process(node)},
        call_{std::move(call)},
        values_(call_.keys.size()) {}

  Poll poll(Waker& waker) try {
    if (hits_.empty()) begin(waker);
    while (one_ || many_) {
      const Poll until = began_ ? end_loader() : advance(waker);
      const KeyLoad* const sharer = many_ ? many_->sharer() : one_ && one_->shares() ? one_.get() : nullptr;
      process_.awaits_loader = began_ || sharer != nullptr;
      if (until) return until;
    }
    for (std::size_t i = 0; i < values_.size() && call_.then; ++i)
      process_.later(std::bind_front(call_.then, call_.keys[i], values_[i], bool{hits_[i]}));
    return finished;
  } catch (const LoaderError&) {
    return finished;
  }

 private:
  void begin(Waker& waker) {
    std::vector<Miss> misses;
    std::vector<DueHit> due;
    for (std::size_t i = 0; i < values_.size(); ++i) {
      const std::string& key = call_.keys[i];
      const Miss miss{key, &values_[i]};
      const crdt::BlockRef hit = call_.is_forced ? crdt::BlockRef{} : world_.look_up_entry(node_, key);
      hits_.push_back(bool{hit});
      hit ? miss.fill(*hit) : misses.push_back(miss);
      if (auto refresh = hit ? process_.loads.try_refresh(*hit) : std::nullopt) {
        due.push_back({miss, *std::move(refresh)});
      } else if (auto check = process_.loads.try_verify(
                     key, call_.is_forced ? 0 : call_.options.verify_share.value_or(0))) {
        due.push_back({miss, *std::move(check)});
      }
    }
    if (values_.size() > 1) {
      many_.emplace(process_, std::move(misses), std::move(due), call_.options, waker);
    } else if (!due.empty()) {
      one_ = process_.role().load(due.front().miss, call_.options, waker, std::move(due.front().attempt));
    } else if (!misses.empty()) {
      one_ = process_.role().load(misses.front(), call_.options, waker);
      if (call_.is_forced) one_->force();
    }
  }

  Poll advance(Waker& waker) {
    if (const Poll until =
            one_ ? one_->advance(Flights::Sharing::any) : many_->advance(Flights::Sharing::any))
      return until;
    if (one_ && !one_->leads()) {
      if (one_->error()) std::rethrow_exception(one_->error());
      std::optional<Refreshes::Attempt> due = one_->try_renew();
      one_ = due ? process_.role().load({call_.keys.front(), values_.data()}, call_.options, waker,
                                        std::move(due))
                 : nullptr;
    } else if (many_ && many_->led().empty()) {
      many_.reset();
    } else {
      if (one_) one_->begin_loader();
      for (const std::string_view key : one_ ? std::vector{one_->key()} : many_->begin_loader()) {
        if (auto row = call_.loader(std::string{key})) rows_.emplace_back(key, *std::move(row));
      }
      began_ = world_.now();
      Process::wake_at(waker, world_.now() + call_.takes);
    }
    return finished;
  }

  Poll end_loader() {
    if (world_.now() < *began_ + call_.takes) return no_deadline;
    process_.on_stored = [this, began = *began_](const crdt::Written& written) { report(written, began); };
    began_.reset();
    held_ = keys_with_records();
    auto rows = std::exchange(rows_, {});
    if (call_.throws || world_.is_source_down) {
      const std::exception_ptr error = std::make_exception_ptr(LoaderError{});
      one_ ? one_->fail(error) : many_->fail(error) ? throw LoaderError{} : void();
    } else if (many_) {
      many_->store(std::move(rows));
    } else {
      one_->accept(rows.empty() ? std::nullopt : std::optional{std::move(rows.front().second)});
      one_->store();
    }
    return finished;
  }

  /// Tells the watchers of a stored result, or of the erase that a verification or a forced load has made.
  void report(const crdt::Written& written, Us began) {
    const std::set<std::string> held_before = std::exchange(held_, keys_with_records());
    for (const std::string& key : held_) {
      const auto held = process_.store.peek(world_.hash(key));
      if (held->meta.stamp == written.stamp) return report(key, held->meta, held->block, began);
    }
    // A store without room for stubs may forget a tombstone at once. The erased key has then just lost its record.
    std::vector<std::string> gone;
    std::ranges::set_difference(held_before, held_, std::back_inserter(gone));
    if (written.is_erase && gone.size() == 1) report(gone.front(), tombstone(written), {}, began);
  }

  void report(const std::string& key, const crdt::Meta& meta, const crdt::BlockRef& block, Us began) {
    const bool has_value = block && !block->is_absent();
    world_.report_write(
        {.key = key,
         .hash = world_.hash(key),
         .stamp = meta.stamp,
         .as_of = meta.as_of,
         .ttl = meta.lifetime(),
         .deleted = meta.deleted,
         .id = has_value ? World::write_id(std::string{block->value()}) : world_.next_write_id(),
         .made_at = world_.now(),
         .load_began = meta.as_of != meta.stamp.hlc ? std::optional{began} : std::nullopt,
         .made_by = node_,
         .attributes = std::string{block ? block->attributes().bytes() : ""},
         .fresh_until_max = meta.stamp.hlc.ms() +
                            (has_value ? *call_.options.ttl : call_.options.empty_ttl.value_or(Ms{}))});
  }

  [[nodiscard]] crdt::Meta tombstone(const crdt::Written& erase) const {
    crdt::Meta meta;
    meta.stamp = erase.stamp;
    meta.as_of = erase.as_of.is_zero() ? erase.stamp.hlc : erase.as_of;
    meta.ttl_ms = crdt::encode_ttl(process_.store.options().cap().standard());
    meta.deleted = true;
    return meta;
  }

  [[nodiscard]] std::set<std::string> keys_with_records() const {
    std::set<std::string> keys;
    for (const std::string& key : call_.keys) {
      if (process_.store.peek(world_.hash(key))) keys.insert(key);
    }
    return keys;
  }

  World& world_;
  const NodeId node_;
  Process& process_;
  const LoadCall call_;
  std::vector<std::optional<Value>> values_;
  std::vector<bool> hits_;
  std::set<std::string> held_;  // The keys that had a record after the loader, or after its last write.
  std::unique_ptr<KeyLoad> one_;
  std::optional<BatchLoad> many_;
  std::optional<Us> began_;  // Set while the loader runs.
  std::vector<std::pair<std::string, Loaded>> rows_;
};

}  // namespace

void get_or_load(World& world, NodeId node, LoadCall call) {
  const auto load = std::make_shared<RunningLoad>(world, node, std::move(call));
  world.process(node).run([load](Waker& waker) { return load->poll(waker); });
}

}  // namespace geolru::sim
