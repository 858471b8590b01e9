// Notifications for systemd, by the protocol of sd_notify(3).
#pragma once

#include <string_view>

#include "absl/status/status.h"

namespace kvd::server {

// Sends `state`, such as "READY=1", to the socket in $NOTIFY_SOCKET. Does nothing if that is unset.
// Never blocks.
absl::Status NotifyServiceManager(std::string_view state);

}  // namespace kvd::server
