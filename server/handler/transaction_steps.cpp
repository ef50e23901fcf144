#include "server/handler/transaction_steps.hpp"

#include <algorithm>
#include <utility>

#include "server/base/databases.hpp"

namespace geolru::server {
namespace {

/// Parses a request that was queued. Returns null at the end.
const Command* parse_queued(std::string_view requests, Request& request) {
  constexpr RequestLimits unlimited{std::string::npos, std::string::npos};
  return Parser{}.parse(requests, unlimited, request) == Parsed::complete ? find_command(request.arguments)
                                                                          : nullptr;
}

}  // namespace

void Step::add(const Command& command, Arguments arguments) {
  // Overlap holds all replies at once, whereas `TransactionSteps::run` can end a step early. A float takes up to 5 KiB.
  constexpr std::size_t overlapped_values_max = 2, overlapped_floats_max = 16;
  const Need need = command.need_of(arguments);
  const bool only_reads = command.has(Command::reads);
  const bool is_expire = as_plain_expire(arguments).has_value();
  if (count++ == 0) overwrites_first = need <= Need::presence;
  if (!overwrites_first || !sets_expiry(command)) whole.need = std::max(whole.need, need);
  whole.flags |= command.flags & (Command::reads | Command::writes | Command::runs_script);
  if (whole.has(Command::reads) && whole.has(Command::writes)) whole.need = Need::rewrite;

  is_plain_set = is_plain_set && (count == 1 || is_expire);
  is_unconditional = is_unconditional && (only_reads || (is_expire && !reads_expiry) ||
                                          (command.has(Command::increments) && reads == 0));
  reads += only_reads || command.name == "getex";
  reads_expiry = reads_expiry || command.name.ends_with("ttl") || command.name.ends_with("expiretime");
  values += command.may_return_value(arguments);
  floats += command.has(Command::returns_float);
  fits_overlap = fits_overlap && command.keys.first == 1 && need > Need::presence &&
                 values <= overlapped_values_max && floats <= overlapped_floats_max;
  ends_with_erase = is_erase(command);
  has_erase = has_erase || ends_with_erase;
}

void TransactionSteps::add(const Command& command, const Request& request, std::size_t begin, std::size_t end,
                           bool follows_write) {
  if (begin == 0) clear();
  flags_ |= command.flags;
  may_need_holds_ =
      may_need_holds_ || ((flags_ & Command::reads) != 0 && (flags_ & Command::writes) != 0) ||
      (command.need_of(request.arguments) == Need::rewrite && !(follows_write && sets_expiry(command)));
  std::size_t keys = 0;
  std::string_view key;
  command.keys.for_each(request.arguments, [&](std::string_view each) {
    key = each;
    ++keys;
  });
  if (keys != 1) return;
  if (steps_.empty() || steps_.back().end != begin || steps_.back().key != key) {
    if (!steps_.empty() && steps_.back().count == 1) steps_.pop_back();
    std::vector<Entry> entries;
    steps_.push_back({.key = std::string{key},
                      .begin = begin,
                      .is_plain_set = as_plain_set(request, entries).has_value()});
  }
  steps_.back().add(command, request.arguments);
  steps_.back().end = end;
}

const Step* TransactionSteps::advance_to(std::size_t position, std::string_view requests, bool has_begun) {
  if (!steps_.empty() && steps_.back().count == 1) steps_.pop_back();
  while (current_ < steps_.size() && steps_[current_].begin < position) ++current_;
  if (group_ && group_->begin != position) group_.reset();
  const bool has_step = current_ < steps_.size() && steps_[current_].begin == position;
  const bool has_one_key = has_step && steps_[current_].end == position + requests.size();
  if (may_need_holds_ && !has_begun && position >= examined_ && !has_one_key && may_hold())
    find_group(position, requests);
  return group_ || has_step ? &current() : nullptr;
}

/// A withheld key would fail its whole group. A decider of release 0.9 keeps a hold so briefly that groups would tear.
bool TransactionSteps::may_hold() const {
  return !node_->cache.is_alone() && !node_->withholds && !node_->cache.has_old_nodes();
}

/// Examines the commands from `position` up to the first that cannot join them. A step that erases a row stays by itself,
/// because it ends early if it writes the row again.
void TransactionSteps::find_group(std::size_t position, std::string_view requests) {
  Step step{.group = KeyGroup{group_keys_max_}, .begin = position, .end = position};
  std::size_t next = current_;
  Request request;
  for (; const Command* const command = parse_queued(requests.substr(step.end - position), request);
       step.end += request.size) {
    while (next < steps_.size() && steps_[next].end <= step.end) ++next;
    const Step* const own = next < steps_.size() && steps_[next].begin <= step.end ? &steps_[next] : nullptr;
    if (own != nullptr && own->has_erase &&
        node_->keyspace.is_row(database_prefix(client_->database) + own->key))
      break;
    if (!step.group->add(*command, request.arguments, node_->cache, client_->database)) break;
    step.add(*command, request.arguments);
  }
  examined_ = step.count != 0 ? step.end : position + request.size;
  if (step.count < 2 || step.group->keys().size() < 2 || !step.group->needs_holds()) return;
  step.whole.keys = many_keys;
  step.whole.need = Need::rewrite;
  step.fits_overlap = step.is_unconditional = step.overwrites_first = false;
  group_ = std::move(step);
}

void TransactionSteps::split(std::size_t keys_max) {
  group_keys_max_ = keys_max;
  examined_ = std::exchange(group_, std::nullopt).value().begin;
}

std::size_t TransactionSteps::end_of_plain_sets(std::size_t position) {
  first_unbatched_ = std::max(first_unbatched_, current_);
  while (first_unbatched_ < steps_.size() && steps_[first_unbatched_].is_plain_set) ++first_unbatched_;
  const std::size_t end =
      first_unbatched_ < steps_.size() ? steps_[first_unbatched_].begin : std::string::npos;
  return examined_ > position ? std::min(end, examined_) : end;
}

void TransactionSteps::restart() {
  answered_.clear();
  answered_bytes_ = 0;
  stops_at_erase_.reset();
}

/// Returns the first command that is not answered, or null at the end of the run.
const Command* TransactionSteps::parse_next(std::string_view requests, Request& request) const {
  const bool has_next = current().begin + answered_bytes_ < current().end && answered_.size() < commands_max_;
  return has_next ? parse_queued(requests.substr(answered_bytes_), request) : nullptr;
}

bool TransactionSteps::must_stop_before(const Command& command, Arguments arguments, Call& whole,
                                        Arguments keys) {
  return std::ranges::any_of(keys, [&](std::string_view key) {
    const Draft& draft = whole.drafts.at(key, group_ && command.need_of(arguments) > Need::presence);
    if (answered_.empty()) return false;
    if (draft.change() == Draft::Change::erased && !draft.is_save() && may_create(command, arguments) &&
        whole.server.keyspace.is_row(key))
      stops_at_erase_ = client_key(key);
    // Each command decides anew whether it sees a key that has expired between two steps; see SeenKeys.
    return stops_at_erase_ || draft.is_pretended();
  });
}

bool TransactionSteps::run(Call& whole, std::string_view requests) {
  restart();
  const std::string prefix = database_prefix(whole.client.database);
  if (current().follows_erase) whole.drafts.at(prefix + current().key, false).erase();
  const std::size_t output_max = whole.out.size() + whole.server.settings.max_buffer_bytes / 4;
  std::size_t largest_reply = 0;
  std::vector<std::string_view> own_keys;
  for (Request request; const Command* const command = parse_next(requests, request);
       answered_bytes_ += request.size) {
    if (group_) {
      own_keys.clear();
      command->keys.for_each(request.arguments, [&](std::string_view name) {
        own_keys.push_back(*std::ranges::lower_bound(whole.keys, name, {}, client_key));
      });
    }
    const Arguments keys = group_ ? own_keys : whole.keys;
    const std::size_t size_before = whole.out.size();
    if (must_stop_before(*command, request.arguments, whole, keys) ||
        size_before - largest_reply > output_max)
      break;
    Call call{whole.server, whole.caller, whole.client, *command,   request.arguments,
              keys,         whole.drafts, whole.out,    whole.reply};
    call.is_nested = whole.command.need == Need::rewrite;
    if (!run_command(call)) return false;
    if (group_) whole.drafts.note_use(keys[0]);
    const std::string_view reply = whole.out.view().substr(size_before);
    largest_reply = std::max(largest_reply, reply.size());
    answered_.push_back({command, std::string{reply.starts_with('-') ? reply : ""}});
  }
  return true;
}

bool TransactionSteps::run_command(Call& call) {
  const std::size_t size_before = call.out.size();
  try {
    call.command.handler(call);
    return true;
  } catch (const CommandError& problem) {
    if (commands_max_ == 1) throw;
    if (!call.command.has(Command::runs_script)) {
      call.out.truncate(size_before);
      call.reply.error(problem.what());
      // An EXPIRE behind a SET that has failed changes the old entry, which takes a decider.
      return !call.command.has(Command::writes) ||
             std::exchange(current().whole.need, Need::rewrite) == Need::rewrite;
    }
  }
  commands_max_ = std::max<std::size_t>(answered_.size(), 1);
  return false;
}

void TransactionSteps::fail(const std::string& error, std::string_view requests, Reply reply) {
  restart();
  for (Request request; const Command* const command = parse_next(requests, request);
       answered_bytes_ += request.size) {
    reply.error(error);
    answered_.push_back({command, error});
  }
}

std::vector<TransactionSteps::Answered> TransactionSteps::finish() {
  Step& step = current();
  step.begin += answered_bytes_;
  step.follows_erase = stops_at_erase_.has_value();
  step.overwrites_first = step.follows_erase && !group_;
  if (stops_at_erase_) step.key = *stops_at_erase_;
  if (group_) step.group->mark_as_continued();
  step.is_plain_set = step.fits_overlap = false;
  if (!stops_at_erase_ && step.whole.has(Command::writes)) step.whole.need = Need::rewrite;
  if (step.begin == step.end) group_ ? group_.reset() : void(++current_);
  commands_max_ = std::string::npos;
  return std::exchange(answered_, {});
}

}  // namespace geolru::server
