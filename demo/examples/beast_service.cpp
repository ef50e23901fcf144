// demo/examples/beast_service.cpp – a Boost.Beast service that awaits the cache. It needs Boost 1.81 or later.
//   GET /users/ID    reads the name by `get_or_load`, or answers 504 when its deadline has passed
//   PUT /users/ID    commits the request's body as the name, then erases the key in all regions
// Two regions share one thread here, and show this before, during and after a network partition.
#include <iostream>
#include <map>
#include <stdexcept>
#include <string>

#include <geolru/asio.hpp>
#include <geolru/test_cluster.hpp>

#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::awaitable, asio::use_awaitable, asio::ip::tcp;
using namespace asio::experimental::awaitable_operators;
using namespace std::chrono_literals;
using Request = http::request<http::string_body>;
using Response = http::response<http::string_body>;

awaitable<void> sleep_for(std::chrono::milliseconds time) {
  asio::steady_timer timer{co_await asio::this_coro::executor, time};
  co_await timer.async_wait(use_awaitable);
}

/// Stands in for the client of a database that both regions use.
struct Database {
  awaitable<std::optional<std::string>> read(std::string key) {
    ++queries;
    while (is_stalled) co_await sleep_for(1ms);
    if (!rows.contains(key)) co_return std::nullopt;
    co_return rows[key];
  }
  std::map<std::string, std::string> rows;
  bool is_stalled = false;
  int queries = 0;
};

/// The service of one region. It serves while its io_context runs.
class Service {
 public:
  Service(asio::io_context& io, geolru::Cache& cache, Database& database)
      : cache_{io.get_executor(), cache},
        database_{database},
        acceptor_{io, {asio::ip::address_v4::loopback(), 0}} {
    asio::co_spawn(io, accept(), asio::detached);
  }
  [[nodiscard]] tcp::endpoint address() const { return acceptor_.local_endpoint(); }

  std::chrono::milliseconds deadline = 10s;

 private:
  awaitable<void> accept() {
    for (;;) {
      tcp::socket socket = co_await acceptor_.async_accept(use_awaitable);
      asio::co_spawn(acceptor_.get_executor(), serve(std::move(socket)), asio::detached);
    }
  }

  awaitable<void> serve(tcp::socket socket) {
    boost::beast::flat_buffer buffer;
    Request request;
    co_await http::async_read(socket, buffer, request, use_awaitable);
    auto first = co_await (reply_to(request) || sleep_for(deadline));  // The loser is cancelled.
    Response response =
        first.index() == 0 ? std::get<0>(first) : Response{http::status::gateway_timeout, 11, "late"};
    response.prepare_payload();
    co_await http::async_write(socket, response, use_awaitable);
  }

  awaitable<Response> reply_to(const Request& request) try {
    const std::string key{request.target()};
    if (request.method() == http::verb::put) {
      database_.rows[key] = request.body();
      co_await cache_.erase(key);
      co_return Response{http::status::ok, 11, "stored"};
    }
    // The loader outlives a cancelled request, so it refers to nothing of the request.
    const auto query = [&database = database_](const std::string& missed) { return database.read(missed); };
    const std::optional<geolru::Value> name = co_await cache_.get_or_load(key, query, 1min);
    co_return Response{name ? http::status::ok : http::status::not_found, 11, name ? name->str() : "nobody"};
  } catch (const std::exception&) {
    co_return Response{http::status::internal_server_error, 11, "try again later"};
  }

  geolru::AsioCache<> cache_;
  Database& database_;
  tcp::acceptor acceptor_;
};

/// Asks a service. Returns the status and the text, such as "200 Ada".
awaitable<std::string> ask(const Service& service, http::verb verb, const char* path, const char* body = "") {
  tcp::socket socket{co_await asio::this_coro::executor};
  co_await socket.async_connect(service.address(), use_awaitable);
  Request request{verb, path, 11, body};
  request.prepare_payload();
  co_await http::async_write(socket, request, use_awaitable);
  boost::beast::flat_buffer buffer;
  Response response;
  co_await http::async_read(socket, buffer, response, use_awaitable);
  co_return std::to_string(response.result_int()) + ' ' + response.body();
}

/// Prints a claim that holds; one that does not ends the example.
void show(std::string_view claim, bool holds) {
  if (!holds) throw std::logic_error{"does not hold: " + std::string{claim}};
  std::cout << "- " << claim << '\n';
}

int main() {
  using enum http::verb;
  geolru::TestCluster cluster{{"europe", "america"}};
  Database database{.rows = {{"/users/1", "Ada"}, {"/users/2", "Grace"}}};
  asio::io_context io;
  Service europe{io, cluster["europe"], database}, america{io, cluster["america"], database};
  const auto answer = [&io](awaitable<std::string> request) {
    std::optional<std::string> text;
    asio::co_spawn(io, std::move(request),
                   [&text](std::exception_ptr, std::string got) { text = std::move(got); });
    while (!text) io.run_one();
    return *text;
  };

  database.is_stalled = true;
  america.deadline = 20ms;
  show("a request ends at its deadline", answer(ask(america, get, "/users/1")) == "504 late");
  database.is_stalled = false;
  america.deadline = 10s;
  show("its query goes on", answer(ask(america, get, "/users/1")) == "200 Ada" && database.queries == 1);

  cluster.cut("america");
  show("Europe changes the name", answer(ask(europe, put, "/users/1", "Lovelace")) == "200 stored");
  show("a region that is cut off has the old name", answer(ask(america, get, "/users/1")) == "200 Ada");
  show("and still loads other names", answer(ask(america, get, "/users/2")) == "200 Grace");
  cluster.heal();
  show("the erase arrives after the partition", answer(ask(america, get, "/users/1")) == "200 Lovelace");
}
