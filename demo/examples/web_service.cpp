// demo/examples/web_service.cpp – a web service in several regions: HTTP in front, SQLite behind the cache.
//   GET /users/ID              reads the name by `get_or_load`: one query, however many ask
//   PUT /users/ID?name=NAME    commits the name, then erases the key in all regions
//   GET /ready                 answers 200 once the cache holds its share of the keys and the database answers
// The erase wins over any earlier query. After a cut or a crash, an old name lasts `stale_max` at most.
// Without arguments, two regions show this and exit. With arguments, one node serves until SIGTERM.
#include <arpa/inet.h>
#include <microhttpd.h>
#include <signal.h>
#include <sqlite3.h>
#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <memory>
#include <stdexcept>

#include <geolru/cache.hpp>
#include <geolru/config.hpp>

using namespace std::chrono_literals;
constexpr auto stale_max = 1min;

/// The source of truth. Thread-safe, as SQLite lets in one caller of a connection at a time.
class Database {
 public:
  explicit Database(const char* file) {
    sqlite3* opened = nullptr;
    const int status = sqlite3_open(file, &opened);
    connection_.reset(opened);
    if (status != SQLITE_OK) throw std::runtime_error{sqlite3_errstr(status)};
    sqlite3_busy_timeout(opened, 5'000);
    run("CREATE TABLE IF NOT EXISTS users (id TEXT PRIMARY KEY, name TEXT NOT NULL)");
  }

  /// Runs a statement with these values, and commits it. Returns the first text of its result.
  std::optional<std::string> run(const char* sql, const std::vector<std::string>& values = {}) {
    sqlite3_stmt* prepared = nullptr;
    int status = sqlite3_prepare_v2(connection_.get(), sql, -1, &prepared, nullptr);
    const std::unique_ptr<sqlite3_stmt, decltype(&sqlite3_finalize)> statement{prepared, sqlite3_finalize};
    for (int i = 0; status == SQLITE_OK && i < std::ssize(values); ++i)
      status = sqlite3_bind_text(prepared, i + 1, values[i].c_str(), -1, nullptr);
    if (status == SQLITE_OK) status = sqlite3_step(prepared);
    if (status == SQLITE_ROW) return reinterpret_cast<const char*>(sqlite3_column_text(prepared, 0));
    if (status != SQLITE_DONE) throw std::runtime_error{sqlite3_errstr(status)};
    return std::nullopt;
  }

 private:
  std::unique_ptr<sqlite3, decltype(&sqlite3_close)> connection_{nullptr, sqlite3_close};
};

/// One node of the service. It serves until it is destroyed.
class Service {
 public:
  Service(Database& database, std::uint16_t port, geolru::Options options)
      : cache{std::move(options)}, database_{database} {
    constexpr unsigned threads = MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION;
    for (const unsigned flags : {threads | MHD_USE_DUAL_STACK, threads})  // The host may lack IPv6.
      if (!http_) http_.reset(MHD_start_daemon(flags, port, nullptr, nullptr, handle, this, MHD_OPTION_END));
    if (!http_) throw std::runtime_error{"cannot listen at port " + std::to_string(port)};
  }

  std::uint16_t port() const { return MHD_get_daemon_info(http_.get(), MHD_DAEMON_INFO_BIND_PORT)->port; }
  geolru::Cache cache;

 private:
  /// The status and the text of the answer.
  std::pair<int, std::string> reply(std::string_view verb, const std::string& path, const char* name) try {
    if (path == "/ready" && !cache.health().warm) return {MHD_HTTP_SERVICE_UNAVAILABLE, "catching up"};
    if (path == "/ready") return {MHD_HTTP_OK, database_.run("SELECT 'ready'").value()};
    if (!path.starts_with("/users/")) return {MHD_HTTP_NOT_FOUND, "try /users/ID"};
    if (verb == "GET") {
      const auto query = [&](auto) { return database_.run("SELECT name FROM users WHERE id = ?", {path}); };
      const auto found = cache.get_or_load(path, query, {.ttl = stale_max});
      return {found ? MHD_HTTP_OK : MHD_HTTP_NOT_FOUND, std::string{found ? found->view() : "nobody"}};
    }
    if (verb != "PUT" || !name) return {MHD_HTTP_BAD_REQUEST, "GET, or PUT with ?name=NAME"};
    database_.run("INSERT OR REPLACE INTO users VALUES (?, ?)", {path, name});
    cache.erase(path);
    return {MHD_HTTP_OK, "stored"};
  } catch (const std::exception& error) {
    std::cerr << path << ": " << error.what() << '\n';
    return {MHD_HTTP_INTERNAL_SERVER_ERROR, "try again later"};
  }

  /// Called by libmicrohttpd with the headers, with each part of a body, which is skipped, and at the end.
  static MHD_Result handle(void* self, MHD_Connection* connection, const char* path, const char* method,
                           const char*, const char*, std::size_t* body_bytes, void** begun) {
    if (!std::exchange(*begun, self) || std::exchange(*body_bytes, 0) != 0) return MHD_YES;
    const char* const name = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "name");
    auto [status, text] = static_cast<Service*>(self)->reply(method, path, name);
    MHD_Response* response = MHD_create_response_from_buffer(text.size(), text.data(), MHD_RESPMEM_MUST_COPY);
    const MHD_Result queued = MHD_queue_response(connection, status, response);
    MHD_destroy_response(response);
    return queued;
  }

  Database& database_;
  std::unique_ptr<MHD_Daemon, decltype(&MHD_stop_daemon)> http_{nullptr, MHD_stop_daemon};  // Stops first.
};

/// Asks a service of this machine. Returns the status and the text, such as "200 Ada".
std::string ask(const Service& service, const std::string& request) {
  const sockaddr_in to{AF_INET, htons(service.port()), {}, {}};
  const int link = socket(AF_INET, SOCK_STREAM, 0);
  if (connect(link, reinterpret_cast<const sockaddr*>(&to), sizeof to) != 0) return "no service";
  const std::string line = request + " HTTP/1.0\r\n\r\n";
  std::string answer(4096, '\0');
  if (send(link, line.data(), line.size(), 0) > 0) recv(link, answer.data(), answer.size(), MSG_WAITALL);
  close(link);
  return answer.substr(9, 4) + &answer[answer.find("\r\n\r\n") + 4];
}

/// Prints a claim that holds; one that does not ends the example.
void show(std::string_view claim, bool holds) {
  if (!holds) throw std::logic_error{"does not hold: " + std::string{claim}};
  std::cout << "- " << claim << '\n';
}

int main(int argc, char** argv) {
  if (argc >= 5) {  // PORT DATABASE REGION SEED..., and GEOLRU_SECRET or other options in the environment
    sigset_t end;
    sigemptyset(&end);
    sigaddset(&end, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &end, nullptr);  // for all threads to come
    geolru::Options given{.region = argv[3], .listen = ":7400", .seeds = {argv + 4, argv + argc}};
    given.log = geolru::log_to_stderr;  // Without a log, a node with a wrong secret is silent.
    Database database{argv[2]};
    Service service{database, static_cast<std::uint16_t>(std::stoi(argv[1])), options_from_env(given)};
    while (sigwaitinfo(&end, nullptr) < 0) continue;  // SIGSTOP and SIGCONT interrupt the wait.
    service.cache.drain(5s);  // The neighbours take this node's keys, so that they need not be loaded again.
    return 0;
  }
  Database database{":memory:"};  // both regions use it, as they would one server
  database.run("INSERT INTO users VALUES ('/users/1', 'Ada'), ('/users/2', 'Grace')");
  Service europe{database, 0, {.region = "eu-west", .listen = "127.0.0.1:0"}};
  Service america{database, 0, {.region = "us-east", .seeds = {europe.cache.members().front().address}}};
  for (int i = 0; i < 1'000 && !america.cache.health().warm; ++i) usleep(10'000);
  show("America is ready", ask(america, "GET /ready") == "200 ready");
  show("America reads a name", ask(america, "GET /users/1") == "200 Ada");
  show("Europe changes it", ask(europe, "PUT /users/1?name=Lovelace") == "200 stored");
  show("America hears of that", europe.cache.wait(europe.cache.set("hello", ""), 1, 10s));
  show("and reads the new name", ask(america, "GET /users/1") == "200 Lovelace");
  show("America reads another name", ask(america, "GET /users/2") == "200 Grace");
  america.cache.close();  // It continues as a local cache, as if it were cut off.
  show("Europe changes that as well", ask(europe, "PUT /users/2?name=Hopper") == "200 stored");
  show("a region that is cut off has the old name", ask(america, "GET /users/2") == "200 Grace");
}
