// server/handler/client_handler_batches.cpp – turns consecutive GETs or SETs of a pipeline into one call of the
// cache, so that the memory accesses for their keys run in parallel. Also passes consecutive
// read-modify-write commands, such as INCR, to class OverlappedCommands, which commits them concurrently, and lets
// a command on a busy key join other clients' commands in KeyBatches.
#include <algorithm>

#include "server/commands/table.hpp"
#include "server/handler/client_handler.hpp"
#include "server/handler/local_rewrites.hpp"

namespace geolru::server {
namespace {

constexpr std::size_t batch_writes_max = 16'384;

/// A batch of reads ends early at this much output. Its remaining values wait for the next call.
constexpr std::size_t batch_output_bytes_max = std::size_t{1} << 20;

/// A pipeline counts as short if at most this many bytes follow its first command, as in HSET and EXPIRE.
constexpr std::size_t short_pipeline_bytes = 256;

/// The commands that batches serve without looking each one up.
struct Batched {
  const Command &get = *find_command("get"), &set = *find_command("set");
};
const Batched& batched() {
  static const Batched commands;
  return commands;
}

/// Finds the last entry of a key in a growing batch. It builds an index only if that entry is not the newest.
class LastSets {
 public:
  explicit LastSets(const std::vector<Entry>& entries) : entries_{entries} {}

  [[nodiscard]] std::optional<std::size_t> find(std::string_view key) {
    if (entries_.back().first == key) return entries_.size() - 1;
    for (; indexed_ < entries_.size(); ++indexed_) index_[entries_[indexed_].first] = indexed_;
    const auto found = index_.find(key);
    return found == index_.end() ? std::nullopt : std::optional{found->second};
  }

 private:
  const std::vector<Entry>& entries_;
  std::unordered_map<std::string_view, std::size_t> index_;
  std::size_t indexed_ = 0;
};

}  // namespace

/// Parses the request after those of a batch, and leaves any error to `serve_next`.
bool ClientHandler::peek(std::string_view input) {
  return input.starts_with('*') &&
         Parser{}.parse(input, limits(), node_.workspace.request) == Parsed::complete;
}

/// Returns whether the parsed request is a plain GET that need not wait for the writes of another client.
bool ClientHandler::may_batch_read() {
  const Request& request = node_.workspace.request;
  return is_plain_get(request) &&
         (!node_.locks.has_writers() || fetches_.is_mid_read() ||
          node_.locks.allows(client.id, stored_key(request.arguments[1]), KeyLocks::Access::plain));
}

std::size_t ClientHandler::serve_reads(std::string_view input, Buffer& out) {
  Workspace& space = node_.workspace;
  const std::size_t count_max = fetches_.strings_max();
  space.request_ends.clear();
  std::size_t end = 0;
  do {
    space.keys.push_back(stored_key(space.request.arguments[1]));
    space.request_ends.push_back(end += space.request.size);
  } while (space.keys.size() < count_max && peek(input.substr(end)) && may_batch_read());
  client.last_command = "get";
  if (client.tracks_reads())
    for (const std::string_view key : space.keys) node_.tracking.on_read(key, client.id);

  const std::optional<Fetches::Strings> values = fetches_.read_strings(space.keys, pipeline_behind(end));
  if (!values) return serve_leading_hits(out);
  const std::size_t output_bytes_max = std::min(batch_output_bytes_max, node_.settings.max_buffer_bytes / 4);
  Reply reply{out, client.protocol};
  std::size_t served = 0;
  std::size_t hits = 0;
  do {
    const std::optional<Value>& value = (*values)[served++];
    if (value) {
      reply.bulk(value->view());
    } else {
      const std::optional<FetchedEntry> other = node_.cache.peek(space.keys[served - 1]);
      other && other->is_hash ? reply.error(wrong_type) : reply.null();
      if (other && other->is_hash) node_.count_error(&batched().get, wrong_type);
    }
    hits += value.has_value();
  } while (served < values->size() && out.size() < output_bytes_max);
  fetches_.drop_strings(served);
  stopwatch_.count(batched().get, served);
  node_.metrics.commands.add(served);
  node_.metrics.hits.add(hits);
  node_.metrics.misses.add(served - hits);
  return space.request_ends[served - 1];
}

/// Called when a batch of reads waits for a fetch. Answers the reads before its first miss meanwhile.
std::size_t ClientHandler::serve_leading_hits(Buffer& out) {
  const Workspace& space = node_.workspace;
  Reply reply{out, client.protocol};
  std::size_t served = 0;
  for (auto key = space.keys.begin();
       served + 1 < space.keys.size() && out.size() < batch_output_bytes_max / 16; ++key, ++served) {
    // The batch has read its hits already, so a key that it reads again could go back to an older value.
    if (std::find(std::next(key), space.keys.end(), *key) != space.keys.end()) break;
    const std::optional<FetchedEntry> entry = node_.cache.peek(*key);
    if (!entry || entry->is_hash) break;
    reply.bulk(entry->value.view());
  }
  fetches_.skip_strings(served);
  if (served != 0) stopwatch_.count(batched().get, served);
  node_.metrics.commands.add(served);
  node_.metrics.hits.add(served);
  return served == 0 ? 0 : space.request_ends[served - 1];
}

/// Returns whether OverlappedCommands may take the command or step between these positions of the input. For the first
/// one, makes the handler wait if the key is locked.
bool ClientHandler::may_overlap(const Command& command, std::string_view key, std::size_t begin,
                                std::size_t end) {
  // Only `run_when_gathered` can pretend that a key is there or gone, tell a save from a logout, and track reads.
  if (client.seen.is_ending(key) || client.seen.hidden().contains(key) || is_saved_later(key, end) ||
      (command.has(Command::reads) && (client.tracks_reads() || node_.withholds)))
    return false;
  if (prefers_batch(command, key, end) ||
      !overlap_.has_room_for(command, node_.workspace.request.arguments, key))
    return false;
  return begin == 0 ? !holds_back(key) : node_.locks.allows(client.id, key, KeyLocks::Access::plain);
}

/// Starts one step of a transaction, or consecutive single-key read-modify-write commands of a pipeline, and
/// returns the bytes consumed. Returns 0 if OverlappedCommands cannot take the first request, or if its key is locked.
std::size_t ClientHandler::serve_rewrites(std::string_view input, Buffer& out) {
  const Request& request = node_.workspace.request;
  if (is_executing_transaction())
    input = input.substr(0, step_ != nullptr ? step_->end - step_->begin : request.size);
  if (step_ != nullptr &&
      (!step_->fits_overlap || step_->whole.need != Need::rewrite || !is_plain_key(step_->key) ||
       !may_overlap(step_->whole, stored_key(step_->key), 0, input.size())))
    return 0;
  LocalRewrites local{node_, *this, fetches_, out};
  std::size_t end = 0;
  do {
    const Arguments arguments = request.arguments;
    const Command* const command = arguments.empty() ? nullptr : find_command(arguments);
    if (command == nullptr || !command->accepts(arguments.size())) break;
    if (step_ == nullptr && (!OverlappedCommands::takes(*command, arguments) || !is_plain_key(arguments[1])))
      break;
    const std::string_view key = stored_key(arguments[1]);
    if (step_ == nullptr && !may_overlap(*command, key, end, end + request.size)) break;
    if (!local.run(*command, arguments, key))
      overlap_.add(*command, arguments, key, step_ == nullptr || step_->is_unconditional);
    end += request.size;
    client.last_command = command->name;
    stopwatch_.count(*command);
    node_.metrics.commands.add();
  } while (peek(input.substr(end)));
  if (end == 0) return 0;
  if (!is_executing_transaction()) client.overrides_caching = false;
  const Pipeline rest = pipeline_behind(end);
  const bool is_last = rest.queued.empty() && rest.input.empty();
  overlap_.start(is_last);
  if (overlap_.has_guessed() && !is_last) fetches_.fetch_ahead(rest);
  return end;
}

/// Returns true if a swap of this client alone would probably conflict. A long pipeline forms its own batch.
bool ClientHandler::prefers_batch(const Command& command, std::string_view key,
                                  std::size_t request_end) const {
  if (step_ != nullptr
          ? step_->is_unconditional
          : command.has(Command::increments) || as_plain_expire(node_.workspace.request.arguments))
    return false;
  const Pipeline rest = pipeline_behind(request_end);
  return rest.queued.size() + rest.input.size() <= short_pipeline_bytes &&
         (node_.locks.is_in_use(key) || node_.batches.contains(key));
}

bool ClientHandler::may_join_batch(const Call& call) const {
  return call.keys.size() == 1 && !holds_.is_active() && !client.seen.hidden().contains(call.keys[0]) &&
         !decision_.is_alone() && call.command.need_of(call.arguments) == Need::rewrite &&
         !node_.batches.is_stalled(call.keys[0]);
}

/// Runs a command behind the others of its key's batch. Returns false if it must run again, without the batch.
bool ClientHandler::run_in_batch(Call& call) {
  const Draft* const so_far = node_.batches.draft_of(call.keys[0]);
  if (so_far != nullptr) call.drafts.adopt(call.keys[0], *so_far);
  try {
    if (!execute(call)) return false;
    const DraftsByKey& drafts = call.drafts.all();
    if (drafts.size() == 1 && drafts.contains(call.keys[0]) && call.drafts.unfetched().empty()) return true;
  } catch (const CommandError&) {
    if (so_far == nullptr) throw;
  }
  decision_.go_alone();
  return so_far == nullptr;
}

/// A SET must not overtake another client's writes of its key, which get their stamps only at the decider.
bool ClientHandler::names_locked_key(const Request& request) {
  const Command* const command = request.arguments.empty() ? nullptr : find_command(request.arguments);
  if (command == nullptr || !command->accepts(request.arguments.size())) return false;
  bool is_locked = false;
  command->keys.for_each(request.arguments, [&](std::string_view key) {
    is_locked = is_locked || !node_.locks.allows(client.id, stored_key(key), KeyLocks::Access::plain);
  });
  return is_locked;
}

/// Writes consecutive plain SETs and MSETs in their order. An EXPIRE among them that names one of their keys is
/// folded into that key's last set, which spares it a round trip to the decider. Returns 0 if the first request
/// is no plain set.
std::size_t ClientHandler::serve_writes(std::string_view input, Buffer& out) {
  Workspace& space = node_.workspace;
  std::vector<Entry>& entries = space.entries;
  std::vector<Lifetime>& lifetimes = space.lifetimes;
  entries.clear();
  lifetimes.clear();
  LastSets last_sets{entries};
  Reply reply{out, client.protocol};
  std::size_t end = 0;
  do {
    const Request& request = space.request;
    if (node_.locks.has_writers() && names_locked_key(request)) break;
    if (const auto lifetime =
            entries.size() < batch_writes_max ? as_plain_set(request, entries) : std::nullopt) {
      lifetimes.resize(entries.size(), *lifetime);
      reply.ok();
    } else {
      const std::optional<Lifetime> expiry =
          entries.empty() ? std::nullopt : as_plain_expire(request.arguments);
      const std::optional<std::size_t> set = expiry ? last_sets.find(request.arguments[1]) : std::nullopt;
      if (!set) break;
      lifetimes[*set] = *expiry;
      reply.integer(1);
    }
    const Command& command =
        request.arguments[0].size() == 3 ? batched().set : *find_command(request.arguments[0]);
    client.last_command = command.name;
    stopwatch_.count(command);
    end += request.size;
    node_.metrics.commands.add();
  } while (peek(input.substr(end)));

  for (Entry& entry : entries) entry.first = stored_key(entry.first);
  for (std::size_t first = 0, last = 0; first < entries.size(); first = last) {
    while (last < entries.size() && lifetimes[last] == lifetimes[first]) ++last;
    node_.keyspace.set_many(client, std::span{entries}.subspan(first, last - first), lifetimes[first]);
  }
  return end;
}

}  // namespace geolru::server
