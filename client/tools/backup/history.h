// Decides whether a backup belongs to the history that a cluster has now. The cluster id does not:
// it survives a rollback of the data directories and `kvctl recover`, and can be given to a new
// cluster.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "kvd/v1/controller.pb.h"
#include "proto/archive/catalog.h"

namespace kvd::backup {

// A value type.
class History {
 public:
  // Reads the history for the directory whose pin has this name. A `mark` other than 0 is recorded
  // first, and requires that every group has reached it. Waits, until the deadline of `stores`,
  // while a group is being recovered.
  static absl::StatusOr<History> Fetch(client::AnyStore* stores, const std::string& pin,
                                       uint64_t mark = 0);

  // For the manifest of a backup that begins now.
  const internal::v1::BackupHistory& record() const { return record_; }

  // Why the backup is known to belong to another history; empty if it is not known to.
  std::string Divergence(const Link& link) const;
  // OUT_OF_RANGE, with the reason, unless the backup is proven to belong to this history.
  absl::Status CheckIncludes(const Link& link) const;
  // Likewise for a backup that has passed CheckIncludes, or was begun, during this run. Unlike
  // CheckIncludes it does not depend on the pin, which the run has moved.
  absl::Status CheckUnchangedSince(const Link& link) const;

 private:
  static absl::StatusOr<History> FetchBelowVersion8(client::AnyStore* stores,
                                                    const std::string& pin,
                                                    const v1::PinResponse& response);

  internal::v1::BackupHistory record_;
  // Timestamps that the cluster has marks of. Below version 8: the timestamp of the pin.
  std::set<uint64_t> marks_;
};

// Whether the cluster is known to be a new one with the id of the backup's cluster.
absl::StatusOr<bool> WasCreatedAgain(client::AnyStore* stores, const Manifest& manifest);

// If `link` begins a new history, and `links` has a complete backup before it: a note that says why
// and names that backup. Otherwise empty.
std::string NewHistoryNote(const std::vector<Link>& links, const Link& link);

}  // namespace kvd::backup
