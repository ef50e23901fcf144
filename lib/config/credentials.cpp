#include "lib/config/credentials.hpp"

#include <array>
#include <format>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <geolru/config.hpp>

#include "crdt/base/text.hpp"
#include "crdt/limits.hpp"
#include "lib/config/option_table.hpp"
#include "lib/config/ranges.hpp"

namespace geolru {
namespace {

namespace limits = crdt::limits;

void check_secret(const std::string& source, const std::string& secret) {
  if (secret.size() >= limits::secret_bytes_min && secret.size() <= limits::secret_bytes_max) return;
  refuse(
      std::format("{} holds one of {} bytes; use a secret of {} to {} bytes that nobody can guess, as "
                  "`openssl rand -base64 32` prints",
                  source, secret.size(), limits::secret_bytes_min, limits::secret_bytes_max));
}

void check_secrets(const Options& options) {
  if (options.secrets.size() > limits::secrets_max) {
    refuse(std::format(
        "Options::secrets holds {} secrets; keep at most {}, the one in use and those that it replaces",
        options.secrets.size(), limits::secrets_max));
  }
  for (const std::string& secret : options.secrets) check_secret("Options::secrets", secret);
  if (options.secret_file.empty()) return;
  if (!options.secrets.empty())
    refuse("Options::secrets and Options::secret_file are both set; set one of them");
  if (options.secret_file.contains('\0'))
    refuse("Options::secret_file has a zero byte; set it to the path of a file with one secret a line");
}

bool uses_files(const TlsFiles& tls) {
  return !tls.certificate.empty() || !tls.key.empty() || !tls.ca.empty() || !tls.allow.empty();
}

void check_files(const TlsFiles& tls) {
  const std::array<std::pair<const char*, const std::string*>, 3> paths{
      {{"certificate", &tls.certificate}, {"key", &tls.key}, {"ca", &tls.ca}}};
  for (const auto& [member, path] : paths) {
    if (!path->empty() && !path->contains('\0')) continue;
    refuse(std::string{"Options::tls."} + member +
           " names no file; set certificate, key and ca, each to the path of a file in PEM");
  }
  if (tls.allow.size() > limits::allowed_names_max) {
    refuse(std::format("Options::tls.allow holds {} names; use at most {}", tls.allow.size(),
                       limits::allowed_names_max));
  }
  for (const std::string& name : tls.allow) {
    if (name.empty())
      refuse("Options::tls.allow holds an empty name; name those that may join, or leave the list empty");
    check_name("tls.allow", name);
  }
}

/// Returns the first option that leads beyond loopback, with its address, in the words of an error message.
std::optional<std::string> find_remote_address(const Options& options) {
  std::vector<std::pair<const char*, std::string_view>> addresses{{"listen", options.listen}};
  // ":port" is a host that peers see: if that were another machine's, they would have come through `listen`.
  if (!options.advertise.starts_with(':')) addresses.emplace_back("advertise", options.advertise);
  for (const std::string& seed : options.seeds) addresses.emplace_back("seeds", seed);
  for (const auto& [member, address] : addresses) {
    if (!address.empty() && !gossip::is_loopback(address))
      return std::string{"Options::"} + member + " holds " + text::quote(address);
  }
  return std::nullopt;
}

}  // namespace

gossip::Security security_of(const Options& options) {
  gossip::Security security{.secrets = options.secrets,
                            .files = std::nullopt,
                            .insecure = options.insecure,
                            .secret_file = options.secret_file};
  check_secrets(options);
  if (uses_files(options.tls)) {
    if (!security.is_plain()) {
      refuse(std::string{options.secrets.empty() ? "Options::secret_file" : "Options::secrets"} +
             " and Options::tls are both set; set one of them, the same on every node");
    }
    check_files(options.tls);
    security.files = {.certificate = options.tls.certificate,
                      .key = options.tls.key,
                      .ca = options.tls.ca,
                      .allow = options.tls.allow};
  }
  if (!security.is_plain() || options.insecure) return security;
  // Plain links stay on this machine, unless they are wanted.
  const std::optional<std::string> remote = find_remote_address(options);
  if (!remote) return security;
  const std::optional<std::string> secret = read_variable("secret");
  if (!secret) {
    refuse(*remote +
           ", which is not on loopback, and links would be plain; set Options::secrets (or "
           "Options::secret_file, Options::tls or the environment variable GEOLRU_SECRET) on every node of "
           "the cluster, or Options::insecure if that is meant");
  }
  check_secret("the environment variable GEOLRU_SECRET", *secret);
  security.secrets = {*secret};
  return security;
}

}  // namespace geolru
