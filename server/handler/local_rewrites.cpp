#include "server/handler/local_rewrites.hpp"

#include <utility>

#include "server/handler/decision.hpp"

namespace geolru::server {
namespace {

constexpr std::size_t rewritten_bytes_max = 4096;
constexpr std::size_t replied_bytes_max = std::size_t{64} << 10;

}  // namespace

bool LocalRewrites::is_repetitive(std::string_view key) {
  // Two commands in a row on one key are common, but a pipeline that returns to a key is likely to do so often.
  constexpr int weight_of_return = 8;
  const std::size_t place = std::hash<std::string_view>{}(key) % keys_.size();
  if (keys_[place]) {
    repeated_keys_ += place == last_place_ ? 1 : weight_of_return;
  } else {
    ++new_keys_;
  }
  keys_[place] = true;
  last_place_ = place;
  return repeated_keys_ > new_keys_;
}

bool LocalRewrites::run(const Command& command, Arguments arguments, std::string_view key) {
  is_over_ =
      is_over_ || out_.size() > replied_bytes_max || node_.keyspace.has_slack(key) || is_repetitive(key);
  if (is_over_) return false;
  std::optional<FetchedEntry> seen = node_.cache.peek(key);
  is_over_ = seen && seen->value.size() > rewritten_bytes_max;
  if (is_over_) return false;
  const std::size_t size_before = out_.size();
  try {
    // The entry may expire or be evicted before the commit.
    for (unsigned conflicts = 0; !try_commit(command, arguments, key, std::move(seen));
         seen = node_.cache.peek(key)) {
      out_.truncate(size_before);
      count_conflict(conflicts);
    }
  } catch (const std::exception& problem) {
    out_.truncate(size_before);
    Reply{out_, caller_.client.protocol}.error(error_text(problem));
  }
  if (const std::string_view reply = out_.view().substr(size_before); reply.starts_with('-'))
    node_.count_error(&command, reply);
  return true;
}

bool LocalRewrites::try_commit(const Command& command, Arguments arguments, std::string_view key,
                               std::optional<FetchedEntry>&& seen) {
  Client& client = caller_.client;
  Drafts drafts{fetches_, node_.keyspace.rules()};
  const Draft& draft = drafts.insert(key, std::move(seen));
  Call call{node_.services,         caller_, client, command, arguments, {&key, 1}, drafts, out_,
            {out_, client.protocol}};
  command.handler(call);
  auto [change, options] = node_.keyspace.swap_for(key, draft);
  change.needs_no_value = true;
  const Swapped answer = node_.cache.swap(key, draft.seen(), change, options);
  if (answer.outcome != Decided::Outcome::written) return false;
  if (answer.token != WriteToken{})
    node_.keyspace.note_write(client, answer.token, key, true, draft.is_large());
  node_.metrics.hits.add(drafts.reads().hits);
  node_.metrics.misses.add(drafts.reads().misses);
  return true;
}

}  // namespace geolru::server
