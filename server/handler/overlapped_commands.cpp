#include "server/handler/overlapped_commands.hpp"

#include <utility>

#include "server/commands/table.hpp"
#include "server/handler/decision.hpp"

namespace geolru::server {
namespace {

constexpr std::size_t overlapped_commands_max = 512;
constexpr std::size_t overlapped_bytes_max = std::size_t{512} << 10;
/// With `confirm_writes`, replies wait until the neighbours have applied the writes. For up to this many
/// keys, each key's decider does that waiting, which saves a round trip. For more keys, the handler confirms
/// all writes together afterwards, which takes fewer messages.
constexpr std::size_t confirmed_at_once_max = 4;

}  // namespace

OverlappedCommands::~OverlappedCommands() {
  for (const auto& [key, lane] : lanes_)
    if (lane.is_shared) node_.locks.unshare(key);
}

bool OverlappedCommands::takes(const Command& command, Arguments arguments) {
  return command.keys.last == 1 && command.need_of(arguments) == Need::rewrite;
}

bool OverlappedCommands::has_room_for(const Command& command, Arguments arguments,
                                      std::string_view key) const {
  if (items_.empty()) return true;
  // GETDEL always runs alone. Clients use it to release locks, so it must keep its place in the order.
  if (command.name == "getdel" || items_.front().command->name == "getdel") return false;
  // A further command on a key needs no further copy of its value, while a new round would send all of it again.
  const auto lane = lanes_.find(key);
  const std::size_t own_bytes = lane != lanes_.end() ? lane->second.value_bytes : 0;
  if (items_.size() == overlapped_commands_max || bytes_ - own_bytes > overlapped_bytes_max) return false;
  if (has_guessed_ && lanes_.size() >= keys_per_round(node_)) return false;
  // If the key's value has not arrived, its size is unknown. Replies that repeat the value could then be huge.
  return lane == lanes_.end() || !lane->second.returns_value || lane->second.draft->seen() ||
         !command.may_return_value(arguments);
}

void OverlappedCommands::add(const Command& command, Arguments arguments, std::string_view key,
                             bool may_be_unconditional) {
  const auto [entry, is_new] = lanes_.try_emplace(std::string{key});
  Lane& lane = entry->second;
  if (is_new) {
    lane.is_fetched = fetches_.has_result(key);
    see(entry, lane.is_fetched ? fetches_.entry(key) : node_.cache.peek(key));
    has_guessed_ = has_guessed_ || (!lane.draft->seen() && !lane.is_fetched &&
                                    node_.cache.presence(key) != KeyPresence::absent);
  }
  lane.is_unconditional = lane.is_unconditional && may_be_unconditional;
  lane.has_reads = lane.has_reads || command.has(Command::reads);
  lane.returns_value = lane.returns_value || command.may_return_value(arguments);
  lane.writes += !command.has(Command::reads);
  Item& item = items_.emplace_back(Item{&command, {arguments.begin(), arguments.end()}});
  lane.items.push_back(items_.size() - 1);
  run(entry, item);
  bytes_ -= lane.value_bytes;
  lane.value_bytes = lane.drafts->bytes() + (lane.draft->seen() ? lane.draft->seen()->value.size() : 0);
  bytes_ += lane.value_bytes + item.reply.size();
  for (const std::string_view argument : arguments) bytes_ += argument.size();
}

void OverlappedCommands::see(Lanes::iterator entry, std::optional<FetchedEntry> seen) {
  auto& [key, lane] = *entry;
  lane.draft = &lane.drafts.emplace(fetches_, node_.keyspace.rules()).insert(key, std::move(seen));
}

void OverlappedCommands::run(Lanes::iterator entry, Item& item) {
  const std::string_view key = entry->first;
  Lane& lane = entry->second;
  Client& client = caller_.client;
  std::vector<std::string_view>& arguments = node_.workspace.arguments;
  arguments.assign(item.arguments.begin(), item.arguments.end());
  Buffer& out = node_.workspace.reply;
  out.truncate(0);
  Call call{node_.services, caller_,      client, *item.command,         arguments,
            {&key, 1},      *lane.drafts, out,    {out, client.protocol}};
  try {
    item.command->handler(call);
    lane.needs_decider = true;
    lane.is_unconditional = lane.is_unconditional && adds_unconditionally(entry, item, arguments);
  } catch (const std::exception& problem) {
    lane.is_unconditional = false;
    out.truncate(0);
    call.reply.error(error_text(problem));
  }
  item.reply = out.view();
}

/// Adds an item to the lane's net change. Returns false if the replies could not be told from the decider's result:
/// an EXPIRE before the first increment may find no key, and only a sum of one sign rules out every overflow.
bool OverlappedCommands::adds_unconditionally(Lanes::iterator entry, Item& item, Arguments arguments) const {
  auto& [key, lane] = *entry;
  if (item.command->has(Command::reads)) return true;
  if (const std::optional<Lifetime> lifetime = as_plain_expire(arguments)) {
    // The renewal was skipped, or this node lacks the session and needs the decider's entry to tell.
    if (lane.draft->change() == Draft::Change::none && node_.keyspace.has_slack(key)) return false;
    lane.lifetime = *lifetime;
    return true;
  }
  if (!item.command->has(Command::increments) || (!lane.added && lane.lifetime.kind != Lifetime::Kind::kept))
    return false;
  const std::int64_t before = lane.added.value_or(0), amount = lane.draft->added();
  if ((before != 0 && (before < 0) != (amount < 0)) || __builtin_add_overflow(before, amount, &item.added))
    return false;
  lane.added = item.added;
  return true;
}

/// Runs `action` in a cache callback. An exception becomes the error reply of every command in the lane.
template <typename Action>
void OverlappedCommands::advance(Lanes::iterator entry, Action action) {
  ++running_;
  try {
    action();
  } catch (const std::exception& problem) {
    Buffer out;
    Reply{out, caller_.client.protocol}.error(error_text(problem));
    for (const std::size_t item : entry->second.items) items_[item].reply = out.view();
    end(entry);
  }
  release();
}

/// Spares a lane its decider if all its writes were skipped renewals, and this node would know of a logout.
void OverlappedCommands::settle_skipped_renewals(Lanes::iterator entry) {
  auto& [key, lane] = *entry;
  if (lane.writes == 0 || lane.drafts->skipped_renewals() != lane.writes) return;
  // An entry that was fetched ahead may have been erased or have expired since.
  if (!node_.in_step.holds(SyncMonitor::Clock::now()) || !node_.cache.is_current(*lane.draft->seen())) return;
  lane.needs_decider = false;
  caller_.client.seen.note(key, *lane.draft);
  // The read counts as a use, which protects the session from eviction as the write would have.
  const EntryRequest request{key, {.reach = Reach::region}};
  if (!lane.is_fetched) node_.cache.fetch_entries_async({&request, 1}, [](const auto&) {});
}

void OverlappedCommands::start(bool is_last) {
  confirms_at_once_ =
      is_last && lanes_.size() <= confirmed_at_once_max && node_.settings.cache.confirm_writes;
  running_ = lanes_.size() + 1;
  for (auto entry = lanes_.begin(); entry != lanes_.end(); ++entry) settle_skipped_renewals(entry);
  for (auto entry = lanes_.begin(); entry != lanes_.end(); ++entry) {
    const std::size_t running = running_;
    const bool is_followed = std::next(entry) != lanes_.end() && std::next(entry)->second.needs_decider;
    advance(entry, [&] { entry->second.needs_decider ? propose(entry, is_followed) : end(entry); });
    if (running_ != running) continue;
    node_.locks.share(entry->first);
    entry->second.is_shared = true;
  }
  release();
}

void OverlappedCommands::propose(Lanes::iterator entry, bool is_followed) {
  const std::string& key = entry->first;
  const Lane& lane = entry->second;
  Keyspace::check_keys(entry->second.drafts->all());
  std::pair<EntryChange, AtomicOptions> swap =
      lane.is_unconditional ? node_.keyspace.swap_for(key, *lane.draft, lane.added, lane.lifetime)
                            : node_.keyspace.swap_for(key, *lane.draft);
  swap.first.turn = lane.turn;
  swap.second.is_followed = is_followed;
  swap.second.confirm = confirms_at_once_;
  swap.second.has_fetched = lane.is_fetched;
  waits_.start<Swapped>(
      [&](auto done) {
        node_.cache.swap_async(key, lane.draft->seen(), swap.first, std::move(done), swap.second);
      },
      [this, entry](Swapped answer) { advance(entry, [&] { on_swapped(entry, std::move(answer)); }); });
}

/// Derives the replies of an unconditional lane from the entry that it has written.
void OverlappedCommands::take_replies(Lanes::iterator entry, FetchedEntry written) {
  const Lane& lane = entry->second;
  const std::int64_t sum = lane.added ? to_integer(written.value.view()).value() : 0;
  if (caller_.client.seen.is_active() || lane.has_reads) see(entry, std::move(written));
  for (const std::size_t index : lane.items) {
    Item& item = items_[index];
    if (item.command->has(Command::reads)) {
      run(entry, item);
      continue;
    }
    const bool increments = item.command->has(Command::increments);
    item.reply = ':' + std::to_string(increments ? sum - (lane.added.value_or(0) - item.added) : 1) + "\r\n";
  }
}

void OverlappedCommands::on_swapped(Lanes::iterator entry, Swapped answer) {
  auto& [key, lane] = *entry;
  check_outcome(answer.outcome);
  if (answer.outcome == Decided::Outcome::written) {
    if (answer.token != WriteToken{})
      node_.keyspace.note_write(caller_.client, answer.token, key, confirms_at_once_, lane.draft->is_large());
    if (lane.is_unconditional) take_replies(entry, std::move(answer.entry).value());
    caller_.client.seen.note(key, *lane.draft);
    return end(entry);
  }
  count_conflict(lane.conflicts);
  lane.turn = answer.turn;
  lane.is_unconditional = lane.is_fetched = false;
  see(entry, std::move(answer.entry));
  std::size_t reply_bytes = 0;
  for (const std::size_t item : lane.items) {
    run(entry, items_[item]);
    if ((reply_bytes += items_[item].reply.size()) > node_.settings.max_buffer_bytes + 2 * value_bytes_max)
      throw CommandError{"ERR the replies for this key exceed max_buffer_bytes; nothing was changed"};
  }
  if (lane.draft->change() != Draft::Change::none) return propose(entry);
  node_.keyspace.end_reservation(key, lane.turn);
  caller_.client.seen.note(key, *lane.draft);
  end(entry);
}

void OverlappedCommands::end(Lanes::iterator entry) {
  if (std::exchange(entry->second.is_shared, false)) node_.locks.unshare(entry->first);
  for (const std::size_t item : entry->second.items) items_[item].is_final = true;
  node_.metrics.hits.add(entry->second.drafts->reads().hits);
  node_.metrics.misses.add(entry->second.drafts->reads().misses);
  entry->second.drafts.reset();
  --running_;
}

void OverlappedCommands::release() {
  for (; answered_ < items_.size() && items_[answered_].is_final; ++answered_) {
    const Item& item = items_[answered_];
    if (item.reply.starts_with('-')) node_.count_error(item.command, item.reply);
    replies_.append(item.reply);
  }
  if (--running_ != 0) return;
  lanes_.clear();
  items_ = std::vector<Item>{};
  answered_ = bytes_ = 0;
  has_guessed_ = false;
}

}  // namespace geolru::server
