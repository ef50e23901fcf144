// server/keys/client.hpp – what the server knows about one client. Plain values.
#pragma once

#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include <geolru/cache.hpp>

#include "server/base/error.hpp"
#include "server/keys/seen_keys.hpp"
#include "server/keys/write_set.hpp"
#include "server/resp/reply.hpp"

namespace geolru::server {

/// Counts connections from 1, and is never reused.
using ClientId = std::uint64_t;

inline constexpr std::string_view invalidation_channel = "__redis__:invalidate";

enum class TrackingMode : std::uint8_t { off, reads, opt_in, opt_out, broadcast };

struct Client {
  using Names = std::set<std::string, std::less<>>;

  ClientId id = 0;
  Protocol protocol = Protocol::resp2;
  bool has_given_up = false;  ///< The client hung up while its requests waited for a stalled server.
  bool is_authenticated = false;
  unsigned database = 0;
  WriteSet writes;          ///< Those that WAIT waits for.
  bool has_waited = false;  ///< The next write begins a new set, so that a lost write stalls only one WAIT.
  WriteSet unconfirmed_writes;  ///< Replies wait until the neighbours have applied these.
  SeenKeys seen;                ///< Active during a transaction that names a key twice.

  TrackingMode tracking = TrackingMode::off;
  bool skips_own_writes = false;   ///< NOLOOP: the client's own writes do not invalidate its cache.
  bool overrides_caching = false;  ///< CLIENT CACHING applies to the next command or transaction.
  ClientId redirect = 0;           ///< The client that receives this client's invalidations; 0: itself.
  Names channels, patterns;        ///< Its subscriptions.

  // For CLIENT INFO.
  std::string name;
  std::string library_name;
  std::string library_version;
  std::string_view last_command = "NULL";
  std::chrono::milliseconds connected_at{};  ///< By the event loop's clock.
  std::chrono::milliseconds active_at{};

  [[nodiscard]] bool is_subscribed() const { return !channels.empty() || !patterns.empty(); }
  /// Whether the client expects only messages of its channels, and so may send only a few commands.
  [[nodiscard]] bool only_listens() const { return is_subscribed() && protocol == Protocol::resp2; }

  /// Whether the keys that the current command reads enter the tracking table.
  [[nodiscard]] bool tracks_reads() const {
    if (tracking == TrackingMode::opt_in) return overrides_caching;
    if (tracking == TrackingMode::opt_out) return !overrides_caching;
    return tracking == TrackingMode::reads;
  }
};

}  // namespace geolru::server
