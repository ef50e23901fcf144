#include "lib/config/ranges.hpp"

#include <algorithm>
#include <format>
#include <stdexcept>
#include <utility>

#include "crdt/base/text.hpp"
#include "crdt/limits.hpp"
#include "crdt/store/store.hpp"
#include "gossip/transport/compression.hpp"
#include "lib/config/entry_policy.hpp"
#include "lib/config/option_table.hpp"

namespace geolru {
namespace {

using crdt::Ms;
namespace limits = crdt::limits;

std::string in_ms(Ms duration) { return std::to_string(duration.count()) + " ms"; }

void check_wait(const char* member, Ms duration, Ms max) {
  if (duration != Ms::zero()) check_duration(member, duration, max, ", or to 0 to turn the wait off");
}

/// Returns the position of the first control character of ASCII or, in UTF-8, of Latin-1.
std::size_t find_control(std::string_view text) {
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    const bool is_first_of_two = byte == 0xc2 && i + 1 < text.size();
    if (byte < 0x20 || byte == 0x7f || (is_first_of_two && static_cast<unsigned char>(text[i + 1]) < 0xa0))
      return i;
  }
  return std::string_view::npos;
}

void check_not_url(const char* member, std::string_view address) {
  if (!may_hold_password(address)) return;
  refuse(std::string{"Options::"} + member +
         " holds a URL or a password, which is no address; write host:port, [v6]:port or :port");
}

void check_entry_defaults(const Options& options) {
  const crdt::TtlCap cap{options.max_ttl};
  if (options.refresh_after) check_duration("refresh_after", *options.refresh_after, limits::ttl_max);
  if (options.stale_if_error < Ms::zero() || options.stale_if_error >= cap.reach()) {
    refuse("Options::stale_if_error is " + in_ms(options.stale_if_error) +
           "; set it to 0 or more, and below " + describe_reach(cap));
  }
  if (options.empty_ttl < Ms::zero())
    refuse("Options::empty_ttl is " + in_ms(options.empty_ttl) + "; set it to 0 or more");
  if (options.source_lag < Ms::zero() || options.source_lag > cap.reach()) {
    refuse("Options::source_lag is " + in_ms(options.source_lag) + "; set it to 0 or more, and at most " +
           describe_reach(cap));
  }
  if (!is_share(options.verify_share))
    refuse(std::format("Options::verify_share is {}; set it to a share from 0 to 1", options.verify_share));
  if (!is_share(options.ttl_jitter)) {
    refuse(
        std::format("Options::ttl_jitter is {}; set it to a share from 0 to 1, such as 0.1 for TTLs that are "
                    "up to 10 % shorter",
                    options.ttl_jitter));
  }
}

}  // namespace

void refuse(const std::string& why) { throw std::invalid_argument{"geolru: " + why}; }

void check_duration(const char* member, Ms duration, Ms max, const char* alternative) {
  if (duration > Ms::zero() && duration <= max) return;
  refuse(std::string{"Options::"} + member + " is " + in_ms(duration) +
         "; set it to more than 0 and at most " + in_ms(max) + alternative);
}

void check_name(const char* member, std::string_view name) {
  if (const std::size_t at = find_control(name); at != std::string_view::npos) {
    refuse(std::format("Options::{} has a control character at byte {}; use characters that can be shown",
                       member, at));
  }
  if (name.size() <= limits::name_bytes_max) return;
  refuse(std::format("Options::{} is {} bytes long; use at most {}", member, name.size(),
                     limits::name_bytes_max));
}

gossip::HostPort check_address(const char* member, const std::string& address) {
  check_not_url(member, address);
  if (address.size() <= limits::address_bytes_max) {
    if (auto parsed = gossip::parse_host_port(address)) return *std::move(parsed);
  }
  refuse(std::string{"Options::"} + member + " holds " + text::quote(address) +
         ", which is no address; write host:port, [v6]:port or :port, with no leading zeros in IPv4");
}

void check_capacity(const std::string& member, std::size_t bytes, const crdt::StoreOptions& store) {
  const std::size_t least = crdt::Store::capacity_min(store);
  if (bytes >= least) return;
  refuse(
      std::format("Options::{} is {}, so nothing could be held; set it to the memory the cache may take up, "
                  "at least {}, which an empty one needs to hold one small entry",
                  member, bytes, least));
}

bool is_replicated(const Options& options) { return !options.listen.empty() || !options.seeds.empty(); }

void check_times(const Options& options) {
  const bool is_capped = options.max_ttl != no_expiry;
  if (is_capped) check_duration("max_ttl", options.max_ttl, limits::ttl_max, ", or leave it unset");
  check_entry_defaults(options);
  if (options.clock && is_replicated(options)) {
    refuse(
        "Options::clock is set, but the nodes of a cluster must follow real time; use it without "
        "Options::listen and Options::seeds");
  }
  if (options.ttl) {
    if (is_capped && *options.ttl > options.max_ttl) {
      refuse("Options::ttl, " + in_ms(*options.ttl) + ", is above Options::max_ttl, " +
             in_ms(options.max_ttl) + "; lower it, or raise or remove max_ttl");
    }
    check_duration("ttl", std::min(*options.ttl, no_expiry), options.max_ttl);
  }
  check_duration("connect_timeout", options.connect_timeout, limits::ttl_max);
  check_duration("gossip_interval", options.gossip_interval, limits::ttl_max);
  check_duration("max_drift", options.max_drift, limits::max_drift_limit);
  check_wait("fetch_timeout", options.fetch_timeout, limits::fetch_timeout_max);
  check_wait("load_wait", options.load_wait, limits::load_wait_max);
  // In a replicated cache, `max_ttl` of a loaded entry counts from `max_drift` before its load.
  if (options.loader && is_replicated(options) && options.max_ttl <= options.max_drift) {
    refuse("Options::max_ttl, " + in_ms(options.max_ttl) + ", is not above Options::max_drift, " +
           in_ms(options.max_drift) +
           ", so nothing that Options::loader returns could be kept; raise max_ttl, or lower max_drift on "
           "every node of the cluster");
  }
}

void check_names(const Options& options) {
  if (options.region.empty()) {
    refuse("Options::region is empty; name the place this node runs in, the same for all nodes close to it");
  }
  check_name("region", options.region);
  check_name("zone", options.zone);
  check_name("cluster", options.cluster);
  check_name("name", options.name);
}

void check_seeds(const Options& options) {
  // A comma in a password splits it over several seeds, so none is shown before all are checked.
  for (const std::string& seed : options.seeds) check_not_url("seeds", seed);
  for (const std::string& seed : options.seeds) {
    const gossip::HostPort parsed = check_address("seeds", seed);
    if (parsed.host.empty() || parsed.port == 0) {
      refuse("Options::seeds holds \"" + seed +
             "\", which nobody can dial; name a host and the port it listens on");
    }
  }
}

void check_compression(const Options& options) {
  if (!options.compress || gossip::transport::has_compression()) return;
  refuse(
      "Options::compress is set, but geolru was built without libzstd; unset it, or install libzstd "
      "(libzstd-dev on Debian) and build with -Dcompression=enabled");
}

}  // namespace geolru
