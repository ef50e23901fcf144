// server/commands/subscription.cpp – subscriptions to the channel of invalidations and to those of Sentinel.
//
// RESP2 has no push messages. A RESP2 client that caches therefore subscribes a second connection to the
// first channel, and names that connection in CLIENT TRACKING ON REDIRECT.
#include "server/commands/table.hpp"

namespace geolru::server {
namespace {

constexpr std::size_t subscriptions_max = 256, channel_bytes_max = 128;

using Subscriptions = Client::Names Client::*;

/// These commands reply once for each channel, which would not fit the array that EXEC has announced.
void refuse_in_transaction(const Call& call) {
  if (call.caller.is_executing_transaction())
    throw CommandError{"ERR Command not allowed inside a transaction"};
}

bool is_of_sentinel(std::string_view name) {
  return name.size() <= channel_bytes_max && (name.starts_with('+') || name.starts_with('-') ||
                                              name.starts_with("[-+]") || name == "switch-master");
}

void confirm(Call& call, std::optional<std::string_view> name) {
  call.reply.push(3);
  call.reply.bulk(call.command.name);
  name ? call.reply.bulk(*name) : call.reply.null();
  call.reply.integer(call.client.channels.size() + call.client.patterns.size());
}

template <Subscriptions Which>
void subscribe(Call& call) {
  refuse_in_transaction(call);
  const bool is_sentinel = !call.server.settings.sentinel_name.empty();
  Client::Names all = call.client.*Which;
  for (const std::string_view name : call.arguments.subspan(1)) {
    if (!(Which == &Client::channels && name == invalidation_channel) &&
        !(is_sentinel && (is_of_sentinel(name) || (Which == &Client::patterns && name == "*"))))
      throw CommandError{"ERR geolru-server has no Pub/Sub; its only channel is " +
                         std::string{invalidation_channel} + ", for CLIENT TRACKING with REDIRECT" +
                         (is_sentinel ? ", beside those of Sentinel, such as +switch-master" : "")};
    if (all.emplace(name).second && all.size() > subscriptions_max)
      throw CommandError{"ERR a client may have " + std::to_string(subscriptions_max) + " subscriptions"};
  }
  for (const std::string_view name : call.arguments.subspan(1)) {
    (call.client.*Which).emplace(name);
    confirm(call, name);
  }
}

template <Subscriptions Which>
void unsubscribe(Call& call) {
  refuse_in_transaction(call);
  Client::Names& all = call.client.*Which;
  std::vector<std::string> names{call.arguments.begin() + 1, call.arguments.end()};
  if (names.empty()) names.assign(all.begin(), all.end());
  if (names.empty()) confirm(call, std::nullopt);
  for (const std::string& name : names) {
    all.erase(name);
    confirm(call, name);
  }
}

}  // namespace

std::vector<Command> subscription_commands() {
  return {
      {"subscribe", -2, subscribe<&Client::channels>, Command::while_subscribed},
      {"unsubscribe", -1, unsubscribe<&Client::channels>, Command::while_subscribed},
  };
}

std::vector<Command> pattern_subscription_commands() {
  return {
      {"psubscribe", -2, subscribe<&Client::patterns>, Command::while_subscribed},
      {"punsubscribe", -1, unsubscribe<&Client::patterns>, Command::while_subscribed},
  };
}

}  // namespace geolru::server
