#include "server/session.hpp"

#include <limits>

#include "server/commands/table.hpp"
#include "server/databases.hpp"
#include "server/resp/words.hpp"

namespace geolru::server {
namespace {

constexpr std::size_t jobs_max = 1024;
constexpr unsigned fetch_retries_max = 3;
constexpr std::size_t arguments_max = std::size_t{1} << 20;
constexpr RequestLimits unauthenticated_limits{.bytes = std::size_t{16} << 10, .arguments = 10};

/// Turns an exception of the library into the text of an error reply.
std::string error_text(const std::exception& problem) {
  if (dynamic_cast<const CommandError*>(&problem) != nullptr) return problem.what();
  if (dynamic_cast<const std::bad_alloc*>(&problem) != nullptr) return "OOM the server is out of memory";
  constexpr std::string_view library = "geolru: ";
  const std::string_view text = problem.what();
  return "ERR " + std::string{text.substr(text.starts_with(library) ? library.size() : 0)};
}

}  // namespace

Session::Session(Node& node, Transport& transport, ClientId id) : node_{node}, transport_{transport} {
  client.id = id;
  client.is_authenticated = node.settings.password.empty();
  client.connected_at = client.active_at = node.now;
  node.sessions.emplace(id, this);
  node.metrics.clients.set(node.sessions.size());
}

Session::~Session() {
  stop_tracking();
  if (const auto job = node_.jobs.find(client.id); job != node_.jobs.end()) job->second.request_stop();
  node_.sessions.erase(client.id);
  node_.metrics.clients.set(node_.sessions.size());
}

std::size_t Session::held_bytes() const {
  return (transaction ? transaction->requests.size() : 0) + executing_.size() + invalidations_.size();
}

std::size_t Session::serve(std::string_view input, Buffer& out) {
  if (!job_reply_.empty()) out.append(std::exchange(job_reply_, {}).view());
  std::size_t consumed = 0;
  while (!is_waiting_ && !has_ended_ && out.size() < output_bytes_per_call) {
    if (is_executing_transaction()) {
      executing_.consume(serve_next(executing_.view(), out));
      if (executing_.empty()) client.overrides_caching = false;
      continue;
    }
    // An invalidation must not overtake a value that was read before it, or the client would cache that
    // value.
    if (!invalidations_.empty() && !fetched_) out.append(std::exchange(invalidations_, {}).view());
    const std::size_t size = serve_next(input.substr(consumed), out);
    if (size == 0) break;
    consumed += size;
  }
  if (consumed != 0) client.active_at = node_.now;
  return consumed;
}

std::size_t Session::serve_next(std::string_view input, Buffer& out) {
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

  node_.workspace.keys.clear();
  if (client.database != 0) node_.workspace.prefixed_keys.clear();
  if (client.is_authenticated && !transaction && !client.overrides_caching && !client.is_subscribed) {
    if (is_plain_get(request)) return serve_reads(input, out);
    if (const std::size_t size = serve_writes(input, out); size != 0) return size;
  }
  dispatch(request.arguments, out);
  const bool waits_for_fetch = is_waiting_ && !node_.jobs.contains(client.id);
  if (waits_for_fetch) return 0;
  fetched_.reset();
  fetch_retries_ = 0;
  if (!transaction && !is_executing_transaction() && client.last_command != "client|caching")
    client.overrides_caching = false;
  node_.metrics.commands.add();
  return request.size;
}

RequestLimits Session::limits() const {
  if (!client.is_authenticated) return unauthenticated_limits;
  // A queued request has passed the limit already, and may have grown if it was inline.
  const std::size_t bytes =
      is_executing_transaction() ? std::numeric_limits<std::size_t>::max() : node_.settings.max_request_bytes;
  return {.bytes = bytes, .arguments = arguments_max};
}

void Session::dispatch(std::span<const std::string_view> arguments, Buffer& out) {
  Reply reply{out, client.protocol};
  // A web page can make a browser send an HTTP request to this port, with commands in its body.
  if (is_word(arguments[0], "post") || is_word(arguments[0], "host:")) {
    violation_ = "it sent an HTTP request, but this port speaks the Redis protocol";
    return end();
  }
  const Command* const command = find_command(arguments);
  client.last_command = command != nullptr ? command->name : "NULL";
  if (command == nullptr) return reject(command, why_unknown(arguments), reply);
  if (!command->accepts(arguments.size())) return reject(command, wrong_arity(*command), reply);
  if (!client.is_authenticated && !command->has(Command::before_auth))
    return reject(command, "NOAUTH Authentication required.", reply);
  if (client.only_listens() && !command->has(Command::while_subscribed))
    return reject(
        command,
        "ERR Can't execute '" + std::string{command->name} +
            "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context",
        reply);
  if (transaction && !command->has(Command::never_queued)) {
    Reply{transaction->requests, client.protocol}.bulks(arguments);
    ++transaction->count;
    return reply.status("QUEUED");
  }
  run(*command, arguments, out);
}

void Session::run(const Command& command, std::span<const std::string_view> arguments, Buffer& out) {
  const std::size_t size_before = out.size();
  try {
    collect_keys(command, arguments);
    Call call{node_, *this, client, command, arguments, node_.workspace.keys, out, {out, client.protocol}};
    command.handler(call);
  } catch (const std::exception& problem) {
    out.truncate(size_before);
    Reply{out, client.protocol}.error(error_text(problem));
    node_.metrics.command_errors.add();
  }
}

void Session::reject(const Command* command, const std::string& error, Reply& reply) {
  node_.metrics.command_errors.add();
  if (command != nullptr && command->name == "exec") {
    transaction.reset();
    const std::string_view cause = std::string_view{error}.substr(error.starts_with("ERR ") ? 4 : 0);
    return reply.error("EXECABORT Transaction discarded because of: " + std::string{cause});
  }
  if (transaction) transaction->has_failed = true;
  reply.error(error);
}

void Session::collect_keys(const Command& command, std::span<const std::string_view> arguments) {
  if (command.key_step == 0) return;
  const bool is_tracked = command.has(Command::reads) && client.tracks_reads();
  for (std::size_t i = 1; i < command.keys_end(arguments.size()); i += command.key_step) {
    if (client.database == 0 && is_reserved(arguments[i]))
      throw CommandError{R"(ERR keys that begin with "\xffgeolru:db" are reserved for databases 1 to 15)"};
    node_.workspace.keys.push_back(stored_key(arguments[i]));
    if (is_tracked) node_.tracking.on_read(node_.workspace.keys.back(), client.id);
  }
}

std::string_view Session::stored_key(std::string_view key) {
  if (client.database == 0) return key;
  return node_.workspace.prefixed_keys.emplace_back(database_prefix(client.database)).append(key);
}

const Values* Session::fetch(std::span<const std::string_view> keys) {
  if (fetched_) return &*fetched_;
  node_.cache.fetch_many_async(keys, [&node = node_, id = client.id](Values values) {
    if (std::this_thread::get_id() == node.loop_thread) {
      node.workspace.fetched_at_once = std::move(values);
      return;
    }
    node.mailbox.post([&node, id, late = std::move(values)]() mutable {
      Session* const session = node.find_session(id);
      if (session == nullptr) return;
      session->fetched_ = std::move(late);
      session->resume();
    });
  });
  fetched_.swap(node_.workspace.fetched_at_once);
  is_waiting_ = !fetched_;
  return fetched_ ? &*fetched_ : nullptr;
}

bool Session::retry_fetch() {
  if (++fetch_retries_ > fetch_retries_max) return false;
  fetched_.reset();
  return true;
}

void Session::start_job(Job job) {
  if (node_.jobs.size() >= jobs_max)
    throw CommandError{"ERR " + std::to_string(jobs_max) + " clients are in WAIT, KEYS or DBSIZE; try again"};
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
      Session* const session = node.find_session(id);
      if (session == nullptr) return;
      session->job_reply_ = std::move(*out);
      session->resume();
    });
  };
  node_.jobs.try_emplace(client.id, std::move(work));
  is_waiting_ = true;
}

void Session::resume() {
  is_waiting_ = false;
  transport_.wake();
}

void Session::execute_transaction() {
  executing_ = std::move(transaction->requests);
  transaction.reset();
}

void Session::stop_tracking() {
  node_.tracking.disable(client.id);
  client.tracking = TrackingMode::off;
  client.skips_own_writes = false;
  client.redirect = 0;
  invalidations_ = {};
}

void Session::invalidate(std::optional<std::string_view> key) {
  Session* const receiver = client.redirect == 0 ? this : node_.find_session(client.redirect);
  if (receiver != nullptr) return receiver->queue_invalidation(key);
  if (client.protocol != Protocol::resp3 || !invalidations_.empty()) return;
  Reply push{invalidations_, client.protocol};
  push.push(2);
  push.bulk("tracking-redir-broken");
  push.integer(client.redirect);
  transport_.wake();
}

void Session::queue_invalidation(std::optional<std::string_view> key) {
  if (client.protocol == Protocol::resp2 && !client.is_subscribed) return;
  // One invalidation of all keys replaces a queue that has grown too long.
  if (invalidations_.size() > node_.settings.max_buffer_bytes / 4) {
    invalidations_ = {};
    key.reset();
  }
  Reply push{invalidations_, client.protocol};
  if (client.protocol == Protocol::resp3) {
    push.push(2);
    push.bulk("invalidate");
  } else {
    push.push(3);
    push.bulk("message");
    push.bulk(invalidation_channel);
  }
  key ? push.bulks(std::span{&*key, 1}) : push.null();
  node_.metrics.invalidations.add();
  transport_.wake();
}

}  // namespace geolru::server
