#include "gossip/transport/tls/text_file.hpp"

#include <openssl/crypto.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <format>
#include <memory>
#include <stdexcept>
#include <system_error>

#include "crdt/base/text.hpp"
#include "crdt/limits.hpp"

namespace geolru::gossip::transport {

namespace {

/// Maximum file size, in case the path is /dev/urandom or similar. All public CAs take about 200 KiB.
constexpr std::size_t file_mib_max = 16;

std::string unreadable() { return "cannot be read: " + std::generic_category().message(errno); }

/// Tells a path from a secret in its place. A base64 secret may have slashes, even as its first character.
bool looks_like_path(const std::string& text) {
  const std::string first_part = text.substr(0, text.find('/', text.find_first_not_of('/')));
  return ::access(first_part.c_str(), F_OK) == 0 ||
         (text.starts_with('/') && text.size() < crdt::limits::secret_bytes_min);
}

}  // namespace

WipedText::~WipedText() { OPENSSL_cleanse(text.data(), text.size()); }

WipedText TextFile::read() const {
  // Open the file here, with close-on-exec (mode "e"), because OpenSSL would open it without that flag.
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file{std::fopen(path.c_str(), "re"), std::fclose};
  if (!file) refuse(unreadable());
  // Any private key fits into the first chunk, so no reallocation leaves an unwiped copy of the key behind.
  constexpr std::size_t chunk = 64 << 10;
  WipedText raw{{}};
  while (std::feof(file.get()) == 0) {
    const std::size_t size = raw.text.size();
    if (size > file_mib_max << 20) refuse(std::format("is larger than {} MiB", file_mib_max));
    raw.text.resize(size + chunk);
    raw.text.resize(size + std::fread(raw.text.data() + size, 1, chunk, file.get()));
    if (std::ferror(file.get()) != 0) refuse(unreadable());
  }
  std::string_view rest;
  try {
    rest = text::utf8_content(raw.text);
  } catch (const std::runtime_error& error) {
    refuse(std::string{"cannot be read: "} + error.what());
  }
  std::string lines;
  lines.reserve(rest.size() + 1);
  while (!rest.empty()) lines.append(text::trim(text::take_line(rest))).push_back('\n');
  return WipedText{std::move(lines)};
}

TextFile::Fingerprint TextFile::fingerprint() const {
  struct stat found{};
  if (::stat(path.c_str(), &found) != 0) refuse(unreadable());
  if (S_ISFIFO(found.st_mode)) return {};
  return {.device = found.st_dev,
          .inode = found.st_ino,
          .size = found.st_size,
          .modified_s = found.st_mtim.tv_sec,
          .modified_ns = found.st_mtim.tv_nsec,
          .changed_s = found.st_ctim.tv_sec,
          .changed_ns = found.st_ctim.tv_nsec};
}

void TextFile::refuse(const std::string& why) const {
  const std::string subject = "geolru: Options::" + option;
  // If the option holds PEM text instead of a path, quoting it could copy a private key to the log.
  if (path.contains("-----BEGIN "))
    throw std::invalid_argument{subject + " must be the path of a PEM file, not its contents"};
  if (option == "secret_file" && !looks_like_path(path))
    throw std::invalid_argument{subject + " " + why +
                                "; set it to the path of a file, and not to the secret"};
  throw std::invalid_argument{subject + ", " + text::quote(path) + ", " + why};
}

}  // namespace geolru::gossip::transport
