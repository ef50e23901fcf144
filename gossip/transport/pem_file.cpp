#include "gossip/transport/pem_file.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <new>
#include <stdexcept>
#include <string_view>
#include <system_error>

namespace geolru::gossip::transport {

namespace {

constexpr std::string_view pem_begin = "-----BEGIN ";

/// Far above the size of any CA bundle. It stops the reading of a device that never ends.
constexpr std::size_t pem_bytes_max = std::size_t{16} << 20;

/// The contents of a PEM file, as a stream for OpenSSL. They are wiped afterwards, because they may hold a private key.
class PemText {
 public:
  PemText(const PemFile& source, const std::string& path) {
    // The mode "e" sets close-on-exec, which OpenSSL's functions that take a path do not.
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file{std::fopen(path.c_str(), "re"), &std::fclose};
    if (!file) source.refuse_unreadable(errno);
    if (!stream_) throw std::bad_alloc{};
    std::array<char, 4096> chunk;
    for (std::size_t total = 0; std::feof(file.get()) == 0;) {
      const std::size_t size = std::fread(chunk.data(), 1, chunk.size(), file.get());
      if (std::ferror(file.get()) != 0) source.refuse_unreadable(errno);
      const int written = BIO_write(stream_.get(), chunk.data(), static_cast<int>(size));
      OPENSSL_cleanse(chunk.data(), size);
      if (size > 0 && written <= 0) throw std::bad_alloc{};
      if ((total += size) > pem_bytes_max) source.refuse("is not a PEM file: it is larger than 16 MiB");
    }
    if (BIO_ctrl_pending(stream_.get()) == 0) source.refuse("is empty");
    if (!contains(pem_begin)) {
      source.refuse(
          "is not a PEM file: it has no \"-----BEGIN\" line. Convert DER or PKCS #12 with the openssl "
          "command");
    }
    BIO_set_mem_eof_return(stream_.get(), 0);
  }

  /// Searches the part that has not been read from stream() yet.
  [[nodiscard]] bool contains(std::string_view part) const {
    char* data = nullptr;
    const long size = BIO_get_mem_data(stream_.get(), &data);
    return std::string_view{data, static_cast<std::size_t>(size)}.find(part) != std::string_view::npos;
  }
  [[nodiscard]] BIO* stream() const { return stream_.get(); }

 private:
  std::unique_ptr<BIO, decltype(&BIO_free)> stream_{BIO_new(BIO_s_secmem()), &BIO_free};
};

/// Keeps OpenSSL from asking for a password on the terminal.
int no_password(char*, int, int, void*) { return 0; }

std::string type_of(const EVP_PKEY* key) {
  const char* name = key != nullptr ? EVP_PKEY_get0_type_name(key) : nullptr;
  return name != nullptr ? name : "unknown";
}

}  // namespace

std::string last_error() {
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "unknown error";
}

std::vector<CertificatePtr> PemFile::certificates() const {
  const PemText text{*this, path_};
  std::vector<CertificatePtr> read;
  while (CertificatePtr next{PEM_read_bio_X509_AUX(text.stream(), nullptr, no_password, nullptr)})
    read.push_back(std::move(next));
  // OpenSSL reports the end of the file as an error too.
  const unsigned long error = ERR_peek_last_error();
  if (ERR_GET_LIB(error) != ERR_LIB_PEM || ERR_GET_REASON(error) != PEM_R_NO_START_LINE)
    refuse("holds a certificate that cannot be read: " + last_error());
  if (read.empty()) refuse("holds no certificate: no line reads \"-----BEGIN CERTIFICATE-----\"");
  ERR_clear_error();
  return read;
}

KeyPtr PemFile::key_of(const X509& certificate) const {
  const PemText text{*this, path_};
  if (!text.contains("PRIVATE KEY-----")) refuse("holds no private key");
  const bool is_encrypted = text.contains("ENCRYPTED");
  KeyPtr key{PEM_read_bio_PrivateKey(text.stream(), nullptr, no_password, nullptr)};
  if (!key && is_encrypted) refuse("holds a key that needs a password. Decrypt it with `openssl pkey`");
  if (!key) refuse("holds a key that cannot be read: " + last_error());
  // An SSL_CTX has one slot for each type of key, and compares a key only with the certificate in the same slot.
  if (X509_check_private_key(&certificate, key.get()) != 1) {
    const std::string found = type_of(key.get());
    const std::string wanted = type_of(X509_get0_pubkey(&certificate));
    refuse("holds no key of that certificate: " +
           (found == wanted ? "it is the key of another one"
                            : "the key is of type " + found + ", and the certificate of type " + wanted));
  }
  return key;
}

void PemFile::refuse(const std::string& why) const {
  ERR_clear_error();
  const std::string option = "geolru: Options::tls." + std::string{member_};
  // Quoting such a path could copy a private key to the log.
  if (path_.find(pem_begin) != std::string::npos)
    throw std::invalid_argument{option + " must be the path of a PEM file, not its contents"};
  throw std::invalid_argument{option + ", \"" + path_ + "\", " + why};
}

void PemFile::refuse_unreadable(int error_number) const {
  refuse("cannot be read: " + std::generic_category().message(error_number));
}

}  // namespace geolru::gossip::transport
