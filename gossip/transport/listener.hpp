// gossip/transport/listener.hpp – accepts TCP connections. Not thread-safe: only the loop thread uses it.
// It replaces libuv's listener, which cannot pause, and spins or drops connections when descriptors run out.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "gossip/transport/handle.hpp"
#include "gossip/transport/socket.hpp"

namespace geolru::gossip::transport {

class Listener {
 public:
  struct Events {
    std::function<void(FileDescriptor socket, const Address& remote)> accepted;
    std::function<void(const std::string& problem)> paused;  ///< Called once until an accept succeeds again.
    std::function<SteadyMs()> now;
  };

  /// Throws std::system_error.
  Listener(uv_loop_t* loop, FileDescriptor socket, Events events);
  ~Listener();
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  /// Starts accepting again if the listener is paused and the pause has elapsed.
  void resume(SteadyMs now);
  /// Returns the end of the current pause, if there is one.
  [[nodiscard]] std::optional<SteadyMs> resume_at() const { return resume_at_; }

 private:
  void readable();
  void pause(int error);
  void stop();
  void start();

  FileDescriptor socket_;
  Events events_;
  Handle<uv_poll_t> poll_;  // Active unless `resume_at_` is set.
  std::optional<SteadyMs> resume_at_;
  bool starved_ = false;
};

}  // namespace geolru::gossip::transport
