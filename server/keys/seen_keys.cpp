#include "server/keys/seen_keys.hpp"

namespace geolru::server {

void SeenKeys::begin(Ms slack, std::size_t bytes_max) {
  slack_ = slack;
  bytes_max_ = bytes_max;
  request_began_ = unix_time();
}

void SeenKeys::on_served() {
  if (!is_active()) return;
  ++request_;
  request_began_ = unix_time();
}

void SeenKeys::note(std::string_view key, const Draft& draft) {
  // A command that only found the key absent does not end the memory of it.
  const bool is_miss = !draft.exists() && !draft.is_pretended() && draft.change() == Draft::Change::none;
  if (!is_active() || (is_miss && !draft.is_hidden())) return;
  forget(key);
  if (draft.is_hidden()) hidden_.emplace(key);
  const std::optional<Expiry> expiry = draft.expiry();
  if (!expiry || expiry->is_persistent || !remembers(expiry->left)) return;
  const std::string_view value = *draft.value(draft.type());
  if (bytes_ + key.size() + value.size() > bytes_max_) return;
  // A new TTL counts from the write, which was made at some time since the request began.
  const bool is_new = draft.lifetime().kind != Lifetime::Kind::kept;
  const Ms at = is_new ? std::min(expiry->at, request_began_ + expiry->left) : expiry->at;
  keys_.emplace(key, Seen{{draft.type(), std::string{value}, at}});
  bytes_ += key.size() + value.size();
}

void SeenKeys::forget(std::string_view key) {
  if (const auto hidden = hidden_.find(key); hidden != hidden_.end()) hidden_.erase(hidden);
  const auto found = keys_.find(key);
  if (found == keys_.end()) return;
  bytes_ -= key.size() + found->second.state.value.size();
  keys_.erase(found);
}

bool SeenKeys::is_ending(std::string_view key) const {
  constexpr Ms decision_max{10'000};
  const auto found = keys_.find(key);
  return found != keys_.end() && found->second.state.at <= unix_time() + slack_ + decision_max;
}

const Expired* SeenKeys::find_expired(std::string_view key) const {
  const auto found = keys_.find(key);
  if (found == keys_.end() || found->second.set_aside_for == request_) return nullptr;
  return found->second.state.at <= unix_time() + slack_ ? &found->second.state : nullptr;
}

}  // namespace geolru::server
