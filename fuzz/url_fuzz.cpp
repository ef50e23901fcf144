// fuzz/url_fuzz.cpp – the parser of a worker's URL throws only std::invalid_argument, gives only seeds that are
// addresses, and neither takes nor repeats a secret. Any percent-encoded name of a cluster is read back.
#include <array>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

#include <geolru/config.hpp>

#include "fuzz/check.hpp"
#include "gossip/core/address.hpp"

namespace geolru {

/// Replaces the library's function, so that this program needs only the sources of the parser.
void log_to_stderr(LogLevel, std::string_view) {}

namespace {

void check_cluster_name(const std::string& name) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string url = "geolru://host:1/";
  for (const unsigned char byte : name) url += {'%', digits[byte / 16], digits[byte % 16]};
  const Options options = options_from_url(url);
  CHECK(options.cluster == name && options.seeds == std::vector<std::string>{"host:1"});
}

}  // namespace
}  // namespace geolru

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string input{reinterpret_cast<const char*>(data), size};
  if (!input.empty()) geolru::check_cluster_name(input);
  const std::string secret = "Zq7-hidden";
  if (input.find(secret) != std::string::npos) return 0;
  const std::string with_password = "geolru://user:" + secret + "@" + input;
  const std::array urls{input, input + "&secret=" + secret, input + "?secrets=" + secret, with_password};
  for (const std::string& url : urls) {
    try {
      const geolru::Options options = geolru::options_from_url(url);
      CHECK(options.secrets.empty() && url != with_password);
      if (url.find('?') != std::string::npos) continue;
      CHECK(options.follow && options.confirm_writes);
      for (const std::string& seed : options.seeds) CHECK(geolru::gossip::parse_host_port(seed).has_value());
    } catch (const std::invalid_argument& error) {
      CHECK(std::string_view{error.what()}.find(secret) == std::string_view::npos);
    }
  }
  return 0;
}
