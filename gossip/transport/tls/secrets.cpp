#include "gossip/transport/tls/secrets.hpp"

#include <algorithm>
#include <format>

#include "crdt/base/text.hpp"
#include "crdt/limits.hpp"

namespace geolru::gossip::transport {

std::vector<std::string> read_secrets(const TextFile& file) {
  const std::string advice = "; write one secret a line, as `openssl rand -base64 32` prints it";
  const WipedText read = file.read();
  const std::string& content = read.text;
  // Reject binary files: any newline bytes in one would split it into secrets that the operator never chose.
  const auto is_binary = [](unsigned char c) { return c < 0x20 && c != '\n' && c != '\t'; };
  if (std::ranges::any_of(content, is_binary)) file.refuse("is not text" + advice);
  // Reject PEM files. Each line becomes a secret, and anyone could guess the "-----BEGIN" line.
  if (content.contains("-----BEGIN ")) file.refuse("is a PEM file" + advice);

  std::vector<std::string> secrets;
  std::string_view rest = content;
  for (std::size_t number = 1; !rest.empty(); ++number) {
    const std::string_view line = text::take_line(rest);
    if (line.empty() || line.starts_with('#')) continue;
    if (line.size() < limits::secret_bytes_min || line.size() > limits::secret_bytes_max) {
      file.refuse(std::format("has {} bytes in line {}, but a secret has {} to {}{}", line.size(), number,
                              limits::secret_bytes_min, limits::secret_bytes_max, advice));
    }
    secrets.emplace_back(line);
  }
  if (secrets.empty()) file.refuse("holds no secret (lines that start with # are comments)" + advice);
  if (secrets.size() > limits::secrets_max) {
    file.refuse(std::format("holds {} secrets; keep at most {}", secrets.size(), limits::secrets_max));
  }
  return secrets;
}

std::vector<std::string> spellings_of(std::string_view secret) {
  const std::string trimmed{text::trim(secret)};
  if (trimmed.size() < limits::secret_bytes_min) return {std::string{secret}};
  std::vector<std::string> spellings{trimmed, trimmed + "\n", trimmed + "\r\n"};
  if (std::ranges::find(spellings, secret) == spellings.end()) spellings.emplace_back(secret);
  return spellings;
}

}  // namespace geolru::gossip::transport
