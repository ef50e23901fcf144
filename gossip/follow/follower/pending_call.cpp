#include "gossip/follow/follower/pending_call.hpp"

namespace geolru::gossip {

crdt::KeyHash PendingCall::key_hash(const crdt::EngineStore& store) const {
  return is<forwarded::Load, forwarded::Loaded>(kind_) ? store.hash(operation().key) : hash_;
}

std::span<const crdt::KeyHash> PendingCall::written() const {
  const auto* const erase = std::get_if<forwarded::Erase>(&kind_);
  return erase != nullptr ? std::span{erase->hashes} : std::span{&hash_, 1};
}

void PendingCall::shed_value() {
  const crdt::Operation original = operation();
  if (is<forwarded::Decide>(kind_) || original.value.empty()) return;
  has_shed_value_ = is<forwarded::Set>(kind_);
  if (has_shed_value_) kind_ = forwarded::Erase::of(original.key, hash_);
  if (auto* const loaded = std::get_if<forwarded::Loaded>(&kind_)) loaded->result = LoadResult::Kind::none;
  operation_ = SelfContainedOperation{{.key = original.key}};
}

void PendingCall::become_sent(SteadyMs now, const Stamp& deadline) {
  phase_ = Phase::sent;
  sent_at_ = now;
  deadline_ = deadline;
}

void PendingCall::become_confirming(const Stamp& stamp) {
  phase_ = Phase::confirming;
  stamp_ = stamp;
}

void PendingCall::become_unsent(SteadyMs now) {
  phase_ = Phase::unsent;
  sent_at_ = now;
  deadline_ = {};
}

bool PendingCall::on_link_lost(SteadyMs now, bool is_goodbye) {
  // A member that has said goodbye has executed none of the unanswered calls.
  const bool may_have_written = !is_goodbye && may_write(kind_);
  const bool is_repeated = !may_have_written || (terms_.alone_if_unreachable && !terms_.is_alone);
  phase_ = is_repeated ? Phase::unsent : Phase::lost;
  if (may_have_written) return true;
  deadline_ = {};
  // The call has used up its time by waiting for the lost member, so a fetch gets that time once more.
  const auto* const read = std::get_if<forwarded::Read>(&kind_);
  if (read != nullptr && !read->is_look && !std::exchange(is_retried_, true)) sent_at_ = now;
  return false;
}

}  // namespace geolru::gossip
