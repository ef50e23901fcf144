// gossip/outbox.cpp – windows of links, and lines of the log about them. Serialised.
#include "gossip/outbox.hpp"

#include <algorithm>
#include <utility>

#include "crdt/limits.hpp"
#include "gossip/address.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

std::optional<Output> Outbox::poll() {
  if (outputs_.empty()) return std::nullopt;
  Output output = std::move(outputs_.front());
  outputs_.pop_front();
  return output;
}

Frame Outbox::encode_once(const Message& message) {
  ++stats_.encodings;
  return encode(message);
}

void Outbox::send(Link& link, Frame frame) {
  const std::size_t bytes = frame->size();
  outputs_.emplace_back(Send{link.id, std::move(frame)});
  link.unsent += bytes;
  unsent_ += bytes;
  link.bytes_out += bytes;
  stats_.bytes_out += bytes;
  ++stats_.frames_out;
}

bool Outbox::has_room(Link& link, Say what) {
  const std::size_t left = limits::links_unsent_bytes_max - std::min(unsent_, limits::links_unsent_bytes_max);
  const std::size_t least = what == Say::control ? limits::link_control_bytes : 0;
  const std::size_t window =
      std::max(std::min(left / limits::links_unsent_share, limits::link_window_bytes), least);
  if (link.unsent < window) return true;
  link.waits = true;
  const bool is_for_others = link.unsent < limits::link_window_bytes;
  if (is_for_others && !std::exchange(link.has_turn, true)) turns_.push_back(link.id);
  return false;
}

void Outbox::taken(Link& link, std::size_t bytes) {
  const std::size_t taken = std::min(link.unsent, bytes);
  link.unsent -= taken;
  unsent_ -= taken;
}

std::string_view Outbox::check(const Links& links) const {
  std::size_t unsent = 0;
  for (const Link& link : links) {
    unsent += link.unsent;
    if (link.has_turn && std::ranges::find(turns_, link.id) == turns_.end())
      return "a link that has a turn waits for it";
  }
  return unsent == unsent_ ? std::string_view{}
                           : "what all links have yet to send is the sum of what each has";
}

std::optional<LinkId> Outbox::take_turn() {
  if (turns_.empty() || unsent_ >= limits::links_unsent_bytes_max) return std::nullopt;
  const LinkId next = turns_.front();
  turns_.pop_front();
  return next;
}

Words name_of(const Link& link) {
  return link.peer.name.empty() ? Words{link.remote} : Words{Quoted{link.peer.name}, " (", link.remote, ")"};
}

std::uint64_t values_in(std::span<const crdt::Outgoing> records) {
  const auto has_value = [](const crdt::Outgoing& record) { return static_cast<bool>(record.block); };
  return static_cast<std::uint64_t>(std::ranges::count_if(records, has_value));
}

/// The same when the peer connects again, though it comes from another port each time.
std::string Outbox::subject_of(const Link& link) {
  const auto parsed = link.dialled ? std::nullopt : parse_host_port(link.remote);
  return link.peer.name + '\0' + (parsed ? parsed->host : link.remote);
}

void Outbox::log_words(Now now, Severity severity, Topic topic, std::string_view subject,
                       const Words& words) {
  std::vector<Log> lines;
  log_book_.add(now.steady, severity, topic, subject, words, lines);
  add_lines(lines);
}

void Outbox::review_log(Now now, bool ends) {
  std::vector<Log> lines;
  log_book_.review(now.steady, ends, lines);
  add_lines(lines);
}

void Outbox::add_lines(std::vector<Log>& lines) {
  for (Log& line : lines) outputs_.emplace_back(std::move(line));
}

}  // namespace geolru::gossip
