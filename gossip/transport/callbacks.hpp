// gossip/transport/callbacks.hpp – calls the application's code from the library's threads. Thread-safe.
#pragma once

namespace geolru::gossip::transport {

/// Runs a callback of the application on one of the library's threads, where no caller could handle an error.
void call_and_ignore_exceptions(auto&& callback) noexcept {
  try {
    callback();
  } catch (...) {
  }
}

}  // namespace geolru::gossip::transport
