// lib/cache_async_writes.cpp – the non-blocking writes of a Cache; see geolru/cache.hpp. A member writes at once,
// and may then wait for confirmations. A follower waits for its member's answer.
#include <geolru/async_forms.hpp>
#include <geolru/cache.hpp>

#include "lib/atomic/running.hpp"
#include "lib/cache_impl.hpp"
#include "lib/role/follower_operations.hpp"

namespace geolru {
namespace {

/// Waits for the confirmation of each write in turn.
class ConfirmationWait : public Unqueued {
 public:
  using Result = bool;

  ConfirmationWait(Core& core, std::vector<crdt::Stamp> writes) : core_{core}, writes_{std::move(writes)} {}

  [[nodiscard]] Poll poll(Waker& waker) {
    for (; confirmed_ < writes_.size(); ++confirmed_) {
      if (!awaiting_) awaiting_.emplace(core_, gossip::Wait{writes_[confirmed_]});
      if (const Poll until = awaiting_->poll(waker)) return until;
      awaiting_.reset();
    }
    return finished;
  }
  [[nodiscard]] Result result() const { return confirmed_ == writes_.size(); }

 private:
  Core& core_;
  const std::vector<crdt::Stamp> writes_;
  std::size_t confirmed_ = 0;
  std::optional<WriteWait> awaiting_;
};

/// The arguments of a follower's `set_many`, which its operation refers to.
struct OwnedEntries {
  AsyncForms::Entries copies;
  SetOptions options;
  std::vector<std::pair<std::string_view, std::string_view>> views{copies.begin(), copies.end()};
};

/// The keys of a follower's `erase_many`, which its operation refers to.
struct OwnedKeys {
  std::vector<std::string> copies;
  std::vector<std::string_view> views{copies.begin(), copies.end()};
};

}  // namespace

void Cache::Impl::confirm_writes_async(std::vector<crdt::Stamp> writes, WriteCallback done) {
  const WriteToken last = writes.empty() ? WriteToken{} : token_of(writes.back());
  if (!confirms_writes) return deliver(done, last);
  auto finish = [last, then = std::move(done)](bool) { deliver(then, last); };
  run_async<ConfirmationWait>(async.callbacks(), *this, std::move(finish), std::move(writes));
}

void Cache::Impl::write_async(const gossip::CallRequest& request, const gossip::ForwardedCall& forwarded,
                              WriteCallback done) {
  store.samples().note_write(request.operation.key);
  const std::optional<crdt::Stamp> write = role().try_write(request.operation, forwarded);
  auto finish = [write, then = std::move(done)](const auto& result) {
    if constexpr (requires { result.stamp; }) return deliver(then, token_of(result.stamp));
    deliver(then, token_of(*write));
  };
  if (!write)
    return run_async<FollowerWrite>(async.callbacks(), *this, std::move(finish), request, forwarded);
  confirms_writes ? run_async<WriteWait>(async.callbacks(), *this, std::move(finish), gossip::Wait{*write})
                  : finish(true);
}

void Cache::set_async(std::string_view key, std::string_view value, WriteCallback done, SetOptions options) {
  check_key(key);
  check_value(value);
  impl().policy.check(options);
  impl().write_async(impl().set_request(key, value, options), gossip::forwarded::Set{}, std::move(done));
}

void Cache::erase_async(std::string_view key, WriteCallback done) {
  check_key(key);
  impl().write_async({impl().next_id(), {.key = key}, {.confirms = impl().confirms_writes}},
                     gossip::forwarded::Erase::of(key, impl().store.hash(key)), std::move(done));
}

void Cache::Impl::erase_group_async(crdt::KeyHash hash, WriteCallback done) {
  if (!role().has_member()) return confirm_writes_async({role().erase_group(hash)}, std::move(done));
  auto finish = [then = std::move(done)](const gossip::Decision& decision) {
    deliver(then, token_of(decision.stamp));
  };
  const gossip::CallRequest request{.id = next_id(), .terms = {.confirms = confirms_writes}};
  run_async<FollowerWrite>(async.callbacks(), *this, std::move(finish), request,
                           gossip::forwarded::Erase{{hash}});
}

void Cache::erase_tag_async(std::string_view tag, WriteCallback done) {
  impl().erase_group_async(crdt::tag_hash(impl().store.tag(tag)), std::move(done));
}

void AsyncForms::clear(Cache& cache, WriteCallback done) {
  cache.impl().erase_group_async(crdt::clear_hash, std::move(done));
}

void AsyncForms::set_many(Cache& cache, Entries entries, WriteCallback done, SetOptions options) {
  Cache::Impl& impl = cache.impl();
  std::unique_ptr<const OwnedEntries> owned{new OwnedEntries{std::move(entries), std::move(options)}};
  const OwnedEntries& call = *owned;
  for (const auto& [key, value] : call.views) {
    check_key(key);
    check_value(value);
    impl.store.samples().note_write(key);
  }
  impl.policy.check(call.options);
  if (impl.role().has_member()) {
    auto finish = [owned = std::move(owned), then = std::move(done)](const crdt::Stamp& last) {
      deliver(then, Cache::Impl::token_of(last));
    };
    return run_async<SetOperation>(impl.async.callbacks(), impl, std::move(finish), call.views, call.options);
  }
  // The confirmation of the last write covers the earlier ones, except for the bytes of large values.
  std::vector<crdt::Stamp> to_confirm;
  for (const auto& entry : call.views) {
    const gossip::CallRequest request = impl.set_request(entry.first, entry.second, call.options);
    const crdt::Stamp write = impl.role().try_write(request.operation, gossip::forwarded::Set{}).value();
    const bool is_large = entry.first.size() + entry.second.size() > crdt::limits::whole_value_bytes_max;
    if (is_large || &entry == &call.views.back()) to_confirm.push_back(write);
  }
  impl.confirm_writes_async(std::move(to_confirm), std::move(done));
}

void AsyncForms::erase_many(Cache& cache, Keys keys, WriteCallback done) {
  Cache::Impl& impl = cache.impl();
  for (const std::string_view key : keys) {
    check_key(key);
    impl.store.samples().note_write(key);
  }
  if (impl.role().has_member()) {
    std::unique_ptr<const OwnedKeys> owned{new OwnedKeys{{keys.begin(), keys.end()}}};
    const Keys kept = owned->views;
    auto finish = [owned = std::move(owned), then = std::move(done)](const crdt::Stamp& last) {
      deliver(then, Cache::Impl::token_of(last));
    };
    return run_async<EraseOperation>(impl.async.callbacks(), impl, std::move(finish), kept);
  }
  std::vector<crdt::Stamp> last;
  for (const std::string_view key : keys)
    last = {impl.role().try_write({.key = key}, gossip::forwarded::Erase{}).value()};
  impl.confirm_writes_async(std::move(last), std::move(done));
}

void AsyncForms::update(Cache& cache, std::string_view key, ValueChange change, UpdateCallback done,
                        const SetOptions& options) {
  Cache::Impl& impl = cache.impl();
  check_key(key);
  impl.policy.check(options);
  impl.store.samples().note_write(key);
  if (impl.role().has_member()) {
    auto owned = std::make_unique<std::string>(key);
    const std::string_view kept = *owned;
    auto finish = [owned = std::move(owned),
                   then = std::move(done)](const ExceptionCapture<UpdateOperation>::Result& result) {
      const auto token = result.value ? std::optional{Cache::Impl::token_of(*result.value)} : std::nullopt;
      deliver(then, token, result.error);
    };
    return run_async<ExceptionCapture<UpdateOperation>>(impl.async.callbacks(), impl, std::move(finish), kept,
                                                        std::move(change), options);
  }
  const std::optional<crdt::Stamp> written = impl.role().update(key, nullptr, change, options);
  if (!written) return deliver(done, std::nullopt, nullptr);
  impl.confirm_writes_async({*written},
                            [then = std::move(done)](WriteToken token) { deliver(then, token, nullptr); });
}

}  // namespace geolru
