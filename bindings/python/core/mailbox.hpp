// bindings/python/core/mailbox.hpp – carries calls from the library's threads to a Python thread.
// Thread-safe; only take() needs the GIL.
#pragma once

#include "bindings/python/core/interpreter.hpp"

#include <condition_variable>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

namespace geolru::python {

/// A bounded queue with a descriptor that is readable while messages wait. Python waits for the descriptor
/// with its own `select`, which cooperates with gevent.
class Mailbox {
 public:
  /// Runs with the GIL, and returns a tuple of a callable and its arguments. Any thread may destroy it.
  using Message = std::function<Ref()>;

  /// Throws std::system_error.
  explicit Mailbox(std::size_t capacity);
  ~Mailbox();
  Mailbox(Mailbox&&) = delete;

  /// Queues a message. Returns false if the mailbox is full or closed.
  bool offer(Message message);
  /// Queues a message, and waits for room if necessary. Drops the message if the mailbox is closed.
  void put(Message message);

  /// Returns a list with the results of all waiting messages, or None if the mailbox is closed.
  [[nodiscard]] Ref take();
  /// Drops all messages, also later ones, and wakes the reader.
  void close();

  [[nodiscard]] bool is_closed();
  [[nodiscard]] int descriptor() const { return descriptor_; }

 private:
  void push(Message&& message);

  const std::size_t capacity_;
  const int descriptor_;
  std::mutex mutex_;  // Guards the members below. No message is run or destroyed under it.
  std::condition_variable has_room_;
  std::vector<Message> messages_;
  bool is_closed_ = false;
};

/// The content of a `_core.Mailbox`. Callbacks of the library share it, and may outlive the Python object.
using SharedMailbox = std::shared_ptr<Mailbox>;

void define_mailbox(PyObject* module);

}  // namespace geolru::python
