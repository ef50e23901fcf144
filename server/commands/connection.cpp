// server/commands/connection.cpp – the handshake, the choice of a database, and transactions.
#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <array>

#include "server/base/databases.hpp"
#include "server/commands/numbers.hpp"
#include "server/commands/table.hpp"

namespace geolru::server {
namespace {

/// Compares digests, so that the time taken reveals neither the password's length nor a common prefix.
bool is_same_secret(std::string_view a, std::string_view b) {
  const auto digest = [](std::string_view text) {
    std::array<unsigned char, SHA256_DIGEST_LENGTH> bytes{};
    if (SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), bytes.data()) == nullptr)
      throw CommandError{"ERR the password could not be checked"};
    return bytes;
  };
  return CRYPTO_memcmp(digest(a).data(), digest(b).data(), SHA256_DIGEST_LENGTH) == 0;
}

void authenticate(Call& call, std::string_view user, std::string_view password) {
  const std::string &expected = call.server.settings.password, &other = call.server.settings.other_password;
  const bool is_other = !other.empty() && is_same_secret(password, other);
  if (user != "default" || !(expected.empty() || is_same_secret(password, expected) || is_other)) {
    call.server.metrics.authentication_failures.add();
    throw CommandError{"WRONGPASS invalid username-password pair or user is disabled."};
  }
  call.client.is_authenticated = true;
}

void auth(Call& call) {
  const Arguments words = call.arguments;
  if (words.size() > 3) throw CommandError{syntax_error};
  if (words.size() == 2 && call.server.settings.password.empty())
    throw CommandError{
        "ERR AUTH <password> called without any password configured for the default user. Are you sure your "
        "configuration is correct?"};
  authenticate(call, words.size() == 3 ? words[1] : "default", words.back());
  call.reply.ok();
}

Protocol parse_protocol(std::string_view text) {
  const std::int64_t version =
      checked_integer(text, "ERR Protocol version is not an integer or out of range");
  if (version != 2 && version != 3) throw CommandError{"NOPROTO unsupported protocol version"};
  return static_cast<Protocol>(version);
}

/// HELLO [version [AUTH user password] [SETNAME name]]
void hello(Call& call) {
  const Arguments words = call.arguments;
  Client& client = call.client;
  const Protocol protocol = words.size() > 1 ? parse_protocol(words[1]) : client.protocol;
  Arguments credentials;
  std::optional<std::string_view> name;
  for (std::size_t i = 2; i < words.size(); ++i) {
    if (is_word(words[i], "auth") && i + 2 < words.size()) {
      credentials = words.subspan(i + 1, 2);
      i += 2;
    } else if (is_word(words[i], "setname") && i + 1 < words.size()) {
      name = words[++i];
      check_printable(*name, "Client names");
    } else {
      throw CommandError{"ERR Syntax error in HELLO option '" + excerpt(words[i]) + "'"};
    }
  }
  if (!credentials.empty()) authenticate(call, credentials[0], credentials[1]);
  if (!client.is_authenticated)
    throw CommandError{
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH "
        "<user> <pass> option can be used to authenticate the client and select the RESP protocol version at "
        "the same time"};
  if (name) client.name = *name;
  if (protocol == Protocol::resp2 && client.redirect == 0) call.caller.stop_tracking();
  client.protocol = protocol;

  Reply reply{call.out, protocol};
  reply.map(7);
  reply.field("server").bulk("redis");
  reply.field("version").bulk(redis_version);
  reply.field("proto").integer(protocol);
  reply.field("id").integer(client.id);
  reply.field("mode").bulk("standalone");
  reply.field("role").bulk("master");
  reply.field("modules").array(0);
}

void ping(Call& call) {
  if (call.arguments.size() > 2) throw CommandError{wrong_arity(call.command)};
  const bool has_text = call.arguments.size() == 2;
  const std::string_view text = has_text ? call.arguments[1] : "";
  if (call.client.only_listens()) return call.reply.bulks(std::array<std::string_view, 2>{"pong", text});
  has_text ? call.reply.bulk(text) : call.reply.status("PONG");
}

void quit(Call& call) {
  call.caller.end();
  call.reply.ok();
}

void reset(Call& call) {
  call.caller.transaction.reset();
  call.caller.stop_tracking();
  call.client.protocol = Protocol::resp2;
  call.client.channels.clear();
  call.client.patterns.clear();
  call.client.database = 0;
  call.client.name.clear();
  call.client.is_authenticated = call.server.settings.password.empty();
  call.reply.status("RESET");
}

void select_database(Call& call) {
  const std::int64_t database = call.integer(1);
  if (database < 0 || database >= database_count) throw CommandError{"ERR DB index is out of range"};
  call.client.database = static_cast<unsigned>(database);
  call.reply.ok();
}

void multi(Call& call) {
  if (call.caller.transaction) throw CommandError{"ERR MULTI calls can not be nested"};
  call.caller.transaction.emplace();
  call.reply.ok();
}

void exec(Call& call) {
  std::optional<Transaction>& transaction = call.caller.transaction;
  if (!transaction) throw CommandError{"ERR EXEC without MULTI"};
  if (transaction->has_failed) {
    transaction.reset();
    throw CommandError{"EXECABORT Transaction discarded because of previous errors."};
  }
  call.reply.array(transaction->count);  // The queued commands supply the elements.
  call.caller.execute_transaction();
}

void discard(Call& call) {
  if (!call.caller.transaction) throw CommandError{"ERR DISCARD without MULTI"};
  call.caller.transaction.reset();
  call.reply.ok();
}

}  // namespace

std::vector<Command> connection_commands() {
  return {
      {"auth", -2, auth, Command::before_auth},
      {"hello", -1, hello, Command::before_auth},
      {"ping", -1, ping, Command::while_subscribed | Command::in_scripts},
      {"echo", 2, [](Call& call) { call.reply.bulk(call.arguments[1]); }, Command::in_scripts},
      {"quit", -1, quit, Command::before_auth | Command::never_queued | Command::while_subscribed},
      {"reset", 1, reset, Command::before_auth | Command::never_queued | Command::while_subscribed},
      {"select", 2, select_database},
      {"multi", 1, multi, Command::never_queued},
      {"exec", 1, exec, Command::never_queued},
      {"discard", 1, discard, Command::never_queued},
  };
}

}  // namespace geolru::server
