// server/session/transport.hpp – what a session knows of the connection that carries it. Loop-bound.
#pragma once

#include <cstddef>
#include <string>

namespace geolru::server {

class Transport {
 public:
  struct Info {
    std::string peer;
    std::string local;
    int descriptor = -1;
    std::size_t input_bytes = 0;
    std::size_t output_bytes = 0;
  };
  [[nodiscard]] virtual Info info() const = 0;

  /// Asks for a call of `Session::serve` before the loop next sleeps.
  virtual void wake() = 0;

 protected:
  ~Transport() = default;
};

}  // namespace geolru::server
