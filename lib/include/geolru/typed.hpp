// geolru/typed.hpp – a cache of typed values over the cache of bytes. A TypedCache is as thread-safe as its
// Cache. geolru/codec.hpp says how a type becomes bytes.
#pragma once

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <geolru/cache.hpp>
#include <geolru/codec.hpp>
#include <geolru/typed_atomic.hpp>
#include <geolru/typed_load.hpp>

namespace geolru {

/// An Event of a TypedCache. Its key has no prefix.
template <typename T>
struct TypedEvent {
  Event::Kind kind = Event::Kind::set;
  std::string key = {};
  std::optional<T> value = std::nullopt;  ///< Also empty if the value does not decode, or the codec throws.
  bool local = false;
  bool has_key = false;
  std::uint64_t key_hash = 0;  ///< Of the key with its prefix.
};

/// The result of `TypedCache::fetch_checked`. A value that does not decode counts as absent.
template <typename T>
struct TypedChecked {
  std::optional<T> value = std::nullopt;
  bool is_unreachable = false;
};

/// Typed access to a Cache, which has to outlive it. Each call works like the call of Cache with the same
/// name, and callbacks get keys without their prefix. A value that does not decode counts in `Stats::misses`
/// and `Stats::decode_misses`, and not as a hit. Calls throw what those of Cache throw, and what the codec
/// throws.
template <typename T>
class TypedCache : public TypedAtomicCalls<T> {
  static_assert(std::movable<T>,
                "geolru: TypedCache<T> needs a T that is movable, and not const or a reference");
  static_assert(!std::movable<T> || detail::HasCodec<T> || !detail::points_elsewhere<T>(),
                "geolru: T is or has a pointer or a view, which means nothing in another process; store the "
                "data itself, "
                "and specialise geolru::Codec<T>, or include json.hpp, protobuf.hpp or capnp.hpp");
  static_assert(
      !std::movable<T> || detail::HasCodec<T> || detail::points_elsewhere<T>(),
      "geolru: T has no codec; specialise geolru::Codec<T>, or include json.hpp, protobuf.hpp or vector.hpp");
  static_assert(!detail::HasCodec<T> || detail::HasEncode<T>,
                "geolru: Codec<T> needs `static std::string encode(const T&)`, or another type of bytes");
  static_assert(!detail::HasCodec<T> || detail::HasDecode<T>,
                "geolru: Codec<T> needs `static std::optional<T> decode(std::span<const std::byte>)`");

 public:
  using Values = std::vector<std::optional<T>>;

  /// Puts `prefix` before every key, to keep types apart: "user:". Logs a warning if a TypedCache of another
  /// type has used the same prefix on this cache.
  explicit TypedCache(Cache& cache, std::string prefix = {}) : cache_{&cache}, prefix_{std::move(prefix)} {
    Cache::note_type(cache_, prefix_, detail::type_name<T>());
  }

  /// For the calls that concern no key, such as `wait`, `health` and `drain`.
  [[nodiscard]] Cache& cache() const { return *cache_; }

  // -- Reading -----------------------------------------------------------------------------------------

  /// The value of `key`; nullopt: there is none that decodes. It is decoded in place, as by `Cache::read`.
  /// `Options::loader` is asked on a miss, by the key with its prefix.
  [[nodiscard]] std::optional<T> get(std::string_view key) {
    std::optional<T> decoded;
    auto reader = [&decoded](std::string_view bytes) { decoded = detail::decode_from<T>(bytes); };
    bool hit = false;
    if (cache_->read_in_place(full(key), Cache::ReaderRef::to(reader), hit) && !decoded)
      cache_->note_decode_miss(hit);
    return decoded;
  }

  [[nodiscard]] std::optional<T> fetch(std::string_view key, FetchOptions options = {}) {
    bool hit = false;
    const std::optional<Value> found = cache_->look_up(full(key), hit, options);
    return decode(*cache_, found, hit);
  }

  [[nodiscard]] TypedChecked<T> fetch_checked(std::string_view key, std::chrono::milliseconds timeout,
                                              FetchOptions options = {}) {
    bool hit = false;
    const Checked found = cache_->look_up_checked(full(key), timeout, hit, options);
    return {decode(*cache_, found.value, hit), found.is_unreachable};
  }

  [[nodiscard]] Values get_many(std::span<const std::string_view> keys) {
    return look_up_many(keys, Cache::Reading::get);
  }
  template <KeyRange Keys = detail::KeyList>
  [[nodiscard]] Values get_many(Keys&& keys) {
    return look_up_many(keys, Cache::Reading::get);
  }

  [[nodiscard]] Values fetch_many(std::span<const std::string_view> keys, FetchOptions options = {}) {
    return look_up_many(keys, Cache::Reading::fetch, options);
  }
  template <KeyRange Keys = detail::KeyList>
  [[nodiscard]] Values fetch_many(Keys&& keys, FetchOptions options = {}) {
    return look_up_many(keys, Cache::Reading::fetch, options);
  }

  /// Whether there is a value. It may be one that does not decode.
  [[nodiscard]] bool contains(std::string_view key) const { return cache_->contains(full(key)); }

  [[nodiscard]] std::optional<std::chrono::milliseconds> ttl(std::string_view key) const {
    return cache_->ttl(full(key));
  }

  /// A value that does not decode counts as served.
  [[nodiscard]] Why why(std::string_view key) const { return cache_->why(full(key)); }

  // -- Loading -----------------------------------------------------------------------------------------

  /// The loader takes a `std::string_view`, a `const std::string&` or nothing, and returns `std::optional<T>`
  /// or `std::optional<TypedLoaded<T>>`. A value that does not decode is loaded anew and overwritten.
  template <typename Loader>
  std::optional<T> get_or_load(std::string_view key, Loader&& loader, SetOptions options = {}) {
    constexpr bool is_loader = detail::TypedResult<detail::LoaderResult<Loader>, T>;
    static_assert(is_loader, "geolru: the loader must be like `std::optional<T> load(std::string_view key)`");
    if constexpr (is_loader) return load(key, loader, options);
    return std::nullopt;
  }
  template <typename Loader, typename Rep, typename Period>
  std::optional<T> get_or_load(std::string_view key, Loader&& loader,
                               std::chrono::duration<Rep, Period> ttl) {
    return get_or_load(key, loader, detail::options_with_ttl(ttl));
  }

  /// The loader returns pairs of a key and a `T` or a `TypedLoaded<T>`. Values that do not decode are loaded
  /// anew and overwritten. The result is nullopt where another program overwrites such a value meanwhile with
  /// one that does not decode either.
  template <typename Loader>
  Values get_or_load_many(std::span<const std::string_view> keys, Loader&& loader, SetOptions options = {}) {
    constexpr bool is_loader = ManyLoader<Loader, TypedLoaded<T>> || ManyLoader<Loader, T>;
    static_assert(
        is_loader,
        "geolru: the loader must be like `std::map<std::string, T> load(std::span<const std::string_view>)`");
    if constexpr (is_loader) {
      auto call = [&](std::span<const std::string_view> missed) { return run_many_loader(loader, missed); };
      return load_many(detail::KeyViews{keys, prefix_}.all(), Cache::ManyLoaderRef::to(call), options);
    }
    return {};
  }
  template <typename Loader, KeyRange Keys = detail::KeyList>
  Values get_or_load_many(Keys&& keys, Loader&& loader, SetOptions options = {}) {
    return get_or_load_many(detail::KeyViews{keys}.all(), loader, std::move(options));
  }

  // -- Reading and loading without blocking --------------------------------------------------------------
  // The TypedCache may be destroyed while these calls are under way.

  /// An exception from the codec counts as a miss.
  void fetch_async(std::string_view key, Callback<std::optional<T>> done, FetchOptions options = {}) {
    auto hit = std::make_unique<bool>();
    bool* const flag = hit.get();
    auto report = [cache = cache_, was_hit = std::move(hit),
                   then = std::move(done)](const std::optional<Value>& found) {
      if (then) then(decode_or_miss(*cache, found, *was_hit));
    };
    cache_->look_up_async(full(key), std::move(report), flag, options);
  }

  /// An exception from the codec counts as an absent key.
  void fetch_checked_async(std::string_view key, std::chrono::milliseconds timeout,
                           Callback<TypedChecked<T>> done, FetchOptions options = {}) {
    auto hits = std::make_unique<std::vector<bool>>();
    std::vector<bool>* const flags = hits.get();
    auto report = [cache = cache_, were_hits = std::move(hits),
                   then = std::move(done)](const std::vector<Checked>& found) {
      if (then) then({decode_or_miss(*cache, found[0].value, were_hits->front()), found[0].is_unreachable});
    };
    cache_->fetch_many_checked_async(detail::KeyViews{std::span{&key, 1}, prefix_}.all(), timeout,
                                     std::move(report), options, flags);
  }

  /// An exception from the codec counts as a miss.
  void fetch_many_async(std::span<const std::string_view> keys, Callback<Values> done,
                        FetchOptions options = {}) {
    auto hits = std::make_unique<std::vector<bool>>();
    std::vector<bool>* const flags = hits.get();
    auto report = [cache = cache_, were_hits = std::move(hits), values = Values(keys.size()),
                   then = std::move(done)](const std::vector<std::optional<Value>>& found) mutable {
      for (std::size_t i = 0; i < found.size(); ++i)
        values[i] = decode_or_miss(*cache, found[i], (*were_hits)[i]);
      if (then) then(std::move(values));
    };
    cache_->look_up_many_async(detail::KeyViews{keys, prefix_}.all(), std::move(report), flags, options);
  }
  template <KeyRange Keys = detail::KeyList>
  void fetch_many_async(Keys&& keys, Callback<Values> done, FetchOptions options = {}) {
    fetch_many_async(detail::KeyViews{keys}.all(), std::move(done), options);
  }

  /// `loader(std::string_view key, TypedPromise<T>)` starts the work.
  /// `done(std::optional<T>, std::exception_ptr)` receives the result. A value that does not decode is loaded
  /// anew and overwritten, which may take a second call of the loader. If that value does not decode either,
  /// the result is nullopt.
  template <typename Loader>
  void get_or_load_async(std::string_view key, Loader loader,
                         Callback<std::optional<T>, std::exception_ptr> done, SetOptions options = {}) {
    constexpr bool is_loader = std::invocable<Loader&, std::string_view, TypedPromise<T>>;
    static_assert(
        is_loader,
        "geolru: the loader must be like `void load(std::string_view key, geolru::TypedPromise<T>)`");
    if constexpr (is_loader) {
      AsyncLoad call{cache_,          std::string{prefix_}.append(key),
                     prefix_.size(),  std::move(loader),
                     std::move(done), std::move(options)};
      AsyncLoad::start(std::make_shared<AsyncLoad>(std::move(call)), nullptr);
    }
  }

  // -- Writing -----------------------------------------------------------------------------------------

  WriteToken set(std::string_view key, const T& value, SetOptions options = {}) {
    const auto encoded = detail::encode(value);
    return cache_->set(full(key), detail::view_of(encoded), std::move(options));
  }
  template <typename Rep, typename Period>
  WriteToken set(std::string_view key, const T& value, std::chrono::duration<Rep, Period> ttl) {
    return set(key, value, detail::options_with_ttl(ttl));
  }

  WriteToken set_many(std::span<const std::pair<std::string_view, T>> entries, SetOptions options = {}) {
    return set_all(entries, std::move(options));
  }
  template <EntryRange<T> Entries = detail::EntryList<T>>
  WriteToken set_many(Entries&& entries, SetOptions options = {}) {
    return set_all(entries, std::move(options));
  }

  /// `change(std::optional<T> current)` returns the new `std::optional<T>`, or nullopt to leave the key
  /// alone. A value that does not decode counts as absent.
  template <typename Change>
  std::optional<WriteToken> update(std::string_view key, Change&& change, SetOptions options = {}) {
    constexpr bool is_change = std::is_invocable_r_v<std::optional<T>, Change&, std::optional<T>>;
    static_assert(is_change,
                  "geolru: update needs a function like `std::optional<T> f(std::optional<T> current)`");
    if constexpr (is_change) {
      const auto change_bytes = [&](std::optional<std::string_view> held) -> std::optional<std::string> {
        const std::optional<T> next =
            std::invoke(change, held ? detail::decode_from<T>(*held) : std::nullopt);
        if (!next) return std::nullopt;
        return detail::encode_to_string(*next);
      };
      return cache_->update(full(key), change_bytes, std::move(options));
    }
    return std::nullopt;
  }

  WriteToken erase(std::string_view key) { return cache_->erase(full(key)); }

  void set_async(std::string_view key, const T& value, WriteCallback done, SetOptions options = {}) {
    const auto encoded = detail::encode(value);
    cache_->set_async(full(key), detail::view_of(encoded), std::move(done), std::move(options));
  }
  void erase_async(std::string_view key, WriteCallback done) {
    cache_->erase_async(full(key), std::move(done));
  }

  WriteToken erase_many(std::span<const std::string_view> keys) {
    return cache_->erase_many(detail::KeyViews{keys, prefix_}.all());
  }
  template <KeyRange Keys = detail::KeyList>
  WriteToken erase_many(Keys&& keys) {
    return cache_->erase_many(detail::KeyViews{keys, prefix_}.all());
  }

  /// Tags have no prefix, so this also removes the entries of other types that have the tag.
  WriteToken erase_tag(std::string_view tag) { return cache_->erase_tag(tag); }
  void erase_tag_async(std::string_view tag, WriteCallback done) {
    cache_->erase_tag_async(tag, std::move(done));
  }

  // -- Scanning and watching ---------------------------------------------------------------------------

  /// Lists the entries that have the prefix of this TypedCache and then `prefix`. It does not decode them.
  [[nodiscard]] std::vector<Found> scan(Cursor& cursor, std::size_t count,
                                        std::string_view prefix = {}) const {
    std::vector<Found> found = cache_->scan(cursor, count, full(prefix));
    for (Found& each : found) each.key.erase(0, prefix_.size());
    return found;
  }

  /// Watches the keys that have the prefix of this TypedCache and then that of `selected`. The watch may
  /// outlive the TypedCache.
  [[nodiscard]] Subscription watch(Watch selected, std::function<void(const TypedEvent<T>&)> callback) {
    if (!callback) return cache_->watch(std::move(selected), nullptr);  // This throws.
    selected.prefix.insert(0, prefix_);
    return cache_->watch(std::move(selected), [prefix_size = prefix_.size(),
                                               listener = std::move(callback)](const Event& event) {
      TypedEvent<T> typed{
          .kind = event.kind, .local = event.local, .has_key = event.has_key, .key_hash = event.key_hash};
      if (event.has_key) typed.key = event.key.substr(prefix_size);
      if (event.value) typed.value = detail::decode_or_nothing<T>(event.value->view());
      listener(typed);
    });
  }

 private:
  friend class TypedAtomicCalls<T>;
  friend struct AsyncForms;

  /// One call of `get_or_load_async`, which its callbacks share.
  struct AsyncLoad {
    static void start(const std::shared_ptr<AsyncLoad>& call, const Value* rejected) {
      auto source = [call](std::string_view missed, LoadPromise promise) {
        call->loader(missed.substr(call->prefix_size), TypedPromise<T>{std::move(promise)});
      };
      auto end = [call, may_retry = rejected == nullptr](const std::optional<Value>& found,
                                                         std::exception_ptr error) {
        std::optional<T> decoded;
        try {
          decoded = decode(*call->cache, found, call->hit);
          if (found && !decoded && may_retry) return start(call, &*found);
        } catch (...) {
          error = std::current_exception();
        }
        if (call->done) call->done(std::move(decoded), std::move(error));
      };
      call->cache->load_async(call->key, std::move(source), std::move(end), call->options, rejected,
                              &call->hit);
    }

    Cache* cache;
    std::string key;
    std::size_t prefix_size;
    Callback<std::string_view, TypedPromise<T>> loader;
    Callback<std::optional<T>, std::exception_ptr> done;
    SetOptions options;
    bool hit = false;
  };

  [[nodiscard]] detail::PrefixedKey full(std::string_view key) const { return {prefix_, key}; }

  static std::optional<T> decode(Cache& cache, const std::optional<Value>& found, bool was_hit) {
    if (!found) return std::nullopt;
    std::optional<T> decoded = detail::decode_from<T>(found->view());
    if (!decoded) cache.note_decode_miss(was_hit);
    return decoded;
  }

  /// For callbacks that cannot report an exception.
  static std::optional<T> decode_or_miss(Cache& cache, const std::optional<Value>& found, bool was_hit) {
    if (!found) return std::nullopt;
    std::optional<T> decoded = detail::decode_or_nothing<T>(found->view());
    if (!decoded) cache.note_decode_miss(was_hit);
    return decoded;
  }

  template <typename Keys>
  Values look_up_many(Keys& keys, Cache::Reading reading, FetchOptions options = {}) {
    std::vector<bool> hits;
    const std::vector<std::optional<Value>> found =
        cache_->look_up_many(detail::KeyViews{keys, prefix_}.all(), reading, &hits, options);
    Values values;
    values.reserve(found.size());
    for (std::size_t i = 0; i < found.size(); ++i) values.push_back(decode(*cache_, found[i], hits[i]));
    return values;
  }

  template <typename Entries>
  WriteToken set_all(Entries& entries, SetOptions options) {
    detail::EntryCopies copies;
    for (auto&& each : entries) {
      copies.add(std::string{prefix_}.append(static_cast<std::string_view>(each.first)),
                 detail::encode_to_string<T>(each.second));
    }
    return cache_->set_many(copies.views(), std::move(options));
  }

  template <typename Loader>
  std::optional<T> load(std::string_view key, Loader& loader, const SetOptions& options) {
    std::optional<T> own;  // The result of this call's loader, which needs no decoding.
    auto call = [&](std::string_view) -> std::optional<Loaded> {
      std::optional<TypedLoaded<T>> loaded = detail::call_loader<std::string>(loader, key, [](auto&& result) {
        return detail::to_typed_loaded<T>(std::forward<decltype(result)>(result));
      });
      if (!loaded) return std::nullopt;
      Loaded encoded = detail::encode_loaded<T>(*loaded);
      own.emplace(std::move(loaded->value));
      return encoded;
    };
    const detail::PrefixedKey wanted = full(key);
    bool hit = false;
    const std::optional<Value> first =
        cache_->load(wanted, Cache::LoaderRef::to(call), options, nullptr, &hit);
    if (!first) return std::nullopt;
    // `own` is the result of this call's loader, and is returned only after a miss. On a hit, the loader may
    // have run for a refresh or verification that kept the cached value, so the cached value is decoded.
    if (own && !hit) return own;
    if (std::optional<T> decoded = decode(*cache_, first, hit)) return decoded;

    own.reset();
    const std::optional<Value> second =
        cache_->load(wanted, Cache::LoaderRef::to(call), options, &*first, nullptr);
    if (own || !second) return own;
    if (std::optional<T> decoded = decode(*cache_, second, false)) return decoded;
    call(key);  // Another program has written a second value that does not decode.
    return own;
  }

  template <typename Loader>
  detail::LoadedEntries run_many_loader(Loader& loader, std::span<const std::string_view> missed) const {
    std::vector<std::string_view> bare(missed.begin(), missed.end());
    for (std::string_view& key : bare) key.remove_prefix(prefix_.size());
    const std::span<const std::string_view> wanted{bare};
    return detail::call_loader<std::vector<std::string>>(loader, wanted, [this](auto&& pairs) {
      detail::LoadedEntries entries;
      for (auto&& each : pairs) {
        entries.emplace_back(std::string{prefix_}.append(std::string_view{each.first}),
                             detail::encode_loaded<T>(each.second));
      }
      return entries;
    });
  }

  Values load_many(std::span<const std::string_view> keys, Cache::ManyLoaderRef loader,
                   const SetOptions& options) {
    Values values(keys.size());
    std::vector<std::size_t> places;  // The indexes of the values that do not decode.
    std::vector<std::string_view> again;
    std::vector<Value> rejected;
    std::vector<bool> hits;
    const std::vector<std::optional<Value>> found = cache_->load_many(keys, loader, options, {}, &hits);
    for (std::size_t i = 0; i < keys.size(); ++i) {
      values[i] = decode(*cache_, found[i], hits[i]);
      if (values[i] || !found[i]) continue;
      places.push_back(i);
      again.push_back(keys[i]);
      rejected.push_back(*found[i]);
    }
    if (again.empty()) return values;
    const std::vector<std::optional<Value>> anew =
        cache_->load_many(again, loader, options, rejected, nullptr);
    for (std::size_t i = 0; i < again.size(); ++i) values[places[i]] = decode(*cache_, anew[i], false);
    return values;
  }

  Cache* cache_;
  std::string prefix_;
};

}  // namespace geolru
