// server/waits.hpp – the asynchronous calls of the cache that one session waits for. Loop-bound.
#pragma once

#include <thread>
#include <utility>

#include "server/node.hpp"
#include "server/transport.hpp"

namespace geolru::server {

class Waits {
 public:
  Waits(Node& node, Transport& transport, ClientId id) : node_{node}, transport_{transport}, id_{id} {}

  [[nodiscard]] bool is_waiting() const { return pending_ != 0; }

  /// Calls `begin(done)`, which must pass `done` to the cache. `take(Result)` then runs on the loop: before
  /// this call returns if the cache answers at once. If the client has left, `salvage(Result)` runs instead.
  template <typename Result, typename Begin, typename Take, typename Salvage = void (*)(const Result&)>
  void start(
      Begin begin, Take take, Salvage salvage = [](const Result&) {}) {
    bool is_answered = false;
    auto done = [this, &node = node_, id = id_, take = std::move(take), salvage = std::move(salvage),
                 &is_answered](Result result) {
      if (std::this_thread::get_id() == node.loop_thread && node.starting_call == &is_answered) {
        is_answered = true;
        return take(std::move(result));
      }
      node.mailbox.post([this, &node, id, take, salvage, late = std::move(result)]() mutable {
        if (node.find_session(id) == nullptr) return salvage(late);
        --pending_;
        transport_.wake();
        take(std::move(late));
      });
    };
    const Starting starting{node_, &is_answered};
    begin(std::move(done));
    if (!is_answered) ++pending_;
  }

 private:
  class Starting {
   public:
    Starting(Node& node, const bool* call) : node_{node} { node.starting_call = call; }
    ~Starting() { node_.starting_call = nullptr; }
    Starting(const Starting&) = delete;
    Starting& operator=(const Starting&) = delete;

   private:
    Node& node_;
  };

  Node& node_;
  Transport& transport_;
  const ClientId id_;
  unsigned pending_ = 0;
};

}  // namespace geolru::server
