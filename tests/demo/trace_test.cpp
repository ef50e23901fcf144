// Traces as people and spreadsheets save them.
#include "demo/sim/users/trace.hpp"

#include <sstream>

#include "demo/sim/faults/faults.hpp"
#include "demo/sim/scenarios/plan.hpp"
#include "demo/sim/users/decompress.hpp"
#include "tests/support/catch.hpp"
#include "tests/support/text_file.hpp"

using namespace geolru::sim;
using namespace std::string_literals;
using Catch::Matchers::ContainsSubstring;
using geolru::test::TextFile;

namespace {

using Keys = std::vector<std::string>;

const std::string clean = "a 30 60 0\nb 40 0 15\na 30 60 20\n";
const std::vector<Request> clean_requests{{.key = 0, .bytes = 30, .ttl = 60s, .at = 0ms},
                                          {.key = 1, .bytes = 40, .at = 15ms},
                                          {.key = 0, .bytes = 30, .ttl = 60s, .at = 20ms}};

/// The output of `gzip -n`, `zstd` and `xz` for the clean trace.
const std::string clean_gzip =
    "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03\x4b\x54\x30\x36\x50\x30\x33\x50\x30\xe0\x4a\x52\x30\x01"s
    "\x52\x0a\x86\xa6\x5c\x89\x50\x31\x23\x03\x2e\x00\x8c\x04\xa2\x99\x1f\x00\x00\x00"s;
const std::string clean_zstd =
    "\x28\xb5\x2f\xfd\x04\x58\xf9\x00\x00\x61\x20\x33\x30\x20\x36\x30\x20\x30\x0a\x62\x20\x34\x30\x20"s
    "\x30\x20\x31\x35\x0a\x61\x20\x33\x30\x20\x36\x30\x20\x32\x30\x0a\x01\x48\x6d\x8d"s;
const std::string clean_xz =
    "\xfd\x37\x7a\x58\x5a\x00\x00\x04\xe6\xd6\xb4\x46\x02\x00\x21\x01\x16\x00\x00\x00\x74\x2f\xe5\xa3"s
    "\xe0\x00\x1e\x00\x1c\x5d\x00\x30\x88\x02\x63\x20\xbc\xad\xce\x05\xdc\xdd\x1b\x05\xd2\x29\x74\xe4"s
    "\xdb\x30\x0d\x77\xff\x1e\xf8\xec\x93\xd2\xd3\x00\xea\xfb\x1d\xcc\xd6\x14\x3d\x02\x00\x01\x38\x1f"s
    "\x25\x04\x11\xba\x1f\xb6\xf3\x7d\x01\x00\x00\x00\x00\x04\x59\x5a"s;

Trace read_content(const std::string& content) { return Trace::read(TextFile{content}.path); }

}  // namespace

TEST_CASE("trace: every ordinary form gives the requests of the clean file", "[sim]") {
  const std::vector<std::string> forms{
      clean,
      clean_gzip,
      clean_zstd,
      clean_xz,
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
      "Requests by key\nkey size ttl t_ms\na 30 60 0\nb 40 0 15\na 30 60 20\n",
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
  CHECK(Trace::parse("a\nb\n#sorted by key\n").keys == Keys{"a", "b"});
}

TEST_CASE("trace: a header of known names decides the separator, whatever the keys contain", "[sim]") {
  const std::vector<std::pair<std::string, Keys>> cases{
      {"time_s\top\tkey\n0\tget\t/tile/4,7,1\n1\tget\t/tile/4,7,2\n2\tget\t/tile/4,7,3\n",
       {"/tile/4,7,1", "/tile/4,7,2", "/tile/4,7,3"}},
      {"op,key\nget,cart|1\nget,cart|2\nget,cart|3\n", {"cart|1", "cart|2", "cart|3"}},
      {"Time (ms)\tKey\n0\torder 1\n1\torder 2\n", {"order 1", "order 2"}},
      {"op key\nget a;1\nget a;2\nget a;3\n", {"a;1", "a;2", "a;3"}},
      {"key\nspare key\nblue key\norder 1\n", {"spare key", "blue key", "order 1"}},
      {"Key size report\nop, key, size\nget, a|1|2, 30\nget, a|2|2, 30\n", {"a|1|2", "a|2|2"}},
      {"Requests of 2024\nop;key\nget;a,1\nget;a,2\nget;a,3\n", {"a,1", "a,2", "a,3"}},
      {"# op,key\nget,cart|1\nget,cart|2\n", {"cart|1", "cart|2"}},
      {"# key,size\na 30\nb,1 40\nc 50\n", {"a", "b,1", "c"}},
      {"key a,30\nkey b,40\n", {"key a", "key b"}}};
  for (const auto& each : cases) {
    CAPTURE(each.first);
    const Trace trace = Trace::parse(each.first);
    CHECK(trace.keys == each.second);
    CHECK(trace.warnings.empty());
  }
}

TEST_CASE("trace: cells beyond the header get a warning", "[sim]") {
  const Trace trace = Trace::parse("op,key\nget,a,,\nget,b,1\n#not, a, request\nget,b,2\n");
  CHECK(trace.keys == Keys{"a", "b"});
  REQUIRE(trace.warnings.size() == 1);
  CHECK_THAT(trace.warnings.front(), ContainsSubstring("more cells than its header: line 3 and 1 more"));
}

TEST_CASE("trace: rows that seem to have columns below the header key get a warning", "[sim]") {
  const Trace trace = Trace::parse("key\na,30,60,0\na,30,60,15\n");
  CHECK(trace.keys == Keys{"a,30,60,0", "a,30,60,15"});
  REQUIRE(trace.warnings.size() == 1);
  CHECK_THAT(trace.warnings.front(), ContainsSubstring("each whole line is a key"));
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
      {"0,a,30,get\n1,b,40,get\n", "line 1: the trace has no header"},
      {"time,size,weight\n0,a,30\n", "line 1: no column has the keys"},
      {"time,key\n2027-01-04T09:00:00Z,a\n", "line 2: \"2027-01-04T09:00:00Z\" is a date"},
      {"key,t_ms\na,0\nb,#DIV/0!\n", "line 3: \"#DIV/0!\" is not a valid duration"},
      {"key,op\na,get\n,get\n", "line 3: the key is empty"},
      {"time key\na 30\nb 40\n", "line 2: \"a\" is not a valid duration"},
      {"time region\na 30\n", "line 1: no column has the keys"},
      {"a 30 60 1700000000\n", "Unix seconds"},
      {"{\"key\":\"a\"}\n", "JSON"},
      {"a 1\n\0"s, "zero bytes"},
      {"\xff\xfe\x2d\x4e", "it is UTF-16; save it as UTF-8"},
      {"\xfe\xff\0k\0\n"s, "it is UTF-16; save it as UTF-8"},
      {"k\0\n\0"s, "it is UTF-16; save it as UTF-8"},
      {"\0k\0\n"s, "it is UTF-16; save it as UTF-8"},
      {"PK\x03\x04", "ZIP (or Excel) format"},
      {clean_xz.substr(0, 40), "damaged"},
      {std::string{clean_gzip}.replace(clean_gzip.size() - 8, 1, "?"), "incorrect data check"},
      {clean_gzip.substr(0, 20), "ends too early"},
      {clean_gzip + "rubbish", "damaged"},
      {clean_zstd.substr(0, 20), "Truncated zstd"}};
  for (const auto& each : cases) {
    CAPTURE(each.first);
    CHECK_THROWS_WITH(read_content(each.first), ContainsSubstring(each.second));
  }
  CHECK_THROWS_WITH(Trace::read("/"), ContainsSubstring("directory"));
}

TEST_CASE("trace: a title that mentions columns does not decide the separator", "[sim]") {
  const std::string head = GENERATE(as<std::string>{}, "Export of key size ttl time\nkey,size\n",
                                    "Export of key size ttl time\nmade by the ops team today\nkey,size\n",
                                    "Requests by key\nExported last Monday\nkey,size,ttl\n");
  CHECK(read_content(head + "user a,30\nuser b,40\n").keys == std::vector<std::string>{"user a", "user b"});
}

TEST_CASE("trace: concatenated archives are read to the end", "[sim]") {
  for (const std::string& archive : {clean_gzip, clean_zstd, clean_xz}) {
    std::istringstream in{archive + archive};
    std::string plain;
    decompress(in, [&](std::string_view piece) { plain += piece; });
    CHECK(plain == clean + clean);
  }
}

TEST_CASE("trace: a file of many blocks loses no line, and an error names its line", "[sim]") {
  const std::string end = GENERATE("\n", "\r\n", "\r");
  const std::string key(1'000, 'k');
  std::string content = "t_ms,key" + end;
  for (int i = 0; i < 2'500; ++i) content += std::to_string(i) + ',' + key + end;
  const Trace trace = read_content(content);
  CHECK(trace.keys == Keys{key});
  CHECK(trace.requests.size() == 2'500);
  CHECK_THROWS_WITH(read_content(content + "soon,a"), ContainsSubstring("line 2502: "));
}

TEST_CASE("trace: requests are played by their times, and else in the order of their lines", "[sim]") {
  const Trace trace = Trace::parse("t_ms,key\n1700000000020,a\n,b\n1700000000000,c\n1700000000020,d\n");
  CHECK(trace.requests ==
        std::vector<Request>{
            {.key = 2}, {.key = 0, .at = 20ms}, {.key = 1, .at = 20ms}, {.key = 3, .at = 20ms}});
}

TEST_CASE("trace: a header may put the key anywhere, whatever the other columns hold", "[sim]") {
  for (const std::string form :
       {"t_ms,key\n0,a\n15,b\n20,a\n", "T_MS;Key\n0;a\n15;b\n20;a\n", "t_ms\tkey\n0\ta\n15\tb\n20\ta\n",
        "Monday\n\"t_ms\",\"key\"\n0,a\n#none\n15,b\n20,a\n", "op|t_ms|key\nget|0|a\nget|15|b\nget|20|a\n"}) {
    CAPTURE(form);
    const Trace trace = Trace::parse(form);
    CHECK(trace.keys == Keys{"a", "b"});
    CHECK(trace.requests == std::vector<Request>{{.key = 0}, {.key = 1, .at = 15ms}, {.key = 0, .at = 20ms}});
    CHECK(trace.warnings.empty());
  }
}

TEST_CASE("trace: an unknown column is named, and keeps only the meaning that its place and cells give it",
          "[sim]") {
  const auto check = [](const std::string& content, const Request& first, const std::string& warning) {
    CAPTURE(content);
    const Trace trace = Trace::parse(content);
    CHECK(trace.keys == Keys{"a"});
    CHECK(trace.requests.front() == first);
    REQUIRE(trace.warnings.size() == 1);
    CHECK_THAT(trace.warnings.front(), ContainsSubstring(warning));
  };
  check("time,key,weight\n5,a,30\n", {.at = 5ms}, "\"weight\" is unknown, and is ignored");
  check("user,key\nada,a\n", {}, "\"user\" is unknown, and is ignored");
  check("key,size,user\na,30,ada\n", {.bytes = 30}, "\"user\" is unknown, and is ignored");
  check("key,size,life\na,30,60\n", {.bytes = 30, .ttl = 60s}, "\"life\" is unknown, and is read as ttl");
}

TEST_CASE("trace: the columns region and op say where a request was made, and what it does", "[sim]") {
  using enum Request::Op;
  const Trace trace =
      Trace::parse("key,region,op\n#a,São Paulo,GET\n#a,eu,set\n#a,eu,erase\n#a,eu,Delete\n#a,eu,del\n");
  CHECK(trace.has_ops);
  CHECK(trace.requests == std::vector<Request>{{.op = get},
                                               {.region = 1, .op = set},
                                               {.region = 1, .op = erase},
                                               {.region = 1, .op = erase},
                                               {.region = 1, .op = erase}});
  REQUIRE(trace.regions.size() == 2);
  CHECK(trace.regions[0].name == "São Paulo");
  CHECK(trace.regions[1].first_line == 3);
}

TEST_CASE("trace: a flaw that leaves the requests clear costs only one warning", "[sim]") {
  const std::vector<std::pair<std::string, std::string>> cases{
      {"key,size,ttl,t_ms,op\na,30,60,0,set\nb,40,0,15,incr\nkey,size,ttl,t_ms,op\na,30,60,20,set\n",
       "op is ignored, so its requests count as reads: line 3: the op \"incr\" is not get, set or erase"},
      {"op,key,size,ttl,t_ms\ndel,a,30,60,0\nget,b,40,0,15\n,a,30,60,20\n", "line 4: the op \"\" is not"},
      {"key,size,ttl,t_ms,region\na,30,60,0,eu\nb,40,0,15,us\na,30,60,20\n", "line 4: the region is empty"},
      {"key size ttl t_ms op OP\na 30 60 0 set set\nb 40 0 15 get get\na 30 60 20 get get\n",
       "mean the same"},
      {"op,size,ttl,t_ms\na,30,60,0\nb,40,0,15\na,30,60,20\n", "read as key"},
      {"a,30,60,0\n#N/A,#N/A,#N/A,#N/A\nb,40,0,15\n#REF!,x\na,30,60,20\n", "skipped: line 2 and 1 more"}};
  for (const auto& each : cases) {
    CAPTURE(each.first);
    const Trace trace = Trace::parse(each.first);
    CHECK(trace.keys == Keys{"a", "b"});
    CHECK(trace.requests == clean_requests);
    CHECK_FALSE(trace.has_ops);
    CHECK(trace.regions.empty());
    REQUIRE(trace.warnings.size() == 1);
    CHECK_THAT(trace.warnings.front(), ContainsSubstring(each.second));
  }
}

TEST_CASE("trace: a comment that mentions columns is not a header", "[sim]") {
  for (const std::string comment :
       {"#sorted by time and region\n", "#one line for each key\n", "#by time, region, key\n"}) {
    for (const std::string& rows : {clean, "a,30,60,0\nb,40,0,15\na,30,60,20\n"s}) {
      CAPTURE(comment, rows);
      const Trace trace = Trace::parse(comment + rows);
      CHECK(trace.requests == clean_requests);
      CHECK(trace.warnings.empty());
    }
  }
}

TEST_CASE("trace: a header may begin with a number sign and contain spaces", "[sim]") {
  for (const char* content : {"#id key size ttl\n0 47 30 7\n1 47 30 7\n", "#id key\n0 47\n1 47\n",
                              "#,Key,Size,Client ID\n0,47,30,c\n1,47,30,c\n", "#seq, key\n0, 47\n1, 47\n"}) {
    CAPTURE(content);
    CHECK(Trace::parse(content).keys == Keys{"47"});
  }
}

TEST_CASE("trace: a comment does not cost a trace its column op", "[sim]") {
  const Trace trace = Trace::parse("key op\na set\n#second half\na get\n");
  CHECK(trace.keys == Keys{"a"});
  CHECK(trace.requests == std::vector<Request>{{.op = Request::Op::set}, {}});
}

TEST_CASE("trace: a column region with too many names is ignored", "[sim]") {
  std::string content = "key,region\n";
  for (int i = 0; i < 1'000; ++i) content += "a,r" + std::to_string(i) + '\n';
  CHECK(Trace::parse(content).regions.size() == 1'000);
  CHECK(Trace::parse(content + "a,another\n").regions.empty());
}

TEST_CASE("trace: a row like a sum is played with a warning if a comment follows it", "[sim]") {
  const Trace trace = Trace::parse("a,1\nTotal,3\n# end\n");
  CHECK(trace.keys == Keys{"a", "Total"});
  REQUIRE(trace.warnings.size() == 1);
  CHECK_THAT(trace.warnings.front(), ContainsSubstring("line 2: \"Total,3\" looks like"));
}

TEST_CASE("trace: a time that is years off becomes that of the request before", "[sim]") {
  using Times = std::vector<std::int64_t>;
  constexpr std::int64_t now = 1'700'000'000'000;
  const auto check = [](const Times& written, const Times& played, const std::string& lines) {
    std::string content;
    for (const std::int64_t time : written) content += "a 30 60 " + std::to_string(time) + '\n';
    CAPTURE(content);
    const Trace trace = Trace::parse(content);
    Times times;
    for (const Request& request : trace.requests) times.push_back(request.at.count());
    CHECK(times == played);
    REQUIRE(trace.warnings.size() == 1);
    CHECK_THAT(trace.warnings.front(), ContainsSubstring("the one before: " + lines + ';'));
  };
  check({now, now + 5, 0, now + 9}, {0, 5, 5, 9}, "line 3");
  check({0, 0, 0, now, now + 5}, {0, 0, 0, 0, 5}, "line 1 and 2 more");
  check({now, now + 5, 1, 2, 3}, {0, 5, 5, 5, 5}, "line 3 and 2 more");
  check({0, 5, now, 9}, {0, 5, 5, 9}, "line 3");
}

TEST_CASE("trace: a single request is repeated at the rate of the load", "[sim]") {
  const TextFile file{"a\n"};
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
