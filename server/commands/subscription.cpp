// server/commands/subscription.cpp – SUBSCRIBE and UNSUBSCRIBE, for the channel of invalidations alone.
//
// RESP2 has no push messages. A RESP2 client that caches therefore subscribes a second connection to this
// channel, and names that connection in CLIENT TRACKING ON REDIRECT.
#include <array>

#include "server/commands/table.hpp"

namespace geolru::server {
namespace {

/// These commands reply once for each channel, which would not fit the array that EXEC has announced.
void refuse_in_transaction(const Call& call) {
  if (call.session.is_executing_transaction())
    throw CommandError{"ERR Command not allowed inside a transaction"};
}

void confirm(Call& call, std::optional<std::string_view> channel) {
  call.reply.push(3);
  call.reply.bulk(call.command.name);
  channel ? call.reply.bulk(*channel) : call.reply.null();
  call.reply.integer(call.client.is_subscribed);
}

void subscribe(Call& call) {
  refuse_in_transaction(call);
  const Arguments channels = call.arguments.subspan(1);
  for (const std::string_view channel : channels)
    if (channel != invalidation_channel)
      throw CommandError{"ERR geolru-server has no Pub/Sub; its only channel is " +
                         std::string{invalidation_channel} + ", for CLIENT TRACKING with REDIRECT"};
  call.client.is_subscribed = true;
  for (const std::string_view channel : channels) confirm(call, channel);
}

void unsubscribe(Call& call) {
  refuse_in_transaction(call);
  if (call.arguments.size() == 1) {
    const bool was_subscribed = std::exchange(call.client.is_subscribed, false);
    return confirm(call, was_subscribed ? std::optional{invalidation_channel} : std::nullopt);
  }
  for (const std::string_view channel : call.arguments.subspan(1)) {
    if (channel == invalidation_channel) call.client.is_subscribed = false;
    confirm(call, channel);
  }
}

}  // namespace

std::span<const Command> subscription_commands() {
  static constexpr auto commands = std::to_array<Command>({
      {"subscribe", -2, subscribe, Command::while_subscribed},
      {"unsubscribe", -1, unsubscribe, Command::while_subscribed},
  });
  return commands;
}

}  // namespace geolru::server
