// Traces as people and spreadsheets save them.
#include "demo/sim/users/trace.hpp"

#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "demo/sim/faults/faults.hpp"
#include "demo/sim/scenarios/plan.hpp"
#include "demo/sim/users/decompress.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::sim;
using namespace std::string_literals;
using Catch::Matchers::ContainsSubstring;

namespace {

using Keys = std::vector<std::string>;

const std::string clean = "a 30 60 0\nb 40 0 15\na 30 60 20\n";
const std::vector<Request> clean_requests{{0, 30, 60s, 0ms}, {1, 40, 0s, 15ms}, {0, 30, 60s, 20ms}};

/// The output of `gzip -n` and of `zstd` for the clean trace.
const std::string clean_gzip =
    "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03\x4b\x54\x30\x36\x50\x30\x33\x50\x30\xe0\x4a\x52\x30\x01"s
    "\x52\x0a\x86\xa6\x5c\x89\x50\x31\x23\x03\x2e\x00\x8c\x04\xa2\x99\x1f\x00\x00\x00"s;
const std::string clean_zstd =
    "\x28\xb5\x2f\xfd\x04\x58\xf9\x00\x00\x61\x20\x33\x30\x20\x36\x30\x20\x30\x0a\x62\x20\x34\x30\x20"s
    "\x30\x20\x31\x35\x0a\x61\x20\x33\x30\x20\x36\x30\x20\x32\x30\x0a\x01\x48\x6d\x8d"s;

struct TraceFile {
  explicit TraceFile(const std::string& content) {
    ::close(::mkstemp(path.data()));
    std::ofstream{path, std::ios::binary} << content;
  }
  ~TraceFile() { std::filesystem::remove(path); }

  std::string path = std::filesystem::temp_directory_path() / "geolru-XXXXXX";
};

Trace read_content(const std::string& content) { return Trace::read(TraceFile{content}.path); }

}  // namespace

TEST_CASE("trace: every ordinary form gives the requests of the clean file", "[sim]") {
  std::string utf16 = "\xfe\xff";
  for (const char c : clean) utf16 += {'\0', c};
  const std::vector<std::string> forms{
      clean,
      clean_gzip,
      clean_zstd,
      utf16,
      "a\t30\t60\t0\nb\t40\t\t15\na\t30\t60\t20",
      "a\t\t30\t60\t0\nb\t40\t0\t\t15\na\t\t30\t60\t20",
      "a,30,60,0\r\nb,40,,15\r\n,,,\r\na,30,60,20,\r\n",
      "sep=;\na;30;60;0\nb;40;0;15\na;30;60;20\n",
      "a, 30, 60, 0\rb, 40, 0, 15\ra, 30, 60, 20\r",
      "\"a\";\"30\";\"60\";\"0\"\n\"b\";40.0;0;15\na;30;60;20\n",
      "  a    30  60   0\n \n  b\t40   0  15  \n\n  a    30  60  20\n",
      "\xef\xbb\xbf# recorded, as ever, on Monday\na 30 60 0 # first\n#no data\nb 40 0 15\n#x\na 30 60 20\n",
      "key size ttl t_ms\na 30 60 0\nb 40 0 15\nkey size ttl t_ms\na 30 60 20\n",
      "Requests of 2024\n\nKey,Size (bytes),lifetime,Time (ms)\na,30,60,0\nb,40,0,15\na,30,60,20\n",
      ("timestamp,op,key,ttl_ms,size\n1700000000000,get,a,60000,30\n1700000000015,get,b,0,40\n"
       "1700000000020,get,a,60000,30\n"),
      "a 30B 1min 0 GET\nb 040 0 15 GET\na 30 60s 0.02s GET\n"};
  for (const std::string& form : forms) {
    CAPTURE(form);
    const Trace trace = read_content(form);
    CHECK(trace.keys == Keys{"a", "b"});
    CHECK(trace.requests == clean_requests);
    CHECK(trace.timed);
  }
}

TEST_CASE("trace: keys may contain separators and start with a number sign", "[sim]") {
  CHECK(Trace::parse("a,1 30\nb;2 40\n#tag 50\n").keys == Keys{"a,1", "b;2", "#tag"});
  CHECK(Trace::parse("cn=a,ou=b\ncn=c,ou=d\n#tag\n").keys == Keys{"cn=a,ou=b", "cn=c,ou=d", "#tag"});
  CHECK(Trace::parse("\"a,b\",30\nc d,40\n").keys == Keys{"a,b", "c d"});
  CHECK(Trace::parse("a b\t30\nc,1\t40\n").keys == Keys{"a b", "c,1"});
  CHECK(Trace::parse("key\n1\nkey\n").keys == Keys{"1", "key"});
}

TEST_CASE("trace: a file that cannot be read names the line and the cause", "[sim]") {
  const std::vector<std::pair<std::string, std::string>> cases{
      {"# nothing\n", "no requests"},
      {"a 1\r\n\r\nb -1\r\n", "line 3: \"-1\" is not a valid size: it is negative"},
      {"a 4294967296\n", "4 GiB or more"},
      {"a;30;1,5\n", "comma"},
      {"a;30;3.600\n", "thousands"},
      {"a,1\nb,2\nc,#N/A\n", "line 3: \"#N/A\" is not a valid size"},
      {"Report,\na,1\nb,2\n", "line 1: \"Report,\" looks like a title"},
      {"a,1\nb,2\nTotal,3\n", "line 3: \"Total,3\" looks like a title or a sum"},
      {"a,1\n,2\n", "line 2: the key is empty"},
      {"0,a,30,get\n1,b,40,get\n", "line 1: \"a\" is not a valid size"},
      {"time,key,weight\n0,a,30\n", "the column \"weight\" is unknown"},
      {"a 30 60 1700000000\n", "Unix seconds"},
      {"{\"key\":\"a\"}\n", "JSON"},
      {"a\0 \0"s, "zero bytes"},
      {"\3757zXZ", "xz format"},
      {clean_gzip.substr(0, 20), "ends too early"},
      {clean_gzip + "rubbish", "damaged"},
      {clean_zstd.substr(0, 20), "ends too early"}};
  for (const auto& each : cases) {
    CAPTURE(each.first);
    CHECK_THROWS_WITH(read_content(each.first), ContainsSubstring(each.second));
  }
  CHECK_THROWS_WITH(Trace::read("/"), ContainsSubstring("directory"));
}

TEST_CASE("trace: concatenated archives are read to the end", "[sim]") {
  CHECK(decompress(clean_gzip + clean_gzip) == clean + clean);
  CHECK(decompress(clean_zstd + clean_zstd) == clean + clean);
}

TEST_CASE("trace: a single request is repeated at the rate of the load", "[sim]") {
  const TraceFile file{"a\n"};
  Plan plan{.regions = {"eu-west"}, .nodes_per_region = 1, .trace = file.path, .duration = 1s};
  plan.load.operations_per_s = 100;
  const Report report = carry_out(plan, nullptr, [](double) {});
  CHECK(report.good());
  CHECK(report.regions[0].gets + report.regions[0].sets == 101);
}

TEST_CASE("simulator: times take the library's units, and bare numbers are seconds", "[sim]") {
  CHECK(parse_time("10min") == 600s);
  CHECK(parse_time("010") == 10s);
  CHECK(parse_time("0.25ms") == 250us);
  CHECK(parse_cut("eu-west:1.5..1min").from == 1500ms);
}

TEST_CASE("simulator: one_dial_only switches exactly one node to dialling only", "[sim]") {
  Faults faults = Faults::swarm(1);
  turn(faults, "nodes=5, dial_only=3");
  CHECK(faults.dial_only == 3);
  turn(faults, "one_dial_only=2");
  CHECK(faults.dial_only == 1);
  turn(faults, "one_dial_only=0");
  CHECK(faults.dial_only == 0);
}
