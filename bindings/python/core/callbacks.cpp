// bindings/python/core/callbacks.cpp – the methods of `_core.Node` that take a Python function.
#include "bindings/python/core/node.hpp"

#include <string>

#include <geolru/watch.hpp>

#include "bindings/python/core/convert.hpp"
#include "bindings/python/core/mailbox.hpp"

namespace geolru::python {
namespace {

/// The content of a `_core.Watch`. While the mailbox is full, the library's own queue fills up and overruns.
struct Watching {
  SharedMailbox mailbox;
  Subscription subscription;

  ~Watching() {
    mailbox->close();  // The callback may be waiting for room.
    without_gil([this] { subscription.reset(); });
  }
};

Ref event_fields(const Event& event) {
  return Fields{}
      .add("kind", static_cast<int>(event.kind))
      .add("key", event.has_key ? to_key(event.key) : Ref::none())
      .add("value", event.value)
      .add("local", event.local)
      .take();
}

Ref node_update(Node& node, Arguments arguments) {
  PyObject* const function = arguments[1];
  SetOptions options = set_options_of(arguments[2]);
  options.keep_ttl = flag_of(arguments[3]);
  const std::string_view key = key_of(arguments[0]);
  const auto change = [function](std::optional<std::string_view> held) -> std::optional<std::string> {
    const Ref old = held ? to_bytes(*held) : Ref::none();
    const Ref changed{call_function(function, old.get())};
    if (changed.get() == Py_None) return std::nullopt;
    return std::string{bytes_of(changed.get())};
  };
  const auto change_with_gil = [&, state = PyThreadState_Get()](std::optional<std::string_view> held) {
    return node.follows() ? with_gil(state, [&] { return change(held); }) : change(held);
  };
  const std::optional<WriteToken> token =
      without_gil_if(node.follows(), [&] { return node.cache().update(key, change_with_gil, options); });
  return token ? node.confirmed(*token) : Ref::none();
}

Ref node_watch(Node& node, Arguments arguments) {
  Watch selected{.prefix = std::string{key_of(arguments[0])}};
  const SharedMailbox mailbox = Box<SharedMailbox>::unwrap(arguments[1]);
  auto watching = std::make_unique<Watching>();
  watching->mailbox = mailbox;
  watching->subscription =
      node.cache().watch(std::move(selected), [mailbox, listener = Kept{arguments[2]}](const Event& event) {
        mailbox->put([listener, event] { return tuple_of(listener.get(), event_fields(event)); });
      });
  return Box<Watching>::wrap(std::move(watching));
}

}  // namespace

Methods callback_methods() { return {entry<node_update>("update"), entry<node_watch>("watch")}; }

void define_watch(PyObject* module) { Box<Watching>::define(module, "geolru._core.Watch"); }

}  // namespace geolru::python
