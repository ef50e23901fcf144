#include "lib/load/promise.hpp"

#include <stdexcept>
#include <utility>

#include <geolru/async_forms.hpp>

namespace geolru {

void LoadPromise::Receiver::Reply::throw_if_failed() const {
  if (is_dropped) {
    throw std::runtime_error{
        "geolru: the loader dropped its LoadPromise; call set_value or set_exception on every path"};
  }
  if (error) std::rethrow_exception(error);
}

void LoadPromise::Receiver::note_begun(const std::shared_ptr<Receiver>& load) {
  if (std::weak_ptr<Receiver>* const begun = std::exchange(next_begun_, nullptr)) *begun = load;
}

LoadPromise& LoadPromise::operator=(LoadPromise&& other) noexcept {
  LoadPromise dropped{std::move(other)};
  load_.swap(dropped.load_);
  return *this;
}

LoadPromise::~LoadPromise() {
  if (load_) take()->receive({.is_dropped = true});
}

std::shared_ptr<LoadPromise::Receiver> LoadPromise::take() {
  if (!load_) throw std::logic_error{"geolru: this LoadPromise was already fulfilled, or was moved from"};
  return std::move(load_);
}

void LoadPromise::set_value(std::optional<std::string> value) {
  set_loaded(value ? std::optional{Loaded{*std::move(value)}} : std::nullopt);
}

void LoadPromise::set_loaded(std::optional<Loaded> loaded) { take()->receive({.loaded = std::move(loaded)}); }

void LoadPromise::abandon() { take()->receive({.is_abandoned = true}); }

void LoadPromise::note_caller_left() {
  if (load_) load_->note_caller_left();
}

void LoadPromise::set_exception(std::exception_ptr error) {
  if (!error)
    throw std::invalid_argument{"geolru: LoadPromise::set_exception was given a null exception_ptr"};
  take()->receive({.error = std::move(error)});
}

Callback<> AsyncForms::begin_leavable(const Callback<>& begin) {
  using Receiver = LoadPromise::Receiver;
  // An earlier pointer is not restored, because it may lead to the stack of a fiber that has ended meanwhile.
  struct Scope {
    ~Scope() { Receiver::next_begun_ = nullptr; }
    std::weak_ptr<Receiver> begun;
  } scope;
  Receiver::next_begun_ = &scope.begun;
  begin();
  if (scope.begun.expired()) return {};
  return [begun = std::move(scope.begun)] {
    if (const std::shared_ptr<Receiver> load = begun.lock()) load->note_caller_left();
  };
}

void AsyncForms::set_entries(LoadPromise& promise, detail::LoadedEntries entries) {
  promise.take()->receive({.entries = std::move(entries)});
}

}  // namespace geolru
