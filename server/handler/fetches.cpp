#include "server/handler/fetches.hpp"

#include <algorithm>
#include <utility>

namespace geolru::server {
namespace {

constexpr std::size_t batch_keys_max = 64;
constexpr unsigned further_rounds_max = 16;
constexpr std::size_t round_keys_max = 1024;
/// The values of a round share one `fetch_timeout`, so a round of large values has fewer keys.
constexpr std::size_t round_bytes_wanted = std::size_t{8} << 20;

FetchOptions fetch_options_for(const Node& node, Need need) {
  const bool confirms = node.settings.cache.confirm_writes;
  if (need == Need::presence) return {.reach = Reach::region, .expects_confirmed = confirms};
  return {.rewrites = need == Need::rewrite, .expects_confirmed = confirms};
}

}  // namespace

std::size_t keys_per_round(const Node& node) {
  const std::size_t value_bytes = std::max<std::size_t>(node.fetched_value_bytes, 1);
  const std::size_t wanted = std::clamp(round_bytes_wanted / value_bytes, batch_keys_max, round_keys_max);
  return std::clamp<std::size_t>(node.settings.max_buffer_bytes / value_bytes, 1, wanted);
}

bool Fetches::gather(Keys keys, Need need, const Pipeline& rest) {
  if (std::exchange(has_waited_, false) && need == Need::rewrite) catch_up_results();
  const bool needs_proof = need == Need::rewrite && (keys.size() > 1 || !further_keys_.empty());
  if (need == Need::nothing || std::exchange(has_asked_, true)) return !needs_proof || prove_absences();
  std::vector<Results::iterator> wanted;
  const auto gather_key = [&](std::string_view key) {
    if (!settle(key, need)) wanted.push_back(prepare(key, need));
    if (const auto found = results_.find(key); found != results_.end()) found->second.request = request_;
  };
  std::ranges::for_each(keys, gather_key);
  std::ranges::for_each(further_keys_, gather_key);
  ask(std::move(wanted), For::current_request);
  if (!waits_.is_waiting()) return !needs_proof || prove_absences();
  look_ahead(rest);
  has_waited_ = true;
  return false;
}

/// Confirms that the keys for which the fetch found no value are really absent. Returns false if the handler
/// must wait. A fetch also finds nothing if the value arrives too late, and the commit would not detect that for
/// a key that is not held. So this function makes a no-op atomic call on each such key. That call
/// waits as long as a live node may hold the value.
bool Fetches::prove_absences() {
  for (Results::value_type& each : results_) {
    const std::string& key = each.first;
    Result& result = each.second;
    if (result.request != request_ || result.entry || std::exchange(result.proven_for, request_) == request_)
      continue;
    if (key.size() > key_bytes_max || node_.cache.presence(key) == KeyPresence::absent) continue;
    AtomicOptions options = node_.keyspace.atomic_options();
    options.alone = true;
    waits_.start<Swapped>(
        [&](auto done) { node_.cache.swap_async(key, std::nullopt, {}, std::move(done), options); },
        [this, &result](Swapped found) {
          result.entry = std::move(found.entry);
          is_unavailable_ = is_unavailable_ || found.outcome == Decided::Outcome::unreachable;
        });
  }
  has_waited_ = waits_.is_waiting();
  if (is_unavailable_ && !has_waited_)
    throw CommandError{"TRYAGAIN another node holds a value that has not arrived; nothing was changed"};
  return !has_waited_;
}

/// Lets the current request see what other clients wrote while it waited.
void Fetches::catch_up_results() {
  for (auto& [key, result] : results_) {
    if (result.request != request_) continue;
    std::optional<FetchedEntry> held = node_.cache.peek(key);
    if (held || node_.cache.presence(key) == KeyPresence::absent) result.entry = std::move(held);
  }
}

void Fetches::gather_also(const std::vector<std::string>& keys) {
  if (++further_rounds_ > further_rounds_max)
    throw CommandError{"ERR the script goes on reading keys that other nodes may hold; declare them in KEYS"};
  further_keys_.append_range(keys);
  has_asked_ = false;
}

void Fetches::correct(std::string_view key, std::optional<FetchedEntry> entry) {
  catch_up_results();
  // Forgets the keys that `gather_also` added, because with the new value a script may need other keys.
  further_rounds_ = 0;
  further_keys_.clear();
  Result& result = results_[std::string{key}];
  result.entry = std::move(entry);
  result.request = result.proven_for = request_;
}

bool Fetches::knows(std::string_view key) {
  const auto found = results_.find(key);
  return (found != results_.end() && found->second.request == request_) || settle(key, Need::look);
}

std::optional<FetchedEntry> Fetches::entry(std::string_view key) const {
  const auto found = results_.find(key);
  return found != results_.end() ? found->second.entry : node_.cache.peek(key);
}

/// Updates the key's result from what this node knows. Returns false if the cache must be asked, which also
/// counts the hit or miss of a read.
bool Fetches::settle(std::string_view key, Need need) {
  const Cache& cache = node_.cache;
  const auto found = results_.find(key);
  const bool is_known = found != results_.end();
  if (need == Need::presence) return is_known || cache.presence(key) != KeyPresence::unknown;
  if (need >= Need::read && !is_known) return false;

  Result& result = is_known ? found->second : results_[std::string{key}];
  const bool needs_count = need >= Need::read && !std::exchange(result.is_unused, false);
  if (std::optional<FetchedEntry> held = cache.peek(key)) {
    result.entry = std::move(held);
    return !needs_count;
  }
  if (result.entry && cache.is_current(*result.entry)) return true;
  const bool was_missed = !std::exchange(result.entry, std::nullopt) && result.need >= need;
  const KeyPresence presence = cache.presence(key);
  return presence == KeyPresence::absent ? !needs_count : was_missed && presence == result.presence;
}

Fetches::Results::iterator Fetches::prepare(std::string_view key, Need need) {
  return results_.insert_or_assign(std::string{key}, Result{.need = need}).first;
}

void Fetches::ask(std::vector<Results::iterator> wanted, For whom) {
  if (wanted.empty()) return;
  std::vector<EntryRequest> requests;
  requests.reserve(wanted.size());
  for (const Results::iterator each : wanted)
    requests.push_back({each->first, fetch_options_for(node_, each->second.need)});
  using Entries = std::vector<std::optional<FetchedEntry>>;
  waits_.start<Entries>(
      [&](auto done) { node_.cache.fetch_entries_async(requests, std::move(done)); },
      [this, whom, asked = std::move(wanted)](Entries entries) { take(asked, std::move(entries), whom); });
}

void Fetches::take(const std::vector<Results::iterator>& wanted,
                   std::vector<std::optional<FetchedEntry>> entries, For whom) {
  const bool is_ahead = whom == For::later_requests;
  std::size_t bytes = 0;
  std::size_t largest = 0;
  for (std::size_t i = 0; i < wanted.size(); ++i) {
    const std::size_t size = entries[i] ? entries[i]->value.size() : 0;
    bytes += size;
    largest = std::max(largest, size);
    if (is_ahead && size != 0 && bytes > node_.settings.max_buffer_bytes) {
      results_.erase(wanted[i]);
      has_dropped_values_ = true;
      continue;
    }
    Result& result = wanted[i]->second;
    result.entry = std::move(entries[i]);
    result.is_unused = is_ahead;
    if (!result.entry) result.presence = node_.cache.presence(wanted[i]->first);
  }
  if (is_ahead) node_.fetched_value_bytes = std::max(largest, node_.fetched_value_bytes / 4);
}

void Fetches::look_ahead(const Pipeline& rest) {
  // Examining the same requests again for each one that waits would take quadratic time.
  const bool is_examined = covered_bytes_ > rest.served_bytes || rest.queued.size() > uncovered_queued_bytes_;
  if (has_round_ && is_examined && !has_dropped_values_) return;
  has_dropped_values_ = false;
  // Of an earlier round, only the values stay that their requests have yet to use.
  std::erase_if(results_, [&](const Results::value_type& each) {
    return each.second.request != request_ && !(each.second.is_unused && each.second.entry);
  });

  const Forecast coming = forecast(rest, keys_per_round(node_));
  has_round_ = true;
  covered_bytes_ = rest.served_bytes + coming.input_bytes;
  uncovered_queued_bytes_ =
      rest.queued.empty() ? std::string::npos : rest.queued.size() - coming.queued_bytes;
  std::vector<Results::iterator> wanted;
  for (const auto& [key, need] : coming.needs)
    if (!results_.contains(key) && !settle(key, need)) wanted.push_back(prepare(key, need));
  ask(std::move(wanted), For::later_requests);
}

std::size_t Fetches::strings_max() const {
  return strings_.empty() ? std::min(batch_keys_max, keys_per_round(node_)) : unread_strings().size();
}

std::optional<Fetches::Strings> Fetches::read_strings(Keys keys, const Pipeline& rest) {
  if (!strings_.empty()) return unread_strings();
  has_asked_ = true;
  waits_.start<Values>(
      [&](auto done) {
        node_.cache.fetch_many_async(keys, std::move(done), fetch_options_for(node_, Need::read));
      },
      [this](Values values) {
        strings_ = std::move(values);
        drop_strings(std::exchange(strings_skipped_, 0));
      });
  if (!strings_.empty()) return unread_strings();
  look_ahead(rest);
  return std::nullopt;
}

void Fetches::drop_strings(std::size_t count) {
  for (; count != 0 && strings_read_ != strings_.size(); --count) strings_[strings_read_++].reset();
  if (strings_read_ != strings_.size()) return;
  strings_ = Values{};
  strings_read_ = 0;
}

void Fetches::on_served(std::size_t input_bytes, bool is_executing_transaction) {
  ++request_;
  has_asked_ = is_unavailable_ = false;
  further_rounds_ = 0;
  further_keys_ = std::vector<std::string>{};
  covered_bytes_ -= std::min(covered_bytes_, input_bytes);
  if (!is_executing_transaction) uncovered_queued_bytes_ = std::string::npos;
  has_round_ = has_round_ && (covered_bytes_ != 0 || is_executing_transaction);
  if (!has_round_) results_.clear();
}

}  // namespace geolru::server
