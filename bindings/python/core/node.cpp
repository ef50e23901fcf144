// bindings/python/core/node.cpp – the methods of `_core.Node` that read, write and wait.
#include "bindings/python/core/node.hpp"

#include <algorithm>
#include <chrono>

#include "bindings/python/core/call.hpp"
#include "bindings/python/core/convert.hpp"

namespace geolru::python {
namespace {

std::size_t total_size(const std::vector<std::string_view>& texts) {
  std::size_t size = 0;
  for (const std::string_view text : texts) size += text.size();
  return size;
}

/// Calls `wait(slice)` without the GIL until it succeeds or `timeout` is over, and handles signals in
/// between.
template <typename Wait>
Ref wait_in_slices(Ms timeout, Wait wait) {
  using Steady = std::chrono::steady_clock;
  const Steady::time_point deadline = Steady::now() + timeout;
  for (;;) {
    const Steady::time_point began = Steady::now();
    const Ms slice = std::clamp(std::chrono::ceil<Ms>(deadline - began), Ms::zero(), signal_interval);
    const auto [succeeded, ended] =
        without_gil([&] { return std::pair<bool, Steady::time_point>{wait(slice), Steady::now()}; });
    // The library returns early when waiting is futile, as in a closed cache, so the loop also stops after a
    // wait of less than half of `slice`. A wait may end slightly early just because of rounding.
    if (succeeded || ended >= deadline || ended < began + slice / 2) return to_python(succeeded);
    check_signals();
  }
}

Ref node_get_many(Node& node, Arguments arguments) {
  const std::vector<std::string_view> keys = keys_of(arguments[0]);
  const bool asks = std::ranges::any_of(keys, [&](std::string_view key) { return node.must_ask(key); });
  return list_of(without_gil_if(asks, [&] { return node.cache().get_many(keys); }),
                 [](const std::optional<Value>& value) { return to_python(value); });
}

/// Returns the value of a hit. Returns None, and counts nothing, if the caller must read the key as usual.
/// Arguments: the key, and whether the read is a checked fetch.
Ref node_hit(Node& node, Arguments arguments) {
  if (flag_of(arguments[1]) && node.cache().has_stalled()) return Ref::none();
  const std::optional<FetchedEntry> entry = node.cache().peek(key_of(arguments[0]));
  return entry && !entry->is_hash && node.cache().reuse(*entry) ? to_python(entry->value) : Ref::none();
}

Ref node_begin_load_many(Node& node, Arguments arguments) {
  return begin_load_many(node.cache(), keys_of(arguments[0]), set_options_of(arguments[1]));
}

Ref node_contains(Node& node, Arguments arguments) {
  const std::string_view key = key_of(arguments[0]);
  return to_python(without_gil_if(node.must_ask(key), [&] { return node.cache().contains(key); }));
}

Ref node_ttl(Node& node, Arguments arguments) {
  const std::string_view key = key_of(arguments[0]);
  return to_python(without_gil_if(node.must_ask(key), [&] { return node.cache().ttl(key); }));
}

/// Returns None if the key has no entry with tags.
Ref node_has_tag(Node& node, Arguments arguments) {
  const std::optional<FetchedEntry> entry = node.cache().peek(key_of(arguments[0]));
  if (!entry || entry->tags.empty()) return Ref::none();
  return to_python(std::ranges::count(entry->tags, node.cache().tag_hash(key_of(arguments[1]))) != 0);
}

Ref node_predates_erase(Node& node, Arguments arguments) {
  return to_python(node.cache().predates_erase(key_of(arguments[0]), key_of(arguments[1])));
}

void node_note_decode_miss(Node& node, Arguments arguments) {
  node.cache().note_decode_miss(flag_of(arguments[0]));
}

Ref node_set(Node& node, Arguments arguments) {
  return node.set(key_of(arguments[0]), bytes_of(arguments[1]), set_options_of(arguments[2]));
}

Ref node_set_many(Node& node, Arguments arguments) {
  const std::vector<std::string_view> keys = keys_of(arguments[0]);
  const std::vector<std::string_view> values = keys_of(arguments[1]);
  const SetOptions options = set_options_of(arguments[2]);
  std::vector<std::pair<std::string_view, std::string_view>> entries;
  entries.reserve(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) entries.emplace_back(keys[i], values.at(i));
  return node.write(total_size(keys) + total_size(values),
                    [&] { return node.cache().set_many(entries, options); });
}

Ref node_erase(Node& node, Arguments arguments) {
  const std::string_view key = key_of(arguments[0]);
  return node.write(0, [&] { return node.cache().erase(key); });
}

Ref node_erase_many(Node& node, Arguments arguments) {
  const std::vector<std::string_view> keys = keys_of(arguments[0]);
  return node.write(total_size(keys), [&] { return node.cache().erase_many(keys); });
}

Ref node_erase_tag(Node& node, Arguments arguments) {
  const std::string_view tag = key_of(arguments[0]);
  return node.confirmed(without_gil([&] { return node.cache().erase_tag(tag); }));
}

Ref node_clear(Node& node, Arguments) {
  return node.confirmed(without_gil([&] { return node.cache().clear(); }));
}

Ref node_wait(Node& node, Arguments arguments) {
  const WriteToken token = token_of(arguments[0]);
  const WaitFor wanted{.regions = count_of(arguments[1]), .neighbours = count_of(arguments[2])};
  return wait_in_slices(duration_of(arguments[3]),
                        [&](Ms slice) { return node.cache().wait(token, wanted, slice); });
}

Ref node_wait_applied(Node& node, Arguments arguments) {
  const WriteToken token = token_of(arguments[0]);
  return wait_in_slices(duration_of(arguments[1]),
                        [&](Ms slice) { return node.cache().wait_applied(token, slice); });
}

Ref node_wait_ready(Node& node, Arguments arguments) {
  return wait_in_slices(duration_of(arguments[0]), [&](Ms slice) { return node.cache().wait_ready(slice); });
}

Ref node_drain(Node& node, Arguments arguments) {
  return wait_in_slices(duration_of(arguments[0]), [&](Ms slice) { return node.cache().drain(slice); });
}

void node_forgo_snapshot(Node& node, Arguments) {
  without_gil([&] { node.cache().forgo_snapshot(); });
}

void node_close(Node& node, Arguments) {
  without_gil([&] { node.cache().close(); });
}

void node_retire(Node& node, Arguments) { node.retire(); }

}  // namespace

Ref Node::confirmed(WriteToken token) {
  if (confirms_writes_ && !follows_) without_gil([&] { return cache_->confirm(token); });
  return to_python(token);
}

void define_node(PyObject* module) {
  Methods methods{
      entry<node_get_many>("get_many"),
      entry<node_hit>("hit"),
      entry<node_begin_load_many>("begin_load_many"),
      entry<node_contains>("contains"),
      entry<node_ttl>("ttl"),
      entry<node_has_tag>("has_tag"),
      entry<node_predates_erase>("predates_erase"),
      entry<node_note_decode_miss>("note_decode_miss"),
      entry<node_set>("set"),
      entry<node_set_many>("set_many"),
      entry<node_erase>("erase"),
      entry<node_erase_many>("erase_many"),
      entry<node_erase_tag>("erase_tag"),
      entry<node_clear>("clear"),
      entry<node_wait>("wait"),
      entry<node_wait_applied>("wait_applied"),
      entry<node_wait_ready>("wait_ready"),
      entry<node_drain>("drain"),
      entry<node_forgo_snapshot>("forgo_snapshot"),
      entry<node_close>("close"),
      entry<node_retire>("retire"),
  };
  for (const Methods& group : {callback_methods(), atomic_methods(), report_methods()})
    methods.append_range(group);
  Box<Node>::define(module, "geolru._core.Node", std::move(methods));
}

}  // namespace geolru::python
