// Secrets as people save them: with line ends, and in files that change.
#include <filesystem>
#include <fstream>
#include <string>

#include "gossip/transport/tls/secrets.hpp"
#include "gossip/transport/tls/tls_link.hpp"
#include "tests/gossip/transport_nodes.hpp"

using namespace geolru::gossip;
using namespace geolru::gossip::transport_test;
using Catch::Matchers::ContainsSubstring;

namespace {

using Strings = std::vector<std::string>;

const std::string green = "the first secret of the test";
const std::string amber = "the second secret of the test";

class SecretFile {
 public:
  explicit SecretFile(const std::string& content) {
    ::close(::mkstemp(path_.data()));
    write(content);
  }
  ~SecretFile() { std::filesystem::remove(path_); }

  /// Replaces the file atomically, as Kubernetes does.
  void write(const std::string& content) const {
    std::ofstream{path_ + ".new", std::ios::binary} << content;
    std::filesystem::rename(path_ + ".new", path_);
  }
  [[nodiscard]] Strings read() const { return transport::read_secrets({"secret_file", path_}); }
  [[nodiscard]] Security security() const { return {.secret_file = path_}; }

 private:
  std::string path_ = std::filesystem::temp_directory_path() / "geolru-XXXXXX";
};

bool gets_linked(Node& node) {
  return eventually([&] { return node.live_links() > 0; });
}

/// Returns whether the next ClientHello names the key of exactly these bytes.
bool offers(transport::TlsContext& context, const std::string& secret) {
  transport::TlsLink link{context, transport::TlsRole::dials};
  REQUIRE_FALSE(link.advance_handshake());
  transport::OutQueue nothing;
  const auto piece = link.next(nothing).buffers.front();
  return std::string_view{piece.base, piece.len}.find(transport::derive_key(secret, "here").identity) !=
         std::string_view::npos;
}

}  // namespace

TEST_CASE("secrets: a line end at either node does not cost a single refusal", "[tls]") {
  for (const char* accepting : {"", "\n", "\r\n"}) {
    Node a{{.security = {.secrets = {green + accepting}}}};
    for (const char* dialling : {"", "\n", "\r\n"}) {
      Node b{{.seeds = {a.at()}, .security = {.secrets = {green + dialling}}}};
      CHECK(gets_linked(b));
    }
    CHECK(a.loop.tls_stats().tls_wrong_secret == 0);
  }
}

TEST_CASE("secrets: spaces around the dialler's secret do not cost a single refusal", "[tls]") {
  Node a{{.security = {.secrets = {green}}}};
  Node b{{.listen = "", .seeds = {a.at()}, .security = {.secrets = {" " + green + " \n"}}}};
  CHECK(gets_linked(b));
  CHECK(a.loop.tls_stats().tls_wrong_secret == 0);
}

TEST_CASE("secrets: the first secret is offered, without its line end", "[tls]") {
  transport::TlsContext context{{.secrets = {green + "\n", amber}}, "here"};
  CHECK(offers(context, green));
}

TEST_CASE("secrets: trimming never yields a secret below the minimum length", "[tls]") {
  const std::string padded = "abc" + std::string(13, ' ');
  CHECK(transport::spellings_of(padded) == Strings{padded});
}

TEST_CASE("secret file: every way of saving it gives the same secrets", "[tls]") {
  for (const std::string& content :
       {green + "\n" + amber, green + "\r\n" + amber + "\r\n", green + "\r" + amber + "\r",
        "\xef\xbb\xbf" + green + "\n" + amber + "\n", "\n  " + green + " \t\n\n" + amber + "\n\n",
        "# rotated at the end of each month\n" + green + "\n#a secret that was retired\n" + amber}) {
    CAPTURE(content);
    CHECK(SecretFile{content}.read() == Strings{green, amber});
  }
}

TEST_CASE("secret file: an error names the cause and shows no secret", "[tls]") {
  std::string many;
  for (int i = 0; i < 17; ++i) many += green + "\n";
  const std::vector<std::pair<std::string, std::string>> cases{
      {"", "holds no secret"},
      {"#" + green, "lines that start with # are comments"},
      {green + "\n\nthe first\n", "has 9 bytes in line 3"},
      {green + "\x01", "is not text"},
      {{'\xff', '\xfe', 'a', '\0'}, "it is UTF-16; save it as UTF-8"},
      {"-----BEGIN PRIVATE KEY-----\n" + green, "is a PEM file"},
      {many, "holds 17 secrets"}};
  for (const auto& [content, cause] : cases)
    CHECK_THROWS_WITH(SecretFile{content}.read(),
                      ContainsSubstring(cause) && !ContainsSubstring("the first"));
  CHECK_THROWS_WITH(transport::read_secrets({"secret_file", "/"}), ContainsSubstring("Is a directory"));
}

TEST_CASE("secret file: a change applies to the next handshake, and a broken file changes nothing", "[tls]") {
  const SecretFile file{green + "\n"};
  Node a{{.security = file.security()}};
  const auto dialling_with = [&](const std::string& secret) {
    return Settings{.listen = "", .seeds = {a.at()}, .security = {.secrets = {secret}}};
  };
  Node early{dialling_with(green)};
  REQUIRE(gets_linked(early));

  file.write(amber + "\n");
  Node late{dialling_with(amber)};
  CHECK(gets_linked(late));
  Node outdated{dialling_with(green)};
  CHECK(eventually([&] { return a.loop.tls_stats().tls_wrong_secret > 0; }));
  CHECK(outdated.stats().links_opened == 0);
  a.set("k", "v");
  CHECK(eventually([&] { return early.get("k") == "v"; }));

  file.write("");
  Node last{dialling_with(amber)};
  CHECK(gets_linked(last));
  CHECK(eventually([&] { return a.lines.with("the previous secrets stay in use") > 0; }));
}
