// Tells a process that was forked from the one that connected. gRPC's threads don't come along, and
// what the child sent or closed would go over the parent's connections.
#pragma once

#include <unistd.h>

#include "absl/status/status.h"

namespace kvd::client {

class ProcessMark {
 public:
  // FAILED_PRECONDITION in any process but the one that this was made in.
  absl::Status Check() const {
    return forked() ? absl::FailedPreconditionError(kForked) : absl::OkStatus();
  }
  // What belongs to gRPC must not be touched then, nor destroyed.
  bool forked() const { return getpid() != pid_; }

  static constexpr char kForked[] =
      "this process was forked from the one that connected, and has neither its threads nor its "
      "connections: connect after fork() or daemon(), not before";

 private:
  const pid_t pid_ = getpid();
};

// FAILED_PRECONDITION if gRPC can't work in this process: it was forked while gRPC was in use.
absl::Status CheckMayConnect();

}  // namespace kvd::client
