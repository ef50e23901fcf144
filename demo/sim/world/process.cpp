#include "demo/sim/world/process.hpp"

#include "demo/sim/checkers/checker.hpp"
#include "gossip/follower_engine.hpp"
#include "gossip/member_engine.hpp"
#include "lib/load/fetch_operation.hpp"

namespace geolru::sim {

struct Process::Task final : Waker, std::enable_shared_from_this<Task> {
  Task(Process& owner, Step first) : process{owner}, step{std::move(first)} {}

  void wake() noexcept override { poll_at(process.world_.now()); }
  void poll_at(Us when) {
    process.world_.events().at(when, [weak = weak_from_this()] {
      if (const std::shared_ptr<Task> task = weak.lock()) task->process.poll(task);
    });
  }

  Process& process;
  Step step;
  const std::uint64_t number = ++process.last_task_;
  Us due{};  // The time of the poll for the step's last deadline.
};

Process::Process(World& world, NodeId node, const Options& options, Origin origin, std::uint64_t first_id,
                 bool sends_fetches)
    : Core{options, world.spec(node).store, origin, *this, first_id},
      world_{world},
      node_{node},
      sends_fetches_{sends_fetches} {
  last_id_ = first_id;
}

void Process::run(Step step) {
  const auto task = std::make_shared<Task>(*this, std::move(step));
  tasks_[task->number] = task;
  poll(task);
}

void Process::poll(const std::shared_ptr<Task>& task) {
  if (world_.paused(node_)) return task->poll_at(std::min(world_.ready_at(node_), world_.now() + 1s));
  const Poll until = task->step(*task);
  on_stored = nullptr;
  if (!until) {
    tasks_.erase(task->number);
  } else if (*until != no_deadline) {
    const Us due = world_.now() + std::max(until->time_since_epoch() - uptime(), Us{1});
    if (std::exchange(task->due, due) != due) task->poll_at(due);
  }
  world_.drain(node_);
}

void Process::wake_at(Waker& waker, Us when) { static_cast<Task&>(waker).poll_at(when); }

void Process::later(std::function<void()> action) { world_.while_up(node_, Us{0}, std::move(action)); }

void Process::read(const std::string& key, FetchOptions options,
                   std::function<void(const crdt::BlockRef&)> then) {
  struct Read {
    std::string key;
    crdt::BlockRef entry;
    std::optional<Value> value = std::nullopt;
    std::optional<FetchOperation> fetching = std::nullopt;
  };
  run([=, this, take = std::move(then),
       call = std::make_shared<Read>(Read{key, doubts_copies() ? crdt::BlockRef{} : store.get(key, wall())})](
          Waker& waker) {
    const Miss miss{.key = call->key, .value = &call->value, .options = options, .block = &call->entry};
    if (!call->entry && !call->fetching)
      call->fetching.emplace(*this, std::span{&miss, 1}, FetchOperation::Then::returns, waker);
    const Poll until = call->fetching ? call->fetching->poll() : finished;
    if (!until)
      later([take, entry = call->entry && !call->entry->is_absent() ? call->entry : crdt::BlockRef{}] {
        take(entry);
      });
    return until;
  });
}

void Process::read_checked(const std::string& key, Ms timeout, std::function<void(const Checked&)> then) {
  struct Read {
    std::string key;
    Checked result = {};
    std::optional<FetchOperation> fetching = std::nullopt;
  };
  run([=, this, take = std::move(then), call = std::make_shared<Read>(Read{key})](Waker& waker) {
    const Miss miss{
        .key = call->key, .value = &call->result.value, .is_unreachable = &call->result.is_unreachable};
    if (!call->fetching && (doubts_store() || !held.take(miss)))
      call->fetching.emplace(*this, std::span{&miss, 1}, FetchOperation::Then::insists, waker,
                             steady() + timeout);
    const Poll until = call->fetching ? call->fetching->poll() : finished;
    if (!until) later([take, result = call->result] { take(result); });
    return until;
  });
}

void Process::on_output(const gossip::Output& output) {
  const auto* const decision = std::get_if<gossip::Decision>(&output);
  if (decision != nullptr && undecided_.erase(decision->id) == 0)
    throw Violation{"Once", "a call of " + world_.name(node_) + " has ended twice"};
  answer(output);
}

void Process::close() {
  close_calls();
  for (const auto& [number, task] : tasks_) {
    awaits_loader = false;
    if (task->step(*task) && !awaits_loader)
      throw Violation{"Close", "a call of " + world_.name(node_) + " outlasts its cache"};
  }
}

void Process::on_write(const crdt::Written& written) {
  if (is_closed()) return;  // No other node will hear of the write.
  if (owes_wake.exchange(false) || written.wake) world_.schedule_wake(node_, world_.now());
  if (on_stored) on_stored(written);
}

gossip::Engine& Process::engine() const { return world_.engine(node_); }
Us Process::uptime() const { return world_.now() - world_.frozen_for(node_); }
WallMs Process::wall() const { return world_.wall(node_); }

bool Process::is_alone() const {
  return !world_.follows(node_) && !is_joining() && engine().gauges().followers == 0 &&
         world_.links(node_).empty() && !engine().status(now()).is_behind;
}

void Process::with_member(const std::function<void(gossip::MemberEngine&, gossip::Now)>& call) {
  call(as_member(engine()), now());
}

std::size_t Process::fetch(std::span<const gossip::FetchRequest> requests) {
  if (!sends_fetches_ || is_alone()) return 0;
  engine().fetch(now(), requests);
  return requests.size();
}

void Process::claim(KeyHash hash, gossip::ClaimId id, gossip::LoaderTime load_time,
                    std::optional<gossip::FetchRequest> fetch) {
  for (Watcher* watcher : world_.watchers_of(node_)) watcher->claims(node_, hash, id);
  as_member(engine()).claim(now(), hash, id, true, load_time, std::move(fetch));
}

void Process::end_claim(KeyHash hash, gossip::ClaimId id, const gossip::LoadResult& result) noexcept {
  for (Watcher* watcher : world_.watchers_of(node_)) watcher->ends_claim(node_, hash, id, result);
  as_member(engine()).end_claim(now(), hash, id, result);
}

std::optional<gossip::Decision> Process::decide(const gossip::CallRequest& request) {
  std::optional<gossip::Decision> decision = engine().decide(now(), request);
  if (!decision) undecided_.insert(request.id);
  return decision;
}

std::optional<gossip::Decision> Process::delegate(const gossip::CallRequest& request,
                                                  const gossip::ForwardedCall& forwarded) {
  for (Watcher* watcher : world_.watchers_of(node_)) watcher->delegates(node_, request.id, forwarded);
  if (!is<gossip::forwarded::Loaded>(forwarded)) undecided_.insert(request.id);
  as_follower(engine()).delegate(now(), request, forwarded);
  return std::nullopt;
}

}  // namespace geolru::sim
