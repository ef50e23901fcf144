// demo/node/page_server.hpp – serves the page of the live cluster over HTTP, to browsers of this machine
// unless told otherwise. Thread-safe; has a thread of its own.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "demo/node/node.hpp"

namespace geolru::demo {

/// Serves the page until it is destroyed.
class PageServer {
 public:
  virtual ~PageServer() = default;
  /// For a browser.
  [[nodiscard]] virtual std::string url() const = 0;
};

/// Carries out `view` and `why`, on the server's thread.
using AskNode = std::function<Json(Arguments command)>;

/// `where` is a port of 127.0.0.1, or IP:PORT with [] around an IPv6 address; port 0: a free one. Throws
/// std::invalid_argument and std::runtime_error with words for the user, also where the node was built
/// without it.
[[nodiscard]] std::unique_ptr<PageServer> serve_page(const std::string& where, AskNode ask);

}  // namespace geolru::demo
