#include "gossip/transport/driver.hpp"

#include <algorithm>
#include <thread>
#include <utility>

#include "gossip/core/address.hpp"

namespace geolru::gossip::transport {

namespace {

/// Others are told the port that was found, where one was left to the system; and by default the host they see.
std::string advertised(const std::string& wish, std::uint16_t port) {
  if (wish.empty()) return gossip::to_address("", port);
  const auto parsed = parse_host_port(wish);
  return parsed && parsed->port == 0 ? gossip::to_address(parsed->host, port) : wish;
}

}  // namespace

Driver::Driver(LoopOptions options, crdt::Store& store, NodeClock& clock)
    : log_thread_{std::move(options.log)},
      clock_{clock},
      may_be_plain_{options.security.insecure},
      tls_{options.security.is_plain()
               ? nullptr
               : std::make_unique<TlsContext>(options.security, options.engine.cluster)},
      waker_{std::make_shared<Waker>(loop_.get())},
      upkeep_{store},
      open_buffer_(tls_ ? opened_bytes_max : 0) {
  // The waker goes back to the loop in any case, though a resolver's thread may hold it.
  try {
    if (!options.listen.empty()) {
      auto socket = listen_at(options.listen);
      check_listening(options.listen, socket);
      port_ = local_port(socket);
      options.engine.advertise = advertised(options.engine.advertise, port_);
      listener_ = std::make_unique<Listener>(
          loop_.get(), std::move(socket),
          Listener::Events{.accepted = [this](FileDescriptor accepted,
                                              const Address& remote) { accept(std::move(accepted), remote); },
                           .paused =
                               [this](const std::string& problem) {
                                 input([&](Engine& engine, Now now) { engine.starved(now, problem); });
                               },
                           .now = steady_now});
    }
    timer_ = make_handle<uv_timer_t>(
        [this](uv_timer_t* handle) { return uv_timer_init(loop_.get(), handle); }, "uv_timer_init", this);
    prepare_ = make_handle<uv_prepare_t>(
        [this](uv_prepare_t* handle) { return uv_prepare_init(loop_.get(), handle); }, "uv_prepare_init",
        this);
    uv_prepare_start(prepare_.get(),
                     [](uv_prepare_t* handle) { static_cast<Driver*>(handle->data)->turn(); });
    resolver_ = std::make_unique<Resolver>([waker = waker_] { waker->wake(); });
    engine_ = std::make_unique<Engine>(std::move(options.engine), store, clocks());
    note_input();
    if (!tls_ && may_be_plain_) {
      warn(Topic::insecure, {},
           Words{"links are neither encrypted nor proven (Options::insecure): whoever reaches this node may "
                 "read and write everything"});
    }
  } catch (...) {
    waker_->close();
    throw;
  }
}

Driver::~Driver() { shut_down(); }

// -- Any thread --------------------------------------------------------------------------------------------

void Driver::ask(const std::function<void(Engine&, Now)>& question) {
  bool due = false;
  {
    const crdt::Lock lock{engine_mutex_};
    question(*engine_, clocks());
    note_input();
    due = !closed_ && (engine_->has_output() || deadline_ < armed_for_);
  }
  if (due) waker_->wake();
}

std::size_t Driver::fetch(std::span<const crdt::KeyHash> hashes) {
  if (is_alone()) return 0;
  {
    const crdt::Lock lock{fetch_mutex_};
    hashes = hashes.first(std::min(hashes.size(), crdt::limits::fetches_max - to_fetch_.size()));
    to_fetch_.insert(to_fetch_.end(), hashes.begin(), hashes.end());
  }
  if (!hashes.empty()) waker_->wake();
  return hashes.size();
}

/// It may stream to the keeper, and so lose records where memory runs out.
void Driver::end_claim(crdt::KeyHash hash, ClaimId id, const LoadResult& result) noexcept {
  const auto end = [&](Engine& engine, Now now) {
    guarded([&] { engine.end_claim(now, hash, id, result); });
  };
  ask(std::cref(end));
  if (failed_) waker_->wake();
}

void Driver::leave(Ms flush_for) {
  {
    const crdt::Lock lock{engine_mutex_};
    if (leave_by_) return;
    const auto now = clocks();
    leave_by_ = now.steady + flush_for;
    try {
      engine_->leave(now, flush_for);
    } catch (const std::bad_alloc&) {  // Peers see a crash.
      leave_by_ = now.steady;
      failed_ = true;
    }
    note_input();
  }
  waker_->wake();
}

// -- The loop thread ---------------------------------------------------------------------------------------

void Driver::run() {
  uv_run(loop_.get(), UV_RUN_DEFAULT);
  shut_down();
}

void Driver::shut_down() {
  clock_.end_reviews();
  {
    const crdt::Lock lock{engine_mutex_};
    closed_ = true;
    drop_outputs();
  }
  resolver_.reset();
  listener_.reset();
  connections_.clear();
  waker_->close();
  timer_.reset();
  prepare_.reset();
  loop_.finish();
}

/// Under the engine's mutex, after each input.
void Driver::note_input() {
  if (closed_) drop_outputs();
  deadline_ = engine_->deadline();
}

void Driver::drop_outputs() {
  while (engine_->poll()) {
  }
}

void Driver::turn() noexcept {
  ++turns_;
  if (std::exchange(busy_, false)) std::this_thread::sleep_for(busy_pause);
  guarded([this] { review_clock(); });
  const auto now = clocks();
  if (failed_.exchange(false)) guarded([this] { drop_all("out of memory"); });
  guarded([&] { do_turn(now); });
  is_alone_.store(connections_.empty(), std::memory_order_relaxed);
  guarded([&] {
    if (is_done(now.steady)) uv_stop(loop_.get());
  });
  arm(now.steady);
}

void Driver::do_turn(Now now) {
  for (const auto link : std::exchange(paused_, {})) {
    if (const auto found = connections_.find(link); found != connections_.end())
      found->second->resume_reading();
  }
  if (listener_) listener_->resume(now.steady);
  shake_hands(now);
  tell_what_is_due(now);
  carry_out();
  close_delivered(now.steady);
  suit_distances(now.steady);
  upkeep_.run(now);
  if (std::exchange(progressed_, false)) progress_notice_();
}

/// Before anything else of a turn, so that all of it goes by the same offset.
void Driver::review_clock() {
  const SteadyMs steady = steady_now();
  if (!clock_.is_due(steady)) return;
  const crdt::Lock lock{engine_mutex_};
  const auto step = clock_.review(steady, engine_->peers_clock(clocks()));
  if (!step) return;
  engine_->clock_stepped(clocks(), *step);
  note_input();
}

void Driver::tell_what_is_due(Now now) {
  const bool woken = waker_->take();
  if (woken) upkeep_.stir(now.steady);
  for (const auto& answer : resolver_->take()) {
    input(
        [&](Engine& engine, Now at) { engine.resolved(at, answer.seed, answer.addresses, answer.problem); });
  }
  std::vector<crdt::KeyHash> to_fetch;
  if (woken) {
    const crdt::Lock lock{fetch_mutex_};
    to_fetch.swap(to_fetch_);
  }
  const crdt::Lock lock{engine_mutex_};
  if (!woken && now.steady < deadline_) return;
  if (!to_fetch.empty()) engine_->fetch(clocks(), to_fetch);
  if (woken && expedite_due_.exchange(false, std::memory_order_relaxed)) engine_->expedite(clocks());
  engine_->wake(clocks());
  busy_ = engine_->changes_found() >= busy_writes;
  note_input();
}

/// Sets the one timer to the next moment at which there is something to do.
void Driver::arm(SteadyMs now) {
  auto next = std::min(upkeep_.due(), now + crdt::Ms{60'000});
  if (listener_ && listener_->resume_at()) next = std::min(next, *listener_->resume_at());
  if (!disconnected_.empty() || failed_) next = std::min(next, now + disconnect_check);
  if (!touched_.empty() || !paused_.empty() || !happened_.empty() || !doing_.empty() || !shaking_.empty())
    next = now;
  next = std::min(next, book_.due());
  {
    const crdt::Lock lock{engine_mutex_};
    if (engine_->has_output()) next = now;
    if (leave_by_) next = std::min(next, *leave_by_);
    next = armed_for_ = std::min(next, deadline_);
  }
  uv_update_time(loop_.get());
  const auto wait = std::max(next - steady_now(), Ms{0});
  uv_timer_start(
      timer_.get(), [](uv_timer_t*) {}, static_cast<std::uint64_t>(wait.count()), 0);
}

bool Driver::is_leaving() {
  const crdt::Lock lock{engine_mutex_};
  return leave_by_.has_value();
}

bool Driver::is_done(SteadyMs now) {
  {
    const crdt::Lock lock{engine_mutex_};
    if (!leave_by_) return false;
    if (now >= *leave_by_) return true;
    // The engine's last words may have come since the outputs of this turn were carried out.
    if (!engine_->gone() || engine_->has_output() || !doing_.empty()) return false;
  }
  if (!std::exchange(parting_, true)) {
    listener_.reset();
    for (const auto& [link, connection] : connections_) disconnect(link, now + disconnect_max);
    close_delivered(now);
  }
  return connections_.empty();
}

/// A new connection may know nothing of its way: its first packets may have been lost.
void Driver::suit_distances(SteadyMs now) {
  if (now < next_suiting_) return;
  next_suiting_ = now + distance_check;
  for (const auto& [link, connection] : connections_) {
    if (!connection->suit_distance()) continue;
    input([id = link, name = connection->congestion()](Engine& engine, Now) { engine.sends_by(id, name); });
  }
}

void Driver::drop_all(const std::string& reason) {
  touched_.clear();
  paused_.clear();
  shaking_.clear();
  disconnected_.clear();
  tell_what_happened();
  // The engine hears of each link before it goes. If that fails, too, the next turn goes on from there.
  for (auto each = connections_.begin(); each != connections_.end(); each = connections_.erase(each))
    input([&](Engine& engine, Now now) { engine.disconnected(now, each->first, reason); });
}

// -- What connections tell ---------------------------------------------------------------------------------

void Driver::accept(FileDescriptor socket, const Address& remote) {
  guarded([&] {
    auto connection = Connection::adopt(loop_.get(), *this, make_bytes(TlsRole::accepts, remote),
                                        std::move(socket), remote);
    if (!connection) return;
    LinkId link{};
    input([&](Engine& engine, Now now) { link = engine.accepted(now, remote); });
    connection->start(link);
    connection->suit_distance();
    input([&](Engine& engine, Now) {
      engine.bound_to(link, connection->local());
      engine.sends_by(link, connection->congestion());
    });
    connections_.insert_or_assign(link, std::move(connection));
  });
}

void Driver::connected(Connection& connection) {
  guarded([&] {
    silent_closes_.forget(connection.remote());
    connection.suit_distance();
    input([&](Engine& engine, Now now) {
      engine.bound_to(connection.link(), connection.local());
      engine.sends_by(connection.link(), connection.congestion());
      engine.connected(now, connection.link());
    });
  });
}

void Driver::received(Connection& connection, std::span<const std::byte> bytes) {
  guarded([&] {
    upkeep_.stir(steady_now());
    const auto link = connection.link();
    auto& reader = connection.reader();
    if (!reader.error().empty()) return;  // the engine knows, and is about to hang up
    reader.feed(bytes);
    const crdt::Lock lock{engine_mutex_};
    const auto now = clocks();
    engine_->heard(now, link);
    const std::uint64_t acknowledgements = engine_->acknowledgements();
    while (const auto payload = reader.next()) {
      engine_->receive(now, link, *payload);
      note_input();
      if (engine_->established(link)) reader.admit_frames_up_to(crdt::limits::frame_bytes_max);
    }
    progressed_ = progressed_ || engine_->acknowledgements() != acknowledgements;
    if (reader.error().empty()) return;
    if (reader.error() == FrameReader::speaks_tls)
      warn(Topic::tls_failed, host_of(connection.remote()),
           Words{"link with ", connection.remote(), ": ", FrameReader::speaks_tls});
    engine_->garbled(now, link, reader.error());
    note_input();
  });
}

void Driver::read_enough(Connection& connection) {
  guarded([&] { paused_.push_back(connection.link()); });
}

void Driver::taken(Connection& connection, std::size_t bytes) {
  guarded([&] {
    happened_.emplace_back(Taken{connection.link(), bytes});
    touched_.push_back(connection.link());
  });
}

void Driver::lost(Connection& connection, const char* reason) {
  guarded([&] {
    const auto found = connections_.find(connection.link());
    const auto closing = std::move(found->second);
    connections_.erase(found);
    if (closing->hung_up()) return;
    note_unfinished(*closing, reason);
    note_closed_by_peer(*closing);
    input([&](Engine& engine, Now now) { engine.disconnected(now, closing->link(), reason); });
  });
}

}  // namespace geolru::gossip::transport
