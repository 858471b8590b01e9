// Charges a watch of the Kv service to its owner.
#pragma once

#include "kvd/v1/kv.pb.h"
#include "proto/types/error.h"
#include "server/admission/ticket.h"

namespace kvd::service {

// Also names the owner in the request, for the leaders of its groups.
inline absl::StatusOr<admission::Holdings::Hold> HoldWatch(const admission::Ticket& ticket,
                                                           v1::WatchRequest* request) {
  // The stream, the reader and the poll each keep several copies of the range.
  constexpr size_t kWatchBytes = 5 << 10, kRequestCopies = 16;
  request->mutable_header()->set_owner(ticket.owner().id);
  auto hold = ticket.Take(admission::Held::kWatches,
                          kWatchBytes + kRequestCopies * request->ByteSizeLong());
  // Clients repeat a watch after Busy, and do not report that. This suits a watch that resumes,
  // whose broken stream may still be counted.
  if (hold.ok() || !request->resume().empty()) return hold;
  return WithReason(absl::InvalidArgumentError(hold.status().message()),
                    ErrorReason::kLimitExceeded);
}

}  // namespace kvd::service
