#include "gossip/snapshot/members.hpp"

#include <utility>

#include "gossip/snapshot/blocks.hpp"

namespace geolru::gossip::snapshot {
namespace {

constexpr std::size_t disk_block_bytes = 4'096;
/// The cluster may have changed in any way since an older file was written.
constexpr std::chrono::days members_age_max{1};

/// The bits of the byte that says which fields follow.
namespace has {
constexpr std::uint8_t far_neighbour = 1, move = 2, run = 4, last_write = 8, all = 15;
}

void put_count(FileBlockWriter& out, std::size_t count) { out.put(static_cast<std::uint32_t>(count)); }

std::uint8_t flags_of(const RememberedCluster& remembered) {
  std::uint8_t flags = 0;
  if (remembered.had_far_neighbour) flags |= has::far_neighbour;
  if (remembered.move) flags |= has::move;
  if (remembered.run) flags |= has::run;
  if (remembered.run && remembered.run->last_write) flags |= has::last_write;
  return flags;
}

void put_run(FileBlockWriter& out, const RememberedCluster::Run& run) {
  out.put(std::to_underlying(run.origin));
  if (run.last_write) out.put(run.last_write->raw);
  put_origins(out, run.members);
}

WallMs take_time_up_to(FileBlockReader& in, WallMs written_at) {
  const WallMs time = take_time(in);
  in.require(time <= written_at, "a time is later than the file");
  return time;
}

std::size_t take_peer_count(FileBlockReader& in) {
  const std::size_t count = in.take<std::uint32_t>();
  in.require(count <= RememberedCluster::peers_max, "a list is too long");
  return count;
}

RememberedCluster::Run take_run(FileBlockReader& in, bool has_closed) {
  RememberedCluster::Run run{.origin = take_origin(in)};
  if (has_closed) run.last_write = Hlc{in.take<std::uint64_t>()};
  run.members = take_origins(in);
  in.require(run.members.size() <= RememberedCluster::Run::members_max, "a list is too long");
  return run;
}

/// Throws UnusableFileError unless this member has recently written the file.
void check_is_own(const RememberedCluster& remembered, WallMs now, Ms max_drift,
                  const EngineOptions& options) {
  const Ms age = now - remembered.at;
  if (remembered.cluster != options.cluster)
    throw UnusableFileError{EscapedLogText{"it belongs to the cluster ", Quoted{remembered.cluster}}.text()};
  if (options.identity != 0 && options.identity != remembered.identity)
    throw UnusableFileError{"it belongs to a member of another name"};
  if (age < -max_drift)
    throw UnusableFileError{
        EscapedLogText{"it is from the future, by ", -age, "; check this host's clock"}.text()};
  if (age > members_age_max) throw UnusableFileError{"it is over a day old"};
}

}  // namespace

std::string write_members(const RememberedCluster& remembered) {
  std::string file;
  const Sink sink = [&](std::string_view bytes) { file += bytes; };
  FileBlockWriter out{sink, members_format};
  put_name(out, remembered.cluster);
  put_name(out, remembered.region);
  out.put(remembered.identity);
  put_time(out, remembered.at);
  put_count(out, remembered.regions.size());
  for (const auto& [name, in_step] : remembered.regions) {
    put_name(out, name);
    put_time(out, in_step);
  }
  put_count(out, remembered.neighbours.size());
  for (const auto& [identity, in_step] : remembered.neighbours) {
    out.put(identity);
    put_time(out, in_step);
  }
  out.put(flags_of(remembered));
  if (remembered.move) {
    put_name(out, remembered.move->from);
    put_time(out, remembered.move->at);
  }
  if (remembered.run) put_run(out, *remembered.run);
  out.end_block();
  file.resize((file.size() + disk_block_bytes - 1) / disk_block_bytes * disk_block_bytes);
  return file;
}

RememberedCluster read_members(std::string_view file) {
  const Source source = source_of(file);
  FileBlockReader in{source, members_format};
  in.require(in.next_block(), "it is empty");
  RememberedCluster remembered;
  remembered.cluster = take_name(in);
  remembered.region = take_name(in);
  remembered.identity = in.take<std::uint64_t>();
  remembered.at = take_time(in);
  for (std::size_t left = take_peer_count(in); left != 0; --left) {
    WallMs& in_step = remembered.regions[std::string{take_name(in)}];
    in_step = take_time_up_to(in, remembered.at);
  }
  for (std::size_t left = take_peer_count(in); left != 0; --left) {
    WallMs& in_step = remembered.neighbours[in.take<std::uint64_t>()];
    in_step = take_time_up_to(in, remembered.at);
  }
  const auto flags = in.take<std::uint8_t>();
  in.require((flags & ~has::all) == 0, "a flag is unknown");
  remembered.had_far_neighbour = (flags & has::far_neighbour) != 0;
  if ((flags & has::move) != 0)
    remembered.move = {.from = std::string{take_name(in)}, .at = take_time_up_to(in, remembered.at)};
  if ((flags & has::run) != 0) remembered.run = take_run(in, (flags & has::last_write) != 0);
  in.require(!in.has_more(), "bytes follow its last field");
  return remembered;
}

Log recall(std::string_view file, bool is_run_void, WallMs now, Ms max_drift, EngineOptions& options) {
  if (file.empty())
    return {Severity::info, "members file: there is none yet, so this member remembers no earlier run"};
  try {
    RememberedCluster remembered = read_members(file);
    check_is_own(remembered, now, max_drift, options);
    if (is_run_void) remembered.run.reset();
    const EscapedLogText line{"members file: it was written ",
                              std::max(now - remembered.at, Ms{0}),
                              " ago in region ",
                              Quoted{remembered.region},
                              "; other regions: ",
                              remembered.regions.size(),
                              ", neighbours: ",
                              remembered.neighbours.size()};
    options.identity = remembered.identity;
    options.restart.remembered = std::move(remembered);
    return {Severity::info, line.text()};
  } catch (const UnusableFileError& unusable) {
    return {Severity::warning, std::string{"members file: ignored, because "} + unusable.what() +
                                   ". This member remembers no earlier run, and overwrites the file"};
  }
}

}  // namespace geolru::gossip::snapshot
