// bindings/python/core/reader.cpp – `_core.Reader`, the base class of `geolru.Cache`. It has the calls that
// must not cost a Python frame: `get`, `cache[key]`, the hits of loads, and the check that the node belongs
// to this process. The subclass provides `_first_call(is_read)`, which returns this process's `Replica`. If it
// has a loader, it also provides `_load(key)`, which returns a value or `_core.MISSING`. `get` with a type is
// its `_get_typed(key, default, type)`. Its `_check_failure` raises a decoder's error unless the bytes caused it.
#include "bindings/python/core/node.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <variant>

#include "bindings/python/core/call.hpp"
#include "bindings/python/core/convert.hpp"

namespace geolru::python {
namespace {

struct Reader {
  PyObject header;
  PyObject* replica;  // Possibly that of the parent process. Null until the first call.
  PyObject* node;     // The replica's `_core.Node`.
  PyObject* decode;   // Null if values are plain bytes.
  PyObject* encode;
  bool is_msgpack;
  bool has_loader;
  bool may_join;  // False once the replica's `join_first` has said that no later read waits.
};

Reader& reader_of(PyObject* self) { return *reinterpret_cast<Reader*>(self); }

void replace(PyObject*& slot, PyObject* owned) { Py_XDECREF(std::exchange(slot, owned)); }

void attach(PyObject* self, bool is_read) {
  Reader& reader = reader_of(self);
  Ref replica{PyObject_CallMethod(self, "_first_call", "O", is_read ? Py_True : Py_False)};
  Ref node{PyObject_GetAttrString(replica.get(), "node")};
  Box<Node>::unwrap(node.get());
  reader.may_join = true;
  // Destroying a node releases the GIL, so both members change before that.
  PyObject* const previous = std::exchange(reader.replica, replica.release());
  replace(reader.node, node.release());
  Py_XDECREF(previous);
}

/// Returns the reader with this process's node. Another thread may replace that node, so a caller that releases
/// the GIL or runs Python code needs its own reference.
Reader& opened(PyObject* self, bool is_read) {
  Reader& reader = reader_of(self);
  const Node* const node = reader.node != nullptr ? Box<Node>::own(reader.node) : nullptr;
  if (node == nullptr || node->is_retired()) [[unlikely]]
    attach(self, is_read);
  return reader;
}

/// Returns the `_core.Node` for a read of `key`, after the wait of a first read for the join.
Ref node_for(PyObject* self, PyObject* key) {
  Reader& reader = opened(self, true);
  if (reader.may_join) [[unlikely]] {
    const Ref join{PyObject_GetAttrString(reader.replica, "join_first")};
    reader.may_join = flag_of(Ref{call_function(join.get(), tuple_of(Ref::share(key)).get())}.get());
  }
  return Ref::share(reader.node);
}

/// Decodes a MessagePack document that is one string or one byte string, which saves a copy and a call of the
/// codec. Returns null, without an error, for any other bytes.
PyObject* decode_string(std::string_view document) {
  if (document.empty()) return nullptr;
  const auto tag = static_cast<unsigned char>(document[0]);
  const bool is_short = tag >= 0xa0 && tag <= 0xbf;                           // fixstr
  const bool is_binary = tag >= 0xc4 && tag <= 0xc6;                          // bin 8, 16 and 32
  if (!is_short && !is_binary && (tag < 0xd9 || tag > 0xdb)) return nullptr;  // str 8, 16 and 32
  const std::size_t width = is_short ? 0 : std::size_t{1} << (tag - (is_binary ? 0xc4 : 0xd9));
  if (document.size() <= width) return nullptr;
  std::size_t size = is_short ? tag & 0x1fU : 0;
  for (const char byte : document.substr(1, width)) size = size << 8 | static_cast<unsigned char>(byte);
  const std::string_view body = document.substr(1 + width);
  if (body.size() != size) return nullptr;
  PyObject* const decoded = is_binary ? PyBytes_FromStringAndSize(body.data(), std::ssize(body))
                                      : PyUnicode_DecodeUTF8(body.data(), std::ssize(body), nullptr);
  if (decoded == nullptr) PyErr_Clear();
  return decoded;
}

/// Returns the bytes that msgpack writes for a str or bytes of less than 64 KiB, and None for any other value.
Ref encode_string(PyObject* value) {
  const bool is_text = PyUnicode_CheckExact(value);
  if ((!is_text && !PyBytes_CheckExact(value)) || PyObject_Size(value) > 0xffff) return Ref::none();
  if (is_text && PyUnicode_AsUTF8AndSize(value, nullptr) == nullptr) {
    PyErr_Clear();  // The codec words the refusal.
    return Ref::none();
  }
  const std::string_view body = key_of(value);
  if (body.size() > 0xffff) return Ref::none();
  const bool is_short = is_text && body.size() < 32;
  const int width = int{!is_short} + int{body.size() > 0xff};
  const int wide_tag = (is_text ? 0xd8 : 0xc3) + width;
  Ref document{PyBytes_FromStringAndSize(nullptr, 1 + width + std::ssize(body))};
  char* out = PyBytes_AsString(document.get());
  *out++ = static_cast<char>(is_short ? 0xa0 + std::ssize(body) : wide_tag);
  for (int i = width - 1; i >= 0; --i) *out++ = static_cast<char>(body.size() >> (8 * i));
  std::ranges::copy(body, out);
  return document;
}

Ref pack_string(Arguments arguments) { return encode_string(arguments[0]); }

Ref unpack_string(Arguments arguments) {
  PyObject* const string = decode_string(bytes_of(arguments[0]));
  return string != nullptr ? Ref{string} : Ref::none();
}

/// A stored value as a Python object.
struct Copy {
  Ref object;
  bool is_decoded = false;  ///< If false, `object` holds the bytes for the codec.
};

/// Runs no Python code, so it may be called while the library lends the bytes.
Copy copy_of(const Reader& reader, std::string_view bytes) {
  if (PyObject* const string = reader.is_msgpack ? decode_string(bytes) : nullptr) return {Ref{string}, true};
  return {to_bytes(bytes), reader.decode == nullptr};
}

/// Returns the decoded value. If the codec fails repeatably, counts a decode miss and returns `missing`.
Ref decoded(PyObject* self, PyObject* decode, Node& node, Copy copy, bool was_hit = true) {
  if (copy.is_decoded) return std::move(copy.object);
  if (PyObject* const value = call_function(decode, copy.object.get())) return Ref{value};
  if (PyErr_ExceptionMatches(PyExc_Exception) == 0) throw ErrorIsSet{};
  const Ref failure = tuple_of(take_error(), Ref::share(decode), std::move(copy.object));
  const Ref check{PyObject_GetAttrString(self, "_check_failure")};
  const Ref repeated{call_function(check.get(), failure.get())};
  node.cache().note_decode_miss(was_hit);
  return Ref::share(missing);
}

/// Returns the decoded value, or `missing`.
Ref look_up(PyObject* self, PyObject* key) {
  const Reader& reader = reader_of(self);
  if (reader.has_loader) return Ref{PyObject_CallMethod(self, "_load", "(O)", key)};
  const Ref held = node_for(self, key);
  Node& node = Box<Node>::unwrap(held.get());
  std::optional<Copy> found;
  bool was_hit = true;
  ReleasedGil released{nullptr, &restore_gil};
  const auto copy = [&](std::string_view bytes) {
    was_hit = !released;
    released.reset();
    found = copy_of(reader, bytes);
  };
  node.cache().read(key_of(key), copy, [&] { released.reset(PyEval_SaveThread()); });
  released.reset();
  return found ? decoded(self, reader.decode, node, *std::move(found), was_hit) : Ref::share(missing);
}

/// Returns the arguments `key`, `default` and `type` of `get`.
std::array<PyObject*, 3> arguments_of_get(PyObject* const* items, Py_ssize_t count, PyObject* names) {
  constexpr const char* usage = "geolru: get() takes the arguments (key, default=None, *, type=None)";
  constexpr std::array<std::string_view, 3> known{"key", "default", "type"};
  if (count > 2) raise(PyExc_TypeError, usage);
  std::array<PyObject*, 3> given{count > 0 ? items[0] : nullptr, count > 1 ? items[1] : nullptr, nullptr};
  for (Py_ssize_t i = 0; names != nullptr && i < PyTuple_Size(names); ++i) {
    const auto place =
        static_cast<std::size_t>(std::ranges::find(known, key_of(PyTuple_GetItem(names, i))) - known.begin());
    if (place == known.size() || given[place] != nullptr) raise(PyExc_TypeError, usage);
    given[place] = items[count + i];
  }
  if (given[0] == nullptr) raise(PyExc_TypeError, usage);
  return {given[0], given[1] != nullptr ? given[1] : Py_None, given[2] != nullptr ? given[2] : Py_None};
}

PyObject* reader_get(PyObject* self, PyObject* const* items, Py_ssize_t count, PyObject* names) {
  return guarded([&] {
    const auto [key, fallback, type] = arguments_of_get(items, count, names);
    if (type != Py_None) return Ref{PyObject_CallMethod(self, "_get_typed", "OOO", key, fallback, type)};
    Ref value = look_up(self, key);
    return value.get() != missing ? std::move(value) : Ref::share(fallback);
  });
}

PyObject* reader_subscript(PyObject* self, PyObject* key) {
  return guarded([&] {
    if (Ref value = look_up(self, key); value.get() != missing) return value;
    PyErr_SetObject(PyExc_KeyError, key);
    throw ErrorIsSet{};
  });
}

/// Returns a `_core.Call`, or for a plain hit the decoded value or `missing`. The arguments are the key, its
/// options, a function that replaces the cache's decoder or None, the tag of the key's namespace or None, and
/// whether to load even if there is a value.
PyObject* reader_begin_load(PyObject* self, PyObject* const* items, Py_ssize_t count) {
  return guarded([&] {
    const Arguments arguments{items, count};
    const Reader& reader = opened(self, true);
    const Ref held = Ref::share(reader.node);
    Node& node = Box<Node>::unwrap(held.get());
    const std::string_view key = key_of(arguments[0]);
    if (arguments[3] != Py_None && node.cache().predates_erase(key, key_of(arguments[3]))) {
      if (node.follows())
        return Ref::share(missing);  // A follower's erase blocks, so it is left to the Python caller.
      node.cache().erase(key);
    }
    auto begun = begin_load(node.cache(), key, set_options_of(arguments[1]),
                            flag_of(arguments[4]) ? RefreshMode::now : RefreshMode::background);
    const Value* const hit = std::get_if<Value>(&begun);
    if (hit == nullptr) return std::get<Ref>(std::move(begun));
    if (arguments[2] != Py_None) return decoded(self, arguments[2], node, {to_python(*hit)});
    return decoded(self, reader.decode, node, copy_of(reader, hit->view()));
  });
}

/// Encodes and sets a value. The arguments are the key, the value and its options.
PyObject* reader_set(PyObject* self, PyObject* const* items, Py_ssize_t count) {
  return guarded([&] {
    const Arguments arguments{items, count};
    const Reader& reader = opened(self, false);
    const Ref held = Ref::share(reader.node);
    Ref data = reader.is_msgpack ? encode_string(arguments[1]) : Ref::none();
    if (data.get() == Py_None) data = Ref{call_function(reader.encode, arguments[1])};
    return Box<Node>::unwrap(held.get())
        .set(key_of(arguments[0]), bytes_of(data.get()), set_options_of(arguments[2]));
  });
}

/// Returns a member of the reader, after opening this process's node if necessary.
template <PyObject* Reader::* member, bool is_read = false>
PyObject* reader_opened(PyObject* self, PyObject*) {
  return guarded([&] { return Ref::share(opened(self, is_read).*member); });
}

PyObject* reader_node_for(PyObject* self, PyObject* key) {
  return guarded([&] { return node_for(self, key); });
}

int reader_init(PyObject* self, PyObject* arguments, PyObject*) {
  PyObject* encode = nullptr;
  PyObject* decode = nullptr;
  int is_msgpack = 0;
  int has_loader = 0;
  if (PyArg_ParseTuple(arguments, "OOpp", &encode, &decode, &is_msgpack, &has_loader) == 0) return -1;
  Reader& reader = reader_of(self);
  replace(reader.encode, Py_NewRef(encode));
  replace(reader.decode, decode == Py_None ? nullptr : Py_NewRef(decode));
  reader.is_msgpack = is_msgpack != 0;
  reader.has_loader = has_loader != 0;
  return 0;
}

int reader_traverse(PyObject* self, visitproc visit, void* arg) {
  Py_VISIT(reinterpret_cast<PyObject*>(Py_TYPE(self)));
  Py_VISIT(reader_of(self).replica);
  Py_VISIT(reader_of(self).encode);
  Py_VISIT(reader_of(self).decode);
  return 0;
}

int reader_clear(PyObject* self) {
  replace(reader_of(self).node, nullptr);
  replace(reader_of(self).replica, nullptr);
  replace(reader_of(self).encode, nullptr);
  replace(reader_of(self).decode, nullptr);
  return 0;
}

void reader_destroy(PyObject* self) {
  PyObject_GC_UnTrack(self);
  reader_clear(self);
  Kept::release_dropped();  // Finished loads may still refer to the node.
  PyTypeObject* const type = Py_TYPE(self);
  PyObject_GC_Del(self);
  Py_DECREF(reinterpret_cast<PyObject*>(type));
}

}  // namespace

void define_reader(PyObject* module) {
  add_functions(module, {entry<pack_string>("pack_string"), entry<unpack_string>("unpack_string")});
  static PyMethodDef methods[] = {
      {"get", as_c_function(&reader_get), METH_FASTCALL | METH_KEYWORDS,
       "get($self, key, default=None, *, type=None)\n--\n\n"
       "Returns the value of `key`, or `default`. `type` rebuilds it, as for `get_or_load`.\n\n"
       "A follower asks its member, and finds every key that the region holds. A member reads\n"
       "its own memory, and fetches a missed value in the background. It waits only if a read is\n"
       "its first call: up to a second for the join, and never inside an event loop.\n\n"
       "If the cache has a `loader`, a miss is loaded instead, as by `get_or_load`. `default` is then\n"
       "returned if the loader finds no value, which is what its None means with `empty_ttl` or the raw "
       "codec."},
      {"_begin_load", as_c_function(&reader_begin_load), METH_FASTCALL, nullptr},
      {"_set", as_c_function(&reader_set), METH_FASTCALL, nullptr},
      {"_node", reader_opened<&Reader::node>, METH_NOARGS, nullptr},
      {"_node_for", reader_node_for, METH_O, nullptr},
      {"_own", reader_opened<&Reader::replica>, METH_NOARGS, nullptr},
      {"_for_read", reader_opened<&Reader::replica, true>, METH_NOARGS, nullptr},
      {},
  };
  PyType_Slot slots[] = {
      {Py_tp_new, reinterpret_cast<void*>(&PyType_GenericNew)},
      {Py_tp_init, reinterpret_cast<void*>(&reader_init)},
      {Py_tp_traverse, reinterpret_cast<void*>(&reader_traverse)},
      {Py_tp_clear, reinterpret_cast<void*>(&reader_clear)},
      {Py_tp_dealloc, reinterpret_cast<void*>(&reader_destroy)},
      {Py_tp_methods, methods},
      {Py_mp_subscript, reinterpret_cast<void*>(&reader_subscript)},
      {},
  };
  add_type(module,
           {"geolru._core.Reader", sizeof(Reader), 0, Py_TPFLAGS_BASETYPE | Py_TPFLAGS_HAVE_GC, slots});
}

}  // namespace geolru::python
