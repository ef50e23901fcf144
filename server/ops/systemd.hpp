// server/ops/systemd.hpp – tells systemd how the start and the stop are going, by the protocol of sd_notify(3).
#pragma once

#include <thread>

#include "server/ops/probes.hpp"

namespace geolru::server {

/// Starts a thread that reports the progress of `probes` until the result is destroyed. It sends READY=1 once the
/// member is warm, and extends the unit's timeout during the start and the stop, unless the disk hangs. Does nothing
/// unless NOTIFY_SOCKET is set.
[[nodiscard]] std::jthread report_to_systemd(const Probes& probes);

}  // namespace geolru::server
