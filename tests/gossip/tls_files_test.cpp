// Which certificate files a node accepts, and whom they let in.
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <string>

#include "gossip/transport/tls/pem_file.hpp"
#include "gossip/transport/tls/tls_context.hpp"
#include "tests/gossip/transport_nodes.hpp"

using namespace geolru::gossip;
using namespace geolru::gossip::transport_test;

namespace {

template <typename Write>
std::string written_by(Write write) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> out{BIO_new(BIO_s_mem()), &BIO_free};
  REQUIRE(write(out.get()) == 1);
  char* data = nullptr;
  const long size = BIO_get_mem_data(out.get(), &data);
  return {data, static_cast<std::size_t>(size)};
}

/// A key and its certificate, which is self-signed unless it has an issuer.
struct Identity {
  Identity(const char* name, const Identity* issuer, bool is_ca, EVP_PKEY* fresh = EVP_EC_gen("P-256"))
      : key{fresh} {
    X509* const made = certificate.get();
    const Identity& signer = issuer != nullptr ? *issuer : *this;
    X509_set_version(made, X509_VERSION_3);
    X509_gmtime_adj(X509_getm_notBefore(made), -3600);
    X509_gmtime_adj(X509_getm_notAfter(made), 3600);
    const std::unique_ptr<X509_NAME, decltype(&X509_NAME_free)> subject{X509_NAME_new(), &X509_NAME_free};
    X509_NAME_add_entry_by_txt(subject.get(), "CN", MBSTRING_ASC,
                               reinterpret_cast<const unsigned char*>(name), -1, -1, 0);
    X509_set_subject_name(made, subject.get());
    X509_set_issuer_name(made, X509_get_subject_name(signer.certificate.get()));
    X509_set_pubkey(made, key.get());
    X509_EXTENSION* const constraints =
        X509V3_EXT_conf_nid(nullptr, nullptr, NID_basic_constraints, is_ca ? "critical,CA:TRUE" : "CA:FALSE");
    X509_add_ext(made, constraints, -1);
    X509_EXTENSION_free(constraints);
    REQUIRE(X509_sign(made, signer.key.get(), EVP_sha256()) != 0);
  }

  [[nodiscard]] std::string pem() const {
    return written_by([&](BIO* out) { return PEM_write_bio_X509(out, certificate.get()); });
  }
  [[nodiscard]] std::string key_pem(const char* password = nullptr) const {
    return written_by([&](BIO* out) {
      return PEM_write_bio_PrivateKey(out, key.get(), password != nullptr ? EVP_aes_128_cbc() : nullptr,
                                      nullptr, 0, nullptr, const_cast<char*>(password));
    });
  }

  transport::KeyPtr key;
  transport::CertificatePtr certificate{X509_new()};
};

/// A temporary folder with the three files of a node.
class Folder {
 public:
  Folder(const std::string& certificate, const std::string& key, const std::string& ca) {
    REQUIRE(::mkdtemp(path_.data()) != nullptr);
    write("certificate", certificate);
    write("key", key);
    write("ca", ca);
  }
  ~Folder() { std::filesystem::remove_all(path_); }

  void write(const char* name, const std::string& contents) const {
    std::ofstream{path_ + "/" + name} << contents;
  }
  [[nodiscard]] Security security() const {
    return {
        .files = TlsFiles{
            .certificate = path_ + "/certificate", .key = path_ + "/key", .ca = path_ + "/ca", .allow = {}}};
  }

 private:
  std::string path_ = std::filesystem::temp_directory_path() / "geolru-XXXXXX";
};

std::string refusal_of(const Security& security) {
  try {
    const transport::TlsContext context{security, "here"};
  } catch (const std::invalid_argument& error) {
    return error.what();
  }
  return "accepted";
}

void check_refusal(const std::string& refusal, const char* expected) {
  CAPTURE(refusal, expected);
  CHECK(refusal.find(expected) != std::string::npos);
}

}  // namespace

TEST_CASE("tls files: an intermediate CA admits its own certificates and not those of its sibling", "[tls]") {
  const Identity root{"root", nullptr, true};
  const Identity issuing{"issuing", &root, true};
  const Identity sibling{"sibling", &root, true};
  const Identity first{"first", &issuing, false};
  const Identity second{"second", &issuing, false};
  const Identity cousin{"cousin", &sibling, false};
  const Identity forged{"forged", &second, false};
  const Folder of_first{first.pem() + issuing.pem(), first.key_pem(), issuing.pem()};
  Node a{{.security = of_first.security()}};

  SECTION("a peer of the same CA links, also without sending its chain") {
    const Folder files{second.pem(), second.key_pem(), issuing.pem()};
    Node b{{.seeds = {a.at()}, .security = files.security()}};
    a.set("k", "v");
    CHECK(eventually([&] { return b.get("k") == "v"; }));
  }
  SECTION("a peer of the sibling is refused, although it sends the root") {
    const Folder files{cousin.pem() + sibling.pem() + root.pem(), cousin.key_pem(), root.pem()};
    Node b{{.seeds = {a.at()}, .security = files.security()}};
    CHECK(eventually([&] { return a.lines.with("its certificate, of \"cousin\"") > 0; }));
    CHECK(a.stats().links_opened == 0);
  }
  SECTION("a certificate that was signed by a member is refused") {
    const Folder files{forged.pem() + second.pem(), forged.key_pem(), issuing.pem()};
    Node b{{.seeds = {a.at()}, .security = files.security()}};
    CHECK(eventually([&] { return a.lines.with("its certificate, of \"forged\"") > 0; }));
    CHECK(a.stats().links_opened == 0);
  }
}

TEST_CASE("tls files: a key of another type is refused at the start and on reload", "[tls]") {
  const Identity own{"own", nullptr, false};
  const Identity other{"other", nullptr, false,
                       EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", std::size_t{2048})};
  const Folder files{own.pem(), own.key_pem(), own.pem()};
  transport::TlsContext running{files.security(), "here"};
  files.write("key", other.key_pem());
  const char* const expected = "the key is of type RSA, and the certificate of type EC";
  check_refusal(refusal_of(files.security()), expected);

  transport::TlsFindings findings;
  const auto ssl = running.begin(transport::TlsRole::accepts, findings);
  check_refusal(running.take_problem().value_or(""), expected);
  CHECK(SSL_check_private_key(ssl.get()) == 1);
}

TEST_CASE("tls files: a refusal names what is wrong with the file", "[tls]") {
  const Identity own{"own", nullptr, false};
  const std::string der = written_by([&](BIO* out) { return i2d_X509_bio(out, own.certificate.get()); });
  const auto with = [&](const char* name, const std::string& contents) {
    const Folder files{own.pem(), own.key_pem(), own.pem()};
    files.write(name, contents);
    return refusal_of(files.security());
  };
  for (const char* name : {"certificate", "key", "ca"}) {
    check_refusal(with(name, der), (std::string{name} + "\", is not a PEM file").c_str());
    check_refusal(with(name, ""), "is empty");
    CHECK(with(name, "A comment.\n" + own.key_pem() + own.pem()) == "accepted");
  }
  check_refusal(with("certificate", own.key_pem()), "holds no certificate");
  check_refusal(with("ca", own.pem() + own.pem().substr(0, 200)), "a certificate that cannot be read");
  check_refusal(with("key", own.pem()), "holds no private key");
  check_refusal(with("key", own.key_pem("password")), "needs a password");
  check_refusal(with("key", Identity{"other", nullptr, false}.key_pem()), "the key of another one");

  const Folder files{own.pem(), own.key_pem(), own.pem()};
  Security security = files.security();
  security.files->key = std::filesystem::temp_directory_path();
  check_refusal(refusal_of(security), "Is a directory");
  security.files->key = own.key_pem();
  CHECK(refusal_of(security) == "geolru: Options::tls.key must be the path of a PEM file, not its contents");
}

TEST_CASE("tls files: indentation, Windows line ends and a byte-order mark do not matter", "[tls]") {
  const Identity self{"self", nullptr, true};
  const auto resaved = [](const std::string& pem, std::string text, const std::string& line_end) {
    for (const char c : pem) text += c == '\n' ? line_end : std::string{c};
    return text;
  };
  const std::vector<std::pair<std::string, std::string>> forms{
      {"    ", " \n    "}, {"\xef\xbb\xbf", "\r\n"}, {"", "\r"}};
  for (const auto& [start, line_end] : forms) {
    const std::string certificate = resaved(self.pem(), start, line_end);
    const Folder files{certificate, resaved(self.key_pem(), start, line_end), certificate};
    CHECK(refusal_of(files.security()) == "accepted");
  }
}

TEST_CASE("tls files: the refusal of UTF-16 names the encoding", "[tls]") {
  const Identity self{"self", nullptr, true};
  std::string key = "\xff\xfe";
  for (const char c : self.key_pem()) key += {c, '\0'};
  const Folder files{self.pem(), key, self.pem()};
  check_refusal(refusal_of(files.security()), "it is UTF-16; save it as UTF-8");
}
