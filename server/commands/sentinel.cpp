// server/commands/sentinel.cpp – the commands of Redis Sentinel. Every server can answer for every key, so
// each names itself as the master, and a client that has lost its server moves to the next one on its list.
#include <array>

#include "server/commands/table.hpp"
#include "server/ops/failover.hpp"

namespace geolru::server {
namespace {

bool names_this_group(const Call& call) { return call.arguments[2] == call.server.settings.sentinel_name; }

void require_group(const Call& call) {
  if (!names_this_group(call)) throw CommandError{"ERR No such master with that name"};
}

/// Closes the connection while the server cannot or should not serve keys, so that the client asks the next server.
template <void (*Handler)(Call&)>
void while_serving(Call& call) {
  call.server.clients.takes_callers() ? Handler(call) : call.caller.end();
}

void master_address(Call& call) {
  if (!names_this_group(call)) return call.reply.null_array();
  const HostPort address = announced_address(call.server.settings, call.caller.transport());
  call.reply.bulks(std::array{address.host, std::to_string(address.port)});
}

void describe_master(Call& call) {
  const HostPort address = announced_address(call.server.settings, call.caller.transport());
  call.reply.map(7);
  call.reply.field("name").bulk(call.server.settings.sentinel_name);
  call.reply.field("ip").bulk(address.host);
  call.reply.field("port").bulk(std::to_string(address.port));
  call.reply.field("runid").bulk(call.server.cache.stats().origin);
  call.reply.field("flags").bulk("master");
  call.reply.field("num-other-sentinels").bulk(std::to_string(live_neighbours(call.server.cache).size()));
  call.reply.field("config-epoch").bulk("0");
}

void one_master(Call& call) {
  require_group(call);
  describe_master(call);
}

void all_masters(Call& call) {
  call.reply.array(1);
  describe_master(call);
}

void list_nobody(Call& call) {
  require_group(call);
  call.reply.array(0);
}

}  // namespace

std::vector<Command> sentinel_commands() {
  return {
      {"sentinel", -2},
      {"sentinel|get-master-addr-by-name", 3, while_serving<master_address>},
      {"sentinel|help", 2, list_subcommands},
      {"sentinel|master", 3, while_serving<one_master>},
      {"sentinel|masters", 2, while_serving<all_masters>},
      {"sentinel|replicas", 3, list_nobody},
      {"sentinel|sentinels", 3, list_nobody},
      {"sentinel|slaves", 3, list_nobody},
  };
}

}  // namespace geolru::server
