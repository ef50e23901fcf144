#include "lib/load/batch_load.hpp"

#include <stdexcept>
#include <unordered_map>

#include "lib/load/flight_leader.hpp"

namespace geolru {

BatchLoad::BatchLoad(Core& core, std::vector<Miss> misses, std::vector<DueHit> due, const SetOptions& options,
                     Waker& waker)
    : core_{core}, options_{options}, waker_{waker}, misses_{std::move(misses)}, due_{std::move(due)} {
  found_.resize(misses_.size());
  for (std::size_t i = 0; i < misses_.size(); ++i) misses_[i].block = &found_[i];
  fetching_.emplace(core, misses_, FetchOperation::Then::loads, waker);
}

Poll BatchLoad::advance(Flights::Sharing sharing) {
  if (fetching_) {
    if (const Poll until = fetching_->poll()) return until;
    fetching_.reset();
    begin_loads();
  }
  while (!loads_.empty()) {
    while (led_.empty() && joined_ < loads_.size()) join_group(sharing);
    for (; permitted_ < led_.size(); ++permitted_) {
      if (const Poll until = led_[permitted_]->ask(false)) return until;
    }
    if (!led_.empty()) return finished;
    // The call's own loader does not count against `wait_at_most`.
    if (!std::exchange(has_led_all_, true)) std::ranges::for_each(loads_, &KeyLoad::restart_deadline);
    for (; shared_ < loads_.size(); ++shared_) {
      KeyLoad& load = *loads_[shared_];
      if (const Poll until = load.shares() ? load.share() : finished) return until;
      if (load.error()) std::rethrow_exception(load.error());
      has_timed_out_ = has_timed_out_ || load.has_timed_out();
    }
    std::erase_if(loads_, [](const auto& load) { return !load->must_join(); });
    joined_ = shared_ = 0;
  }
  return finished;
}

void BatchLoad::begin_loads() {
  for (const Miss& miss : misses_) {
    if (!*miss.block) loads_.push_back(core_.role().load(miss, options_, waker_));
    if (auto attempt = core_.loads.try_renew(miss.key, miss.block->get(), options_))
      due_.push_back({miss, *std::move(attempt)});
  }
  for (DueHit& hit : due_)
    loads_.push_back(core_.role().load(hit.miss, options_, waker_, std::move(hit.attempt)));
}

void BatchLoad::join_group(Flights::Sharing sharing) {
  const std::size_t end = std::min(joined_ + loads_at_once, loads_.size());
  led_.reserve(end - joined_);
  FlightLeader leading;  // Lets a repeated key share its first flight, whatever `sharing` says.
  for (permitted_ = 0; joined_ < end; ++joined_) {
    KeyLoad& load = *loads_[joined_];
    load.join(sharing);
    if (load.leads()) leading.add(led_.emplace_back(&load)->flight());
  }
  for (KeyLoad* load : led_) static_cast<void>(load->ask(false));  // Sends all requests at once.
}

std::vector<std::string_view> BatchLoad::begin_loader() {
  std::vector<std::string_view> keys(led_.size());
  std::ranges::transform(led_, keys.begin(), &KeyLoad::key);
  std::ranges::for_each(led_, &KeyLoad::begin_loader);
  return keys;
}

void BatchLoad::store(std::vector<std::pair<std::string, Loaded>>&& loaded) {
  std::unordered_multimap<std::string_view, KeyLoad*> by_key;
  by_key.reserve(led_.size());
  for (KeyLoad* load : led_) by_key.emplace(load->key(), load);
  for (auto& [key, value] : loaded) {
    auto [each, end] = by_key.equal_range(key);
    if (each == end) {
      throw std::logic_error{"geolru: the loader returned a value for \"" + key.substr(0, 100) +
                             "\", a key that it was not given"};
    }
    // A repeated key has several loads if a write overtook the first one.
    for (; std::next(each) != end; ++each) each->second->accept(value);
    each->second->accept(std::move(value));
  }
  std::ranges::for_each(led_, &KeyLoad::store);
  led_.clear();
}

bool BatchLoad::fail(const std::exception_ptr& error) {
  bool has_failed = false;
  for (KeyLoad* load : std::exchange(led_, {})) {
    if (load->leads()) load->fail(error);
    has_failed = has_failed || load->error() != nullptr;
  }
  return has_failed;
}

}  // namespace geolru
