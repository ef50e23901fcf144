// demo/sim/scenarios/recorder.cpp – see recorder.hpp.
#include "demo/sim/scenarios/recorder.hpp"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <string_view>

namespace geolru::sim {

namespace {

/// Lines that people look for first: faults, and what became of nodes.
bool is_important(std::string_view line) {
  return line.starts_with("** ") || line.contains(": started as ") || line.ends_with(": stopped");
}

/// Returns how many lines of this kind a sample may hold, in units of `few`. Reads are the least informative.
std::size_t weight(std::string_view line) {
  if (is_important(line)) return 8;
  return !line.contains(": get ") ? 4 : 1;
}

/// Values are filled up with dots.
std::string shorten(std::string text, std::size_t bytes_max) {
  for (std::size_t at = 0; (at = text.find("....", at)) != text.npos;)
    text.replace(at, std::min(text.find_first_not_of('.', at), text.size()) - at, "…");
  return text.size() <= bytes_max ? text : text.substr(0, bytes_max) + "…";
}

}  // namespace

void Recorder::watch(World& world) {
  world_ = &world;
  const bool is_one_region = world.regions().size() == 1;
  if (!is_one_region) all_.places = world.regions();
  for (NodeId node = 0; node < world.size(); ++node) {
    // In some clusters all nodes bear one name.
    const bool is_known =
        std::ranges::any_of(all_.nodes, [&](const auto& known) { return known.first == world.name(node); });
    all_.nodes.emplace_back(world.name(node) + (is_known ? " " + std::to_string(node) : ""),
                            is_one_region ? node : world.region(node));
    if (is_one_region) all_.places.push_back(all_.nodes.back().first);
  }
  members_.resize(all_.places.size());
  for (NodeId node = 0; node < world.size(); ++node) members_[all_.nodes[node].second].push_back(node);
  bytes_.resize(all_.places.size());
  all_.samples.back().places.resize(all_.places.size());
  world.watch(*this);
}

void Recorder::wrote(NodeId, const Write& write) {
  if (write.is_clear()) return;
  std::erase(written_, write.hash);
  written_.push_back(write.hash);
  if (written_.size() > keys_compared) written_.pop_front();
}

void Recorder::delivering(NodeId to, NodeId from, const gossip::Received*, const Frame& frame) {
  const std::size_t place = all_.nodes[from].second;
  bytes_[place] += frame->size();
  if (place == all_.nodes[to].second || packets_seen_++ % all_.packet_stride != 0) return;
  all_.packets.push_back({world_->now(), place, all_.nodes[to].second});
  if (all_.packets.size() < packets_max) return;
  for (std::size_t i = 0; 2 * i < all_.packets.size(); ++i) all_.packets[i] = all_.packets[2 * i];
  all_.packets.resize((all_.packets.size() + 1) / 2);
  all_.packet_stride *= 2;
}

void Recorder::stepped(NodeId) {
  if (world_->now() >= all_.samples.back().at + step_) sample();
}

/// Ends the open sample, and begins the next.
void Recorder::sample() {
  note_faults();
  Sample next{.at = world_->now(), .places = std::vector<Place>(all_.places.size())};
  for (std::size_t i = 0; i < all_.places.size(); ++i) {
    next.places[i].bytes = std::exchange(bytes_[i], 0);
    for (const NodeId node : members_[i])
      next.places[i].staleness = std::max(next.places[i].staleness, staleness(node));
  }
  compare(next.places);
  all_.samples.push_back(std::move(next));
  if (all_.samples.size() > samples_max) thin_out();
}

/// Returns the node's staleness for the region that it lags most.
Ms Recorder::staleness(NodeId node) const {
  Ms worst{0};
  if (!world_->up(node)) return worst;
  const gossip::Now now = world_->now_at(node);
  for (const auto& [region, behind] : world_->engine(node).staleness(now))
    worst = std::max(worst, behind.age);
  if (world_->regions().size() > 1) return worst;
  for (const gossip::MemberView& member : world_->engine(node).members(now)) {
    if (member.liveness != gossip::Liveness::unreachable) worst = std::max(worst, member.lag.value_or(Ms{0}));
  }
  return worst;
}

/// Of two samples one stays, with the worse of both and the lines of the first.
void Recorder::thin_out() {
  step_ *= 2;
  std::vector<Sample> kept;
  for (std::size_t i = 0; i < all_.samples.size(); i += 2) {
    Sample& sample = kept.emplace_back(std::move(all_.samples[i]));
    if (i + 1 == all_.samples.size()) break;
    Sample& next = all_.samples[i + 1];
    for (std::size_t r = 0; r < all_.places.size(); ++r) {
      sample.places[r].agreement = std::min(sample.places[r].agreement, next.places[r].agreement);
      sample.places[r].staleness = std::max(sample.places[r].staleness, next.places[r].staleness);
      sample.places[r].bytes += next.places[r].bytes;
    }
    sample.left_out += next.left_out;
    for (Recording::Line& line : next.lines) {
      if (sample.lines.size() < few_lines * weight(line.text)) {
        sample.lines.push_back(std::move(line));
      } else {
        ++sample.left_out;
      }
    }
  }
  all_.samples = std::move(kept);
}

/// A node knows a version if it holds that or a later one, or was told that it has heard of all up to there.
/// A write that was lost with its node is nowhere any more, and none lacks it.
void Recorder::compare(std::vector<Place>& places) const {
  std::vector<std::size_t> known(places.size());
  for (const KeyHash hash : written_) {
    std::vector<std::optional<crdt::Meta>> held(all_.nodes.size());
    std::optional<crdt::Meta> newest;
    for (NodeId node = 0; node < all_.nodes.size(); ++node) {
      if (!world_->up(node)) continue;
      if (const auto slot = world_->store(node).peek(hash)) held[node] = slot->meta;
      if (held[node] && (!newest || held[node]->version() > newest->version())) newest = held[node];
    }
    for (std::size_t i = 0; i < places.size(); ++i) {
      known[i] += std::ranges::all_of(members_[i], [&](NodeId node) {
        if (!newest || !world_->up(node) || (held[node] && held[node]->version() >= newest->version()))
          return true;
        return crdt::find_stamp(world_->engine(node).watermarks(), newest->stamp.origin) >= newest->stamp.hlc;
      });
    }
  }
  for (std::size_t i = 0; i < places.size() && !written_.empty(); ++i)
    places[i].agreement = static_cast<double>(known[i]) / static_cast<double>(written_.size());
}

// -- Faults --------------------------------------------------------------------------------------------

/// No node of one of them reaches any of the other.
bool Recorder::are_cut(std::size_t a, std::size_t b) const {
  return std::ranges::all_of(members_[a], [&](NodeId one) {
    return std::ranges::all_of(members_[b], [&](NodeId other) {
      return world_->network().is_cut(one, other) && world_->network().is_cut(other, one);
    });
  });
}

void Recorder::note_faults() {
  std::set<std::pair<std::size_t, std::size_t>> apart;
  for (std::size_t a = 0; a < all_.places.size(); ++a) {
    for (std::size_t b = a + 1; b < all_.places.size(); ++b) {
      const bool is = are_cut(a, b);
      if (is) apart.emplace(a, b);
      note_fault("link", all_.places[a], all_.places[b], is);
    }
  }
  constexpr NodeId pairs_looked_at = 16;  // in larger clusters only whole regions are cut
  for (NodeId a = 0; a < all_.nodes.size(); ++a) {
    const std::string& name = all_.nodes[a].first;
    note_fault("node", name, "", !world_->up(a));
    note_fault("other", name + " pauses", "", world_->up(a) && world_->paused(a));
    const Us off = world_->clock_error(a);
    note_fault("other", name + "'s clock is wrong", "", std::max(off, -off) > 250ms);
    for (NodeId b = 0; b < std::min(all_.nodes.size(), pairs_looked_at); ++b) {
      const auto places = std::minmax(all_.nodes[a].second, all_.nodes[b].second);
      const bool is =
          a != b && world_->network().is_cut(a, b) && !apart.contains({places.first, places.second});
      note_fault("other", name + " → " + all_.nodes[b].first + " is cut", "", is);
    }
  }
}

void Recorder::note_fault(const std::string& kind, const std::string& a, const std::string& b, bool is) {
  const std::string name = kind + '\n' + a + '\n' + b;
  const auto open = lasting_.find(name);
  if (open != lasting_.end()) {
    all_.faults[open->second].to = world_->now();
    all_.faults[open->second].lasts = is;
    if (!is) lasting_.erase(open);
  } else if (is && all_.faults.size() == faults_max) {
    ++all_.faults_left_out;
  } else if (is) {
    lasting_.emplace(name, all_.faults.size());
    all_.faults.push_back({kind, a, b, world_->now(), world_->now()});
  }
}

// -- The transcript ------------------------------------------------------------------------------------

Recorder::int_type Recorder::overflow(int_type c) {
  const char one = traits_type::to_char_type(c);
  return xsputn(&one, 1) == 1 ? c : traits_type::eof();
}

std::streamsize Recorder::xsputn(const char* text, std::streamsize size) {
  if (also_) also_->write(text, size);
  std::string_view rest{text, static_cast<std::size_t>(size)};
  for (std::size_t end = 0; (end = rest.find('\n')) != rest.npos; rest.remove_prefix(end + 1)) {
    unended_ += rest.substr(0, end);
    keep_line(std::exchange(unended_, {}));
  }
  unended_ += rest;
  return size;
}

/// A line begins with its time.
void Recorder::keep_line(const std::string& line) {
  char* words = nullptr;
  const double at_s = std::strtod(line.c_str(), &words);
  std::string text = words;
  text.erase(0, 1);
  Sample& sample = all_.samples.back();
  if (sample.lines.size() < few_lines * weight(text)) {
    sample.lines.push_back({at_s, shorten(std::move(text), line_bytes_max)});
  } else {
    ++sample.left_out;
  }
}

}  // namespace geolru::sim
