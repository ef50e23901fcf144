// geolru/awaited_load.hpp – connects loaders that are coroutines to the asynchronous loads. This header is no part
// of the API.
#pragma once

#include <geolru/standard.hpp>

#include <concepts>
#include <coroutine>
#include <exception>
#include <memory>
#include <numeric>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <geolru/any_cache.hpp>

namespace geolru::detail {

/// A copy of a loader's key, which lives as long as the loader's coroutine.
class WantedKey {
 public:
  explicit WantedKey(std::string_view key) : key_{key} {}
  [[nodiscard]] std::string_view view() const { return key_; }
  [[nodiscard]] const std::string& owned() const { return key_; }

 private:
  std::string key_;
};

/// The same for a loader of many keys.
class WantedKeys {
 public:
  explicit WantedKeys(std::span<const std::string_view> keys)
      : keys_(keys.begin(), keys.end()), views_(keys_.begin(), keys_.end()) {}
  WantedKeys(WantedKeys&&) = default;  // The elements stay in place.
  [[nodiscard]] std::span<const std::string_view> view() const { return views_; }
  [[nodiscard]] const std::vector<std::string>& owned() const { return keys_; }

 private:
  std::vector<std::string> keys_;
  std::vector<std::string_view> views_;
};

inline WantedKey copy_wanted(std::string_view key) { return WantedKey{key}; }
inline WantedKeys copy_wanted(std::span<const std::string_view> keys) { return WantedKeys{keys}; }

/// Calls a loader with the argument that it takes: a view, a copy or nothing.
template <typename Loader, typename Wanted>
auto invoke_loader(Loader& loader, const Wanted& wanted) {
  if constexpr (std::invocable<Loader&, decltype(wanted.view())>) {
    return loader(wanted.view());
  } else if constexpr (std::invocable<Loader&, decltype(wanted.owned())>) {
    return loader(wanted.owned());
  } else {
    static_assert(std::invocable<Loader&>, "geolru: the loader must take the missed key or keys, or nothing");
    return loader();
  }
}

template <typename Promise, typename Result>
void fulfil(Promise& promise, Result result) {
  if constexpr (std::is_same_v<Promise, LoadPromise>) {
    promise.set_value(to_loaded(std::move(result)));
  } else {
    promise.set_value(std::move(result));
  }
}

/// A coroutine that starts at once, and frees itself at its end.
struct DetachedLoad {
  struct promise_type {
    DetachedLoad get_return_object() noexcept { return {}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() noexcept {}
    void unhandled_exception() noexcept { std::terminate(); }
  };
};

// GCC warns of the linkage of its own coroutine frame if the loader is a lambda.
#pragma GCC diagnostic push
#if !defined(__clang__)
#pragma GCC diagnostic ignored "-Wsubobject-linkage"
#endif
/// Owns the loader and its argument, so that they outlive the loader's coroutine even if the cache does not.
template <typename Loader, typename Wanted, typename Promise>
DetachedLoad await_loader(std::shared_ptr<Loader> loader, Wanted wanted, Promise promise) {
  std::exception_ptr error;
  try {
    auto task = invoke_loader(*loader, wanted);
    auto result = co_await std::move(task);
    fulfil(promise, std::move(result));
  } catch (...) {
    error = std::current_exception();
  }
  if (promise) promise.set_exception(std::move(error));
}
#pragma GCC diagnostic pop

/// Returns a loader that takes a promise. `loader` either takes one too, or returns an awaitable.
template <typename View, typename Promise, typename Loader>
auto with_promise(Loader loader) {
  if constexpr (std::invocable<Loader&, View, Promise>) {
    return loader;
  } else {
    // The cache may call its loader twice, so each coroutine shares the loader instead of taking it.
    return [shared = std::make_shared<Loader>(std::move(loader))](View wanted, Promise promise) {
      await_loader(shared, copy_wanted(wanted), std::move(promise));
    };
  }
}

/// Takes the results of a loader of many keys, as a LoadPromise does for one key.
template <typename Handle>
class BatchPromise {
 public:
  BatchPromise(Handle cache, LoadPromise promise) : cache_{std::move(cache)}, promise_{std::move(promise)} {}

  explicit operator bool() const { return static_cast<bool>(promise_); }
  template <typename Pairs>
  void set_value(Pairs&& pairs) {
    AsyncForms::set_entries(promise_, cache_.encode_loaded(pairs));
  }
  void set_exception(std::exception_ptr error) { promise_.set_exception(std::move(error)); }
  void abandon() { promise_.abandon(); }
  void note_caller_left() { promise_.note_caller_left(); }

 private:
  Handle cache_;
  LoadPromise promise_;
};

/// One call of `co_get_or_load_many`. Values that do not decode are loaded anew in a second round.
template <typename Handle>
class ManyLoad : public std::enable_shared_from_this<ManyLoad<Handle>> {
 public:
  using Values = std::vector<typename Handle::Found>;
  using Loader = Callback<AsyncForms::Keys, BatchPromise<Handle>>;

  /// `keys` have their prefix.
  ManyLoad(Handle cache, std::vector<std::string> keys, Loader loader, SetOptions options,
           Callback<Values, std::exception_ptr> done)
      : cache_{std::move(cache)},
        keys_{std::move(keys)},
        loader_{std::move(loader)},
        options_{std::move(options)},
        done_{std::move(done)},
        values_(keys_.size()),
        places_(keys_.size()) {
    std::iota(places_.begin(), places_.end(), std::size_t{0});
  }

  void start(std::vector<Value>&& rejected = {}) {
    std::vector<std::string_view> keys;
    keys.reserve(places_.size());
    for (const std::size_t place : places_) keys.emplace_back(keys_[place]);
    auto source = [self = this->shared_from_this()](AsyncForms::Keys missed, LoadPromise promise) {
      self->missed_.assign(missed.begin(), missed.end());
      for (std::string_view& key : self->missed_) key.remove_prefix(self->cache_.prefix().size());
      self->loader_(self->missed_, {self->cache_, std::move(promise)});
    };
    auto end = [self = this->shared_from_this(), may_retry = rejected.empty()](
                   const AsyncForms::Values& found, std::exception_ptr error) {
      try {
        std::vector<Value> undecoded = error ? std::vector<Value>{} : self->decode(found);
        if (may_retry && !undecoded.empty()) return self->start(std::move(undecoded));
      } catch (...) {
        error = std::current_exception();
      }
      self->done_(std::move(self->values_), std::move(error));
    };
    hits_.assign(keys.size(), false);
    AsyncForms::load_many(cache_.bytes(), keys, source, end, options_, std::move(rejected), &hits_);
  }

 private:
  /// Returns the values that do not decode, and leaves only their indexes in `places_`.
  std::vector<Value> decode(const AsyncForms::Values& found) {
    std::vector<Value> undecoded;
    const std::vector<std::size_t> places = std::exchange(places_, {});
    for (std::size_t i = 0; i < places.size(); ++i) {
      values_[places[i]] = cache_.decode(found[i], hits_[i]);
      if (values_[places[i]] || !found[i]) continue;
      places_.push_back(places[i]);
      undecoded.push_back(*found[i]);
    }
    return undecoded;
  }

  Handle cache_;
  std::vector<std::string> keys_;
  Loader loader_;
  SetOptions options_;
  Callback<Values, std::exception_ptr> done_;
  Values values_;
  std::vector<std::size_t> places_;       // The indexes of this round's keys.
  std::vector<std::string_view> missed_;  // The loader's keys, without their prefix.
  std::vector<bool> hits_;
};

}  // namespace geolru::detail
