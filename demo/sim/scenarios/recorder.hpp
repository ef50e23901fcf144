// demo/sim/scenarios/recorder.hpp – records a run for its page: how the cluster was over time, faults, messages and the
// transcript. Serialised. However long the run, the recording stays small: whenever there is too much of it,
// every second sample goes.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <ostream>
#include <streambuf>
#include <string>
#include <utility>
#include <vector>

#include "demo/sim/world/world.hpp"

namespace geolru::sim {

/// The data of a run's page.
struct Recording {
  /// Of one place over one step. Places are regions, or the nodes of a cluster that has one region.
  struct Place {
    double agreement = 1;  ///< Share of the keys written last whose newest version all its nodes know.
    Ms staleness{0};
    std::uint64_t bytes = 0;  ///< Sent by its nodes.
  };
  struct Line {
    double at_s = 0;
    std::string text;
  };
  struct Sample {
    Us at{0};
    std::vector<Place> places;
    std::vector<Line> lines;
    std::uint64_t left_out = 0;  ///< Lines.
  };
  struct Packet {
    Us arrives{0};
    std::size_t from = 0, to = 0;  ///< Places.
  };
  struct Fault {
    std::string kind, a, b;  ///< "link" of two places, "node", or "other" with words in `a`.
    Us from{0}, to{0};
    bool lasts = true;
  };

  std::vector<std::string> places;
  std::vector<std::pair<std::string, std::size_t>> nodes;  ///< Name and place.
  std::vector<Sample> samples{Sample{}};                   ///< The last one is still open.
  std::vector<Packet> packets;
  std::uint64_t packet_stride = 1;  ///< One of so many is here.
  std::vector<Fault> faults;
  std::uint64_t faults_left_out = 0;
};

class Recorder final : public Watcher, private std::streambuf {
 public:
  /// `also`, if not null, gets the whole transcript.
  explicit Recorder(std::ostream* also = nullptr) : also_{also}, lines_out_{this} {}

  /// For a Transcript.
  [[nodiscard]] std::ostream& transcript() { return lines_out_; }
  /// Watches a world from here on, which has its nodes.
  void watch(World& world);

  void wrote(NodeId node, const Write& write) override;
  void delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame& frame) override;
  void stepped(NodeId node) override;

  /// Of all up to now. The world may be gone.
  [[nodiscard]] const Recording& recording() const { return all_; }

 private:
  static constexpr std::size_t samples_max = 600, packets_max = 2'000, faults_max = 400;
  static constexpr std::size_t keys_compared = 200, few_lines = 4, line_bytes_max = 200;

  using Place = Recording::Place;
  using Sample = Recording::Sample;

  void sample();
  void thin_out();
  void note_faults();
  void note_fault(const std::string& kind, const std::string& a, const std::string& b, bool is);
  [[nodiscard]] bool are_cut(std::size_t a, std::size_t b) const;
  void compare(std::vector<Place>& places) const;
  [[nodiscard]] Ms staleness(NodeId node) const;
  void keep_line(const std::string& line);
  int_type overflow(int_type c) override;
  std::streamsize xsputn(const char* text, std::streamsize size) override;

  std::ostream* also_;
  std::ostream lines_out_;
  World* world_ = nullptr;
  Recording all_;
  std::vector<std::vector<NodeId>> members_;  // by place
  Us step_{100'000};
  std::vector<std::uint64_t> bytes_;  // by place, since the last sample
  std::deque<KeyHash> written_;       // last
  std::uint64_t packets_seen_ = 0;
  std::map<std::string, std::size_t> lasting_;  // open faults, by all that names them
  std::string unended_;                         // of a line
};

}  // namespace geolru::sim
