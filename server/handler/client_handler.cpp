#include "server/handler/client_handler.hpp"

#include <algorithm>
#include <limits>
#include <ranges>

#include "server/base/databases.hpp"
#include "server/commands/table.hpp"
#include "server/resp/words.hpp"

namespace geolru::server {
namespace {

/// `serve` returns once it has written this many bytes or has taken this long, so that they can be sent.
constexpr std::size_t output_bytes_per_call = std::size_t{64} << 10;
constexpr Ms time_per_call{1};
constexpr std::size_t jobs_max = 1024;
constexpr std::size_t arguments_max = std::size_t{1} << 20;
constexpr RequestLimits unauthenticated_limits{.bytes = std::size_t{16} << 10, .arguments = 10};

/// Returns the error for a command that may not run, or an empty string.
std::string why_refused(const Command* command, Arguments arguments, const Client& client) {
  if (command == nullptr) return why_unknown(arguments);
  if (!command->accepts(arguments.size())) return wrong_arity(*command);
  if (!client.is_authenticated && !command->has(Command::before_auth))
    return "NOAUTH Authentication required.";
  if (client.only_listens() && !command->has(Command::while_subscribed))
    return "ERR Can't execute '" + std::string{command->name} +
           "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context";
  // The client may have repeated or replaced this write on another server. A late erase serves no wrong value.
  if (client.has_given_up && command->keys.first != 0 && may_store(*command))
    return "TRYAGAIN the client hung up while this server was stalled or cut off, so the write was not "
           "executed";
  return {};
}

bool uses_keys(const Command& command) { return command.has(Command::reads) || command.has(Command::writes); }
bool uses_keys(const Command* command) { return command != nullptr && uses_keys(*command); }

/// Invalidations run even while the node is loading, because a client that cannot reach another server would lose them.
bool invalidates(const Command& command) {
  return is_erase(command) || command.name == "geolru.erasetag" || command.name.starts_with("flush");
}

}  // namespace

ClientHandler::ClientHandler(Node& node, Transport& transport, ClientId id)
    : node_{node}, transport_{transport}, waits_{node, transport, id}, replies_{node, transport, client, id} {
  client.id = id;
  client.is_authenticated = node.settings.password.empty();
  client.connected_at = client.active_at = node.now;
  node.handlers.emplace(id, this);
  node.metrics.clients.set(node.handlers.size());
}

ClientHandler::~ClientHandler() {
  node_.locks.release(client.id);
  stop_tracking();
  if (const auto job = node_.jobs.find(client.id); job != node_.jobs.end()) job->second.request_stop();
  node_.handlers.erase(client.id);
  node_.metrics.clients.set(node_.handlers.size());
}

void ClientHandler::on_input_ended() {
  has_input_ended_ = true;
  if (!interrupt_) return;
  waits_.cancel();
  std::exchange(interrupt_, nullptr)();
}

void ClientHandler::on_client_gone() {
  is_client_gone_ = true;
  on_input_ended();
  if (const auto job = node_.jobs.find(client.id); job != node_.jobs.end()) job->second.request_stop();
}

std::size_t ClientHandler::serve(std::string_view input, Buffer& out) {
  auto now = std::chrono::steady_clock::now();
  const auto until = now + time_per_call;
  input_ = input;
  for (has_more_ = false; !has_ended_ && !has_more_;) {
    if (!late_reply_.empty()) {
      const Command* const command = std::exchange(late_command_, nullptr);
      if (command != nullptr && late_reply_.view().starts_with('-'))
        node_.count_error(command, late_reply_.view());
      out.append(std::exchange(late_reply_, {}).view());
    }
    if (!awaits_answer()) stopwatch_.on_answered(now);
    replies_.mark(out);
    const bool is_queued = is_executing_transaction();
    if (!is_queued) stopwatch_.end_transaction(now);
    is_mid_array_ = is_queued || (is_mid_array_ && is_waiting());
    // An invalidation must not overtake a value read before it, or the client would cache that value.
    if (!invalidations_.empty() && !is_mid_array_ && !fetches_.is_mid_read() && !overlap_.is_under_way())
      out.append(std::exchange(invalidations_, {}).view());
    const bool owned_keys = owns_keys();
    const bool may_serve = !is_waiting() && (!is_stopped_ || is_queued || is_committing());
    const std::string_view requests = is_queued ? executing_.view() : input_;
    if (!may_serve || requests.empty()) break;
    stopwatch_.attempt(now);
    const std::size_t size = serve_next(requests, out);
    if (size == 0 && !is_waiting()) stopwatch_.cancel();
    if (size == 0) break;
    now = std::chrono::steady_clock::now();
    // A batch of reads may answer its leading hits, and wait for the others.
    const bool reads_on = awaits_answer() && fetches_.is_mid_read();
    stopwatch_.on_served(now, requests.substr(0, size), !awaits_answer() || reads_on);
    if (reads_on) stopwatch_.attempt(now);
    is_queued ? executing_.consume(size) : input_.remove_prefix(size);
    client.seen.on_served();
    if (is_queued && executing_.empty()) {
      client.overrides_caching = false;
      last_writes_ = {};
      steps_.clear();
      for (const std::string& key : client.seen.end()) node_.keyspace.erase(client, key);
    }
    fetches_.on_served(is_queued ? 0 : size, is_executing_transaction());
    has_more_ = out.size() >= output_bytes_per_call || ((is_queued || !input_.empty()) && now >= until);
    if (owned_keys) yield();
  }
  if (!is_executing_transaction()) stopwatch_.end_transaction(now);
  if (has_more_) replies_.end_lingering();
  replies_.pass(out, is_writing());
  stopwatch_.on_passed(now, replies_.size() != 0);
  const std::size_t consumed = input.size() - std::exchange(input_, {}).size();
  if (consumed != 0) client.active_at = node_.now;
  return consumed;
}

/// Pauses this handler briefly, so that the clients that have waited for its key locks run first.
void ClientHandler::yield() {
  is_held_ = true;
  node_.mailbox.post([&node = node_, id = client.id] { node.resume(id); });
}

std::size_t ClientHandler::serve_next(std::string_view input, Buffer& out) {
  Request& request = node_.workspace.request;
  const Parsed parsed = parser_.parse(input, limits(), request);
  if (parsed == Parsed::incomplete) return 0;
  if (parsed == Parsed::malformed) {
    violation_ = "Protocol error: " + request.error + (client.is_authenticated ? "" : " (before AUTH)");
    Reply{out, client.protocol}.error("ERR " + violation_);
    end();
    return 0;
  }
  if (request.arguments.empty()) return request.size;
  if (node_.cache.has_stalled() && client.is_authenticated && uses_keys(find_command(request.arguments))) {
    awaits_catch_up_ = true;
    transport_.wake_soon();
    return 0;
  }

  node_.workspace.keys.clear();
  if (client.database != 0) node_.workspace.prefixed_keys.clear();
  const bool has_begun = is_committing() || holds_.is_active();
  const bool may_batch =
      client.is_authenticated && !client.has_given_up && !transaction && !node_.is_loading() && !has_begun;
  const bool may_run = may_batch && !client.only_listens();
  step_ = is_executing_transaction() && (may_run || has_begun)
              ? steps_.advance_to(position(), input, has_begun)
              : nullptr;
  if (may_batch && !client.overrides_caching && !client.is_subscribed() &&
      (step_ == nullptr || step_->is_plain_set)) {
    if (may_batch_read() && can_read_strings() && !node_.withholds) return serve_reads(input, out);
    const std::size_t end =
        is_executing_transaction() ? steps_.end_of_plain_sets(position()) - position() : input.size();
    if (const std::size_t size = serve_writes(input.substr(0, end), out); size != 0) return size;
  }
  if (may_run && !fetches_.is_mid_read()) {
    if (const std::size_t size = serve_rewrites(input, out); size != 0 || is_held_) return size;
  }
  if (step_ != nullptr) return serve_step(out);
  if (!(has_begun ? run(*find_command(request.arguments), request, out) : dispatch(request, out))) return 0;
  if (!transaction && !is_executing_transaction() && client.last_command != "client|caching")
    client.overrides_caching = false;
  node_.metrics.commands.add();
  return request.size;
}

std::size_t ClientHandler::serve_step(Buffer& out) {
  Request request{.arguments = {{}}, .size = step_->end - step_->begin};
  step_->group ? request.arguments.append_range(step_->group->keys() | std::views::keys)
               : request.arguments.push_back(step_->key);
  if (!run(step_->whole, request, out)) return 0;
  // Under NOLOOP, the step's write has silently ended the tracking that the step's reads need.
  if (client.skips_own_writes && client.tracks_reads() && step_->reads != 0) {
    for (const std::string_view key : node_.workspace.keys) node_.tracking.on_read(key, client.id);
  }
  for (const auto& [command, error] : steps_.finish()) {
    if (!error.empty()) node_.count_error(command, error);
    client.last_command = command->name;
    stopwatch_.count(*command);
    node_.metrics.commands.add();
  }
  return steps_.answered_bytes();
}

RequestLimits ClientHandler::limits() const {
  if (!client.is_authenticated) return unauthenticated_limits;
  // A queued request has passed the limit already, and may have grown if it was inline.
  const std::size_t bytes =
      is_executing_transaction() ? std::numeric_limits<std::size_t>::max() : node_.settings.max_request_bytes;
  return {.bytes = bytes, .arguments = arguments_max};
}

Pipeline ClientHandler::pipeline_behind(std::size_t request_bytes) const {
  const std::size_t input_bytes = is_executing_transaction() ? 0 : request_bytes;
  return {.queued = executing_.view().substr(request_bytes - input_bytes),
          .input = input_.substr(input_bytes),
          .served_bytes = input_bytes,
          .database = client.database,
          .limits = limits()};
}

bool ClientHandler::dispatch(const Request& request, Buffer& out) {
  const Arguments arguments = request.arguments;
  // A web page can make a browser send an HTTP request to this port, with commands in its body.
  if (is_word(arguments[0], "post") || is_word(arguments[0], "host:")) {
    violation_ = "it sent an HTTP request, but this port speaks the Redis protocol";
    end();
    return true;
  }
  Reply reply{out, client.protocol};
  const Command* const command = find_command(arguments);
  client.last_command = command != nullptr ? command->name : "NULL";
  if (const std::string refusal = why_refused(command, arguments, client); !refusal.empty()) {
    if (command == nullptr && client.is_authenticated) count_unknown(node_.metrics, arguments);
    reject(command, refusal, reply);
  } else if (node_.holds_commands() && uses_keys(*command)) {
    is_held_ = true;
    return false;
  } else if (node_.is_loading() && uses_keys(*command) && !invalidates(*command)) {
    reject(command,
           "LOADING this server is still copying the data of its cluster; try again, or use another server",
           reply);
  } else if (transaction && !command->has(Command::never_queued)) {
    const std::size_t begin = transaction->requests.size();
    Reply{transaction->requests, client.protocol}.bulks(arguments);
    ++transaction->count;
    bool follows_write = false;
    command->keys.for_each(arguments, [&, &queued = *transaction](std::string_view key) {
      const auto [last_write, is_new] = queued.last_writes.try_emplace(std::hash<std::string_view>{}(key));
      queued.repeats_key = queued.repeats_key || !is_new;
      follows_write = last_write->second != 0;
      if (may_create(*command, arguments)) last_write->second = queued.requests.size();
    });
    steps_.add(*command, request, begin, transaction->requests.size(), follows_write);
    reply.status("QUEUED");
  } else {
    return run(*command, request, out);
  }
  return true;
}

/// Returns true for a DEL or UNLINK that ends a transaction or the input. Such an erase must not reach another
/// server before the client's earlier writes, or the lock's next holder would read old data. Other erases do
/// not wait, so that a bulk pipeline needs no round trip for each.
bool ClientHandler::may_release_lock(const Command& command, const Request& request) const {
  if (!node_.settings.cache.confirm_writes ||
      !(step_ != nullptr ? step_->ends_with_erase : is_erase(command)))
    return false;
  const Pipeline rest = pipeline_behind(request.size);
  if (is_executing_transaction()) return rest.queued.empty();
  Request next;
  return Parser{}.parse(rest.input, rest.limits, next) != Parsed::complete;
}

bool ClientHandler::run(const Command& command, const Request& request, Buffer& out) {
  // A listing asks the neighbours too, which would list the keys that this client has just flushed.
  const bool awaits_writes = is_listing(command) || may_release_lock(command, request);
  if (awaits_writes && !is_committing() && !replies_.confirm_all(out)) return false;
  const std::size_t size_before = out.size();
  try {
    collect_keys(command, request.arguments);
    if (node_.withholds && command.has(Command::reads)) node_.keyspace.require_sessions(node_.workspace.keys);
    if (!run_when_gathered(command, request, out)) return false;
  } catch (const std::exception& problem) {
    if (waits_.is_waiting()) throw;  // The late answer would go to the next request, so the connection ends.
    out.truncate(size_before);
    Reply reply{out, client.protocol};
    step_ != nullptr ? steps_.fail(error_text(problem), executing_.view(), reply)
                     : reply.error(error_text(problem));
    if (step_ != nullptr && steps_.answered_bytes() == request.size) holds_.erase_anyway();
  }
  if (step_ == nullptr) {
    if (const std::string_view reply = out.view().substr(size_before); reply.starts_with('-'))
      node_.count_error(&command, reply);
    late_command_ = awaits_answer() || !late_reply_.empty() ? &command : nullptr;
    stopwatch_.count(command);
  }
  node_.metrics.hits.add(std::exchange(reads_.hits, 0));
  node_.metrics.misses.add(std::exchange(reads_.misses, 0));
  fetches_.drop_strings();
  decision_.end_request();
  commit_.end_request();
  holds_.release();
  node_.locks.release(client.id);
  return true;
}

void ClientHandler::reject(const Command* command, const std::string& error, Reply& reply) {
  const bool aborts = command != nullptr && command->name == "exec";
  node_.count_error(command, aborts ? "EXECABORT" : std::string_view{error}, true);
  if (aborts) {
    transaction.reset();
    const std::string_view cause = std::string_view{error}.substr(error.starts_with("ERR ") ? 4 : 0);
    return reply.error("EXECABORT Transaction discarded because of: " + std::string{cause});
  }
  if (transaction) transaction->has_failed = true;
  reply.error(error);
}

void ClientHandler::collect_keys(const Command& command, std::span<const std::string_view> arguments) {
  const bool is_tracked =
      (command.has(Command::reads) || command.has(Command::runs_script)) && client.tracks_reads();
  command.keys.for_each(arguments, [&](std::string_view key) {
    check_not_reserved(key, client.database);
    node_.workspace.keys.push_back(stored_key(key));
    if (is_tracked) node_.tracking.on_read(node_.workspace.keys.back(), client.id);
  });
}

std::string_view ClientHandler::stored_key(std::string_view key) {
  if (client.database == 0) return key;
  return node_.workspace.prefixed_keys.emplace_back(database_prefix(client.database)).append(key);
}

void ClientHandler::await_reply(const std::function<void(const Done&)>& begin, LateReply interrupted) {
  const auto take = [this](const LateReply& write) {
    interrupt_ = nullptr;
    Reply reply{late_reply_, client.protocol};
    try {
      write(reply);
    } catch (const std::exception& problem) {
      reply.error(error_text(problem));
    }
  };
  waits_.start<LateReply>(std::cref(begin), take);
  if (interrupted && waits_.is_waiting() && !interrupt_)
    interrupt_ = [take, write = std::move(interrupted)] { take(write); };
}

void ClientHandler::start_job(Job job) {
  if (is_client_gone_) return;  // Jobs only read.
  if (node_.jobs.size() >= jobs_max)
    throw CommandError{"ERR " + std::to_string(jobs_max) +
                       " clients are in KEYS, SCAN, DBSIZE or RANDOMKEY; try again"};
  auto work = [&node = node_, id = client.id, protocol = client.protocol,
               write_reply = std::move(job)](const std::stop_token& stop) {
    const auto out = std::make_shared<Buffer>();
    Reply reply{*out, protocol};
    try {
      write_reply(stop, reply);
    } catch (const std::exception& problem) {
      out->truncate(0);
      reply.error(error_text(problem));
    }
    node.mailbox.post([&node, id, out] {
      node.jobs.erase(id);
      ClientHandler* const handler = node.find_handler(id);
      if (handler == nullptr) return;
      handler->late_reply_ = std::move(*out);
      handler->has_job_ = false;
      handler->transport_.wake();
    });
  };
  node_.jobs.try_emplace(client.id, std::move(work));
  has_job_ = true;
}

void ClientHandler::execute_transaction() {
  executing_ = std::move(transaction->requests);
  transaction_bytes_ = executing_.size();
  if (transaction->repeats_key) last_writes_ = std::move(transaction->last_writes);
  stopwatch_.begin_transaction();
  if (transaction->repeats_key)
    client.seen.begin(2 * node_.settings.cache.max_drift, node_.settings.max_buffer_bytes);
  transaction.reset();
}

}  // namespace geolru::server
