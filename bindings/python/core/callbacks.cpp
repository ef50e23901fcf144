// bindings/python/core/callbacks.cpp – the methods of `_core.Node` that take a Python function.
#include "bindings/python/core/node.hpp"

#include <span>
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

/// Calls `load(keys as bytes)`, which returns a tuple of (key, bytes, options) for each key that it found.
std::vector<std::pair<std::string, Loaded>> call_batch_loader(PyObject* load,
                                                              std::span<const std::string_view> keys) {
  try {
    const Ref rows{call_function(load, list_of(keys, to_bytes).get())};
    std::vector<std::pair<std::string, Loaded>> loaded;
    for (Py_ssize_t i = 0; i < PyTuple_Size(rows.get()); ++i) {
      PyObject* const row = item_of(rows.get(), i);
      loaded.emplace_back(key_of(item_of(row, 0)), loaded_of(item_of(row, 1), item_of(row, 2)));
    }
    return loaded;
  } catch (const ErrorIsSet&) {
    throw LoaderError{take_error().get()};
  }
}

Ref node_load_many(Node& node, Arguments arguments) {
  const std::vector<std::string_view> keys = keys_of(arguments[0]);
  PyObject* const load = arguments[1];
  SetOptions options = set_options_of(arguments[2]);
  options.wait_at_most = Ms::zero();  // Python waits for other callers' loads, where Ctrl-C works.
  PyThreadState* const state = PyThreadState_Get();
  const auto loader = [&](std::span<const std::string_view> missed) {
    return with_gil(state, [&] { return call_batch_loader(load, missed); });
  };
  return list_of(without_gil([&] { return node.cache().get_or_load_many(keys, loader, options); }),
                 [](const std::optional<Value>& value) { return to_python(value); });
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

Methods callback_methods() {
  return {entry<node_load_many>("load_many"), entry<node_update>("update"), entry<node_watch>("watch")};
}

void define_watch(PyObject* module) { Box<Watching>::define(module, "geolru._core.Watch"); }

}  // namespace geolru::python
