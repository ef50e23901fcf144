// server/commands/client.cpp – the subcommands of CLIENT.
#include <algorithm>
#include <sstream>

#include "crdt/base/text.hpp"
#include "server/commands/numbers.hpp"
#include "server/commands/table.hpp"

namespace geolru::server {
namespace {

std::string client_flags(const Caller& caller) {
  std::string flags;
  if (caller.client.is_subscribed()) flags += 'P';
  if (caller.transaction) flags += 'x';
  if (caller.is_waiting()) flags += 'b';
  if (caller.client.tracking != TrackingMode::off) flags += 't';
  if (caller.client.tracking == TrackingMode::broadcast) flags += 'B';
  return flags.empty() ? "N" : flags;
}

/// A handler outlives its connection until its work is done.
bool is_connected(const Caller& caller) { return caller.transport().info().descriptor >= 0; }

/// Returns a line of CLIENT LIST. It has the fields that clients parse, also where they are always zero.
std::string describe_client(const Services& server, const Caller& caller) {
  const Client& client = caller.client;
  const Transport::Info link = caller.transport().info();
  const auto seconds_since = [&](Ms then) { return (server.now - then) / std::chrono::seconds{1}; };
  std::ostringstream line;
  line << "id=" << client.id << " addr=" << link.peer << " laddr=" << link.local << " fd=" << link.descriptor
       << " name=" << client.name << " age=" << seconds_since(client.connected_at)
       << " idle=" << seconds_since(client.active_at) << " flags=" << client_flags(caller)
       << " db=" << client.database << " sub=" << client.channels.size() << " psub=" << client.patterns.size()
       << " ssub=0"
       << " multi=" << (caller.transaction ? std::to_string(caller.transaction->count) : "-1")
       << " qbuf=" << link.input_bytes << " qbuf-free=0 argv-mem=0"
       << " multi-mem=" << (caller.transaction ? caller.transaction->requests.size() : 0) << " obl=0 oll=0"
       << " omem=" << link.output_bytes
       << " tot-mem=" << link.input_bytes + link.output_bytes + caller.held_bytes()
       << " events=r cmd=" << client.last_command << " user=default"
       << " redir=" << (client.tracking == TrackingMode::off ? "-1" : std::to_string(client.redirect))
       << " resp=" << static_cast<int>(client.protocol) << " lib-name=" << client.library_name
       << " lib-ver=" << client.library_version << '\n';
  return line.str();
}

/// CLIENT LIST [TYPE type | ID id...]
void client_list(Call& call) {
  const Arguments words = call.arguments;
  const bool has_ids = words.size() > 3 && is_word(words[2], "id");
  const bool has_type = words.size() == 4 && is_word(words[2], "type");
  if (words.size() != 2 && !has_ids && !has_type) throw CommandError{syntax_error};
  std::vector<ClientId> ids;
  for (const std::string_view word : has_ids ? words.subspan(3) : Arguments{})
    ids.push_back(static_cast<ClientId>(checked_integer(word, "ERR Invalid client ID")));
  std::ranges::sort(ids);
  const std::string kind = has_type ? text::lower(words[3]) : "";
  if (has_type && kind != "normal" && kind != "pubsub" && kind != "master" && kind != "replica" &&
      kind != "slave")
    throw CommandError{"ERR Unknown client type '" + excerpt(words[3]) + "'"};
  std::string lines;
  for (const Caller* caller : call.server.clients.callers()) {
    if (has_ids && !std::ranges::binary_search(ids, caller->client.id)) continue;
    if (has_type && kind != (caller->client.is_subscribed() ? "pubsub" : "normal")) continue;
    if (is_connected(*caller)) lines += describe_client(call.server, *caller);
  }
  call.reply.text(lines);
}

/// CLIENT KILL address, or CLIENT KILL [ID id] [ADDR address] [SKIPME yes|no]
void client_kill(Call& call) {
  const Arguments words = call.arguments;
  const bool is_short = words.size() == 3;
  std::int64_t id = 0;
  const std::string_view* address = is_short ? &words[2] : nullptr;
  bool skips_caller = !is_short;
  if (!is_short && words.size() % 2 != 0) throw CommandError{syntax_error};
  for (std::size_t i = 2; i + 1 < words.size(); i += 2) {
    if (is_word(words[i], "id")) {
      id = to_integer(words[i + 1]).value_or(0);
      if (id < 1) throw CommandError{"ERR client-id should be greater than 0"};
    } else if (is_word(words[i], "addr")) {
      address = &words[i + 1];
    } else if (is_word(words[i], "skipme") && (is_word(words[i + 1], "yes") || is_word(words[i + 1], "no"))) {
      skips_caller = is_word(words[i + 1], "yes");
    } else {
      throw CommandError{"ERR syntax error; geolru-server selects clients by ID or ADDR"};
    }
  }
  if (id == 0 && address == nullptr)
    throw CommandError{"ERR syntax error; geolru-server selects clients by ID or ADDR"};
  std::size_t killed = 0;
  for (Caller* const caller : call.server.clients.callers()) {
    const ClientId each = caller->client.id;
    if ((id != 0 && each != static_cast<ClientId>(id)) || (skips_caller && each == call.client.id) ||
        (address != nullptr && caller->transport().info().peer != *address) || !is_connected(*caller))
      continue;
    ++killed;
    // The caller's own connection closes only once this reply is on its way.
    if (each != call.client.id) {
      caller->disconnect();
    } else {
      call.server.mailbox.post([&server = call.server, own = call.client.id] {
        if (Caller* const caller = server.clients.find_caller(own)) caller->disconnect();
      });
    }
  }
  if (is_short && killed == 0) throw CommandError{"ERR No such client"};
  is_short ? call.reply.ok() : call.reply.integer(killed);
}

void client_setname(Call& call) {
  check_printable(call.arguments[2], "Client names");
  call.client.name = call.arguments[2];
  call.reply.ok();
}

void client_getname(Call& call) {
  call.client.name.empty() ? call.reply.null() : call.reply.bulk(call.client.name);
}

void client_setinfo(Call& call) {
  const std::string attribute = excerpt(call.arguments[2]);
  const bool is_name = is_word(attribute, "lib-name");
  if (!is_name && !is_word(attribute, "lib-ver"))
    throw CommandError{"ERR Unrecognized option '" + attribute + "'"};
  check_printable(call.arguments[3], attribute);
  (is_name ? call.client.library_name : call.client.library_version) = call.arguments[3];
  call.reply.ok();
}

// -- Tracking ------------------------------------------------------------------------------------------

struct TrackingRequest {
  bool broadcast = false;
  bool opt_in = false;
  bool opt_out = false;
  bool no_loop = false;
  ClientId redirect = 0;
  std::vector<std::string> prefixes;
};

TrackingRequest parse_tracking(const Call& call) {
  const Arguments words = call.arguments;
  TrackingRequest request;
  for (std::size_t i = 3; i < words.size(); ++i) {
    const bool has_value = i + 1 < words.size();
    if (is_word(words[i], "bcast")) {
      request.broadcast = true;
    } else if (is_word(words[i], "optin")) {
      request.opt_in = true;
    } else if (is_word(words[i], "optout")) {
      request.opt_out = true;
    } else if (is_word(words[i], "noloop")) {
      request.no_loop = true;
    } else if (is_word(words[i], "prefix") && has_value) {
      request.prefixes.emplace_back(words[++i]);
    } else if (is_word(words[i], "redirect") && has_value) {
      if (request.redirect != 0)
        throw CommandError{"ERR A client can only redirect to a single other client"};
      request.redirect = static_cast<ClientId>(call.integer(++i));
      if (call.server.clients.find_caller(request.redirect) == nullptr)
        throw CommandError{"ERR The client ID you want redirect to does not exist"};
    } else {
      throw CommandError{syntax_error};
    }
  }
  return request;
}

TrackingMode mode_of(const TrackingRequest& request, TrackingMode current) {
  if (!request.broadcast && !request.prefixes.empty())
    throw CommandError{"ERR PREFIX option requires BCAST mode to be enabled"};
  if (current != TrackingMode::off && request.broadcast != (current == TrackingMode::broadcast))
    throw CommandError{
        "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then "
        "re-enabling it with a different mode."};
  if (request.broadcast && (request.opt_in || request.opt_out))
    throw CommandError{"ERR OPTIN and OPTOUT are not compatible with BCAST"};
  if (request.opt_in && request.opt_out) throw CommandError{"ERR You can't use both OPTIN and OPTOUT"};
  if ((request.opt_in && current == TrackingMode::opt_out) ||
      (request.opt_out && current == TrackingMode::opt_in))
    throw CommandError{
        "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then "
        "re-enabling it with a different mode."};
  if (request.broadcast) return TrackingMode::broadcast;
  return request.opt_in    ? TrackingMode::opt_in
         : request.opt_out ? TrackingMode::opt_out
                           : TrackingMode::reads;
}

void check_prefixes(const std::vector<std::string>& added, const std::vector<std::string>& existing) {
  constexpr std::size_t count_max = 64;
  constexpr std::size_t bytes_max = 1024;
  const auto is_too_long = [](const std::string& prefix) { return prefix.size() > bytes_max; };
  if (added.size() + existing.size() > count_max || std::ranges::any_of(added, is_too_long))
    throw CommandError{"ERR a client may track " + std::to_string(count_max) + " prefixes of up to " +
                       std::to_string(bytes_max) + " bytes"};
  const auto check_apart = [](const std::string& a, const std::string& b, const char* which) {
    if (a.starts_with(b) || b.starts_with(a))
      throw CommandError{"ERR Prefix '" + excerpt(a) + "' overlaps with " + which + " prefix '" + excerpt(b) +
                         "'. Prefixes for a single client must not overlap."};
  };
  for (std::size_t i = 0; i < added.size(); ++i) {
    for (const std::string& other : existing) check_apart(added[i], other, "an existing");
    for (std::size_t j = i + 1; j < added.size(); ++j) check_apart(added[i], added[j], "another provided");
  }
}

void client_tracking(Call& call) {
  Client& client = call.client;
  TrackingRequest request = parse_tracking(call);
  if (is_word(call.arguments[2], "off")) {
    call.caller.stop_tracking();
    return call.reply.ok();
  }
  if (!is_word(call.arguments[2], "on")) throw CommandError{syntax_error};
  if (client.protocol != Protocol::resp3 && request.redirect == 0)
    throw CommandError{
        "ERR RESP2 has no push messages; send HELLO 3 first, or REDIRECT to a client that subscribes to " +
        std::string{invalidation_channel}};
  const TrackingMode mode = mode_of(request, client.tracking);
  check_prefixes(request.prefixes, call.server.tracking.prefixes_of(client.id));
  if (request.broadcast && request.prefixes.empty()) request.prefixes.emplace_back();
  call.server.tracking.enable(client.id, std::move(request.prefixes));
  client.tracking = mode;
  client.redirect = request.redirect;
  client.skips_own_writes = request.no_loop;
  call.reply.ok();
}

void client_caching(Call& call) {
  const TrackingMode mode = call.client.tracking;
  if (mode == TrackingMode::off)
    throw CommandError{
        "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode "
        "enabled"};
  const bool caches = is_word(call.arguments[2], "yes");
  if (!caches && !is_word(call.arguments[2], "no")) throw CommandError{syntax_error};
  if (mode != (caches ? TrackingMode::opt_in : TrackingMode::opt_out))
    throw CommandError{caches
                           ? "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."
                           : "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode."};
  call.client.overrides_caching = true;
  call.reply.ok();
}

}  // namespace

std::vector<Command> client_commands() {
  return {
      {"client", -2},
      {"client|help", 2, list_subcommands},
      {"client|id", 2, [](Call& call) { call.reply.integer(call.client.id); }},
      {"client|info", 2, [](Call& call) { call.reply.text(describe_client(call.server, call.caller)); }},
      {"client|kill", -3, client_kill},
      {"client|list", -2, client_list},
      {"client|setname", 3, client_setname},
      {"client|getname", 2, client_getname},
      {"client|setinfo", 4, client_setinfo},
      {"client|tracking", -3, client_tracking},
      {"client|caching", 3, client_caching},
  };
}

}  // namespace geolru::server
