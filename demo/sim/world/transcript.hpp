// demo/sim/world/transcript.hpp – what happened, as one hash (equal for equal runs) and, if asked for, as text for
// people. Serialised.
#pragma once

#include <ostream>
#include <string>
#include <unordered_map>

#include "demo/sim/world/world.hpp"

namespace geolru::sim {

/// The result of a check that runs a world of its own.
struct CheckOutcome {
  std::uint64_t transcript = 0;  ///< The hash of the transcript.
  std::uint64_t checked = 0;     ///< The number of cases to which the check's promise applied.
};

class Transcript final : public Watcher {
 public:
  /// `out` may be null: the hash alone.
  Transcript(World& world, std::ostream* out);

  void wrote(NodeId node, const Write& write) override;
  void read(NodeId node, const std::string& key, const std::optional<std::string>& value) override;
  [[nodiscard]] bool reads_all() const override { return out_ != nullptr; }
  void delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame& frame) override;
  void claims(NodeId node, KeyHash hash, gossip::ClaimId id) override;
  void ends_claim(NodeId node, KeyHash hash, gossip::ClaimId id, const gossip::LoadResult& result) override;
  void decided(NodeId node, const gossip::Output& output) override;
  void crashing(NodeId node) override;
  void started(NodeId node) override;
  void happened(const std::string& what) override;
  [[nodiscard]] bool sees_followers() const override { return true; }

  /// Returns a hash of all writes, reads, deliveries and outputs so far, and of the counters of all engines
  /// and stores.
  [[nodiscard]] std::uint64_t hash() const;

 private:
  void mix(std::uint64_t word);
  void mix_text(std::string_view text) { mix(crdt::hash_content(text)); }
  std::ostream& line();
  [[nodiscard]] std::string key(KeyHash hash) const;
  [[nodiscard]] std::string origin(Origin origin) const;
  [[nodiscard]] std::string describe(const gossip::Received& received) const;
  [[nodiscard]] std::string describe(const std::vector<crdt::Incoming>& records) const;
  [[nodiscard]] std::string describe(const gossip::Digest& digest) const;
  [[nodiscard]] std::string describe(const gossip::Heartbeat& heartbeat) const;
  [[nodiscard]] std::string describe(const gossip::ReceivedHandover& handover) const;

  World& world_;
  std::ostream* out_;
  std::uint64_t hash_ = 0;
  std::unordered_map<std::uint64_t, std::string> keys_;     // by hash; never iterated
  std::unordered_map<std::uint64_t, std::string> origins_;  // never iterated
};

/// A stamp as people can compare them: seconds since the world began, and the counter.
[[nodiscard]] std::string short_stamp(Hlc hlc);

}  // namespace geolru::sim
