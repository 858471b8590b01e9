// Checks that the cluster's history covers the position of one watch, at its start and whenever it
// advances. See docs/internals/replication/history-identity.md.
#pragma once

#include "kvd/v1/kv.pb.h"
#include "server/request/protocol/history_view.h"

namespace kvd::watch {

class HistoryGuard {
 public:
  // Requires: CheckWatch has accepted the request.
  explicit HistoryGuard(const v1::WatchRequest& request);

  // Call before each read.
  absl::Status Check(const service::HistoryView& history);
  // Call before the changes up to `end` are delivered.
  absl::Status Advance(const service::HistoryView& history, const ChangePoint& end);
  // For the tokens of this watch. It remains the name from the request until the store has a copy
  // of the history, so a token that will be refused is never exchanged for a valid one.
  const HistoryName& name() const { return name_; }

 private:
  const KeyRange range_;
  HistoryName name_;
  Timestamp requested_;  // 0: the watch has started at the current time
  Timestamp start_;      // of a watch that began without a named position; otherwise 0
  Timestamp resolved_;
};

}  // namespace kvd::watch
