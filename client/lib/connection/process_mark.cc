#include "client/lib/connection/process_mark.h"

#include <grpc/grpc.h>
#include <pthread.h>

#include <atomic>

namespace kvd::client {
namespace {

std::atomic<bool> in_use_at_fork{false};  // of the fork that is about to happen
std::atomic<bool> orphaned{false};

// From the start of the program on: its own calls of gRPC count too.
const int kRegistered = pthread_atfork([] { in_use_at_fork = grpc_is_initialized() != 0; }, nullptr,
                                       [] {
                                         if (in_use_at_fork) orphaned = true;
                                       });

}  // namespace

absl::Status CheckMayConnect() {
  if (kRegistered != 0 || !orphaned) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "gRPC was in use when this process was forked, and does not work here: create clients and "
      "channels after fork() or daemon(), or destroy them before");
}

}  // namespace kvd::client
