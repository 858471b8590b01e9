// Reads a job's input from the replicas on this store, on the caller's thread.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "server/daemon/job_host/input_page.h"
#include "server/node/node.h"
#include "server/storage/mvcc/staged_overlay_before_v15.h"

namespace kvd::jobs {

// Thread-safe. Its calls block, and must not be made on the loop.
class LocalInput {
 public:
  // The first part of a range, in one replica.
  struct Snapshot {
    KeyRange range;
    Timestamp at;
    std::shared_ptr<storage::View> view;
    GroupId group;
    storage::StagedOverlay overlay;
    uint64_t state_version = 0;
  };

  // Both outlive it and its calls.
  LocalInput(Loop* loop, node::Node* node) : loop_(loop), node_(node) {}

  // Returns nothing if no replica can serve the start of the range at this timestamp.
  absl::StatusOr<std::optional<Snapshot>> Open(const KeyRange& range, Timestamp at,
                                               const std::atomic<bool>& cancelled);
  // Returns the first key that is left to read: the end of the range, the row that `visit`
  // rejected, or the key after `versions_max` versions (0: no limit). ABORTED if rows may have been
  // missing.
  absl::StatusOr<std::string> Scan(const Snapshot& snapshot, uint64_t versions_max,
                                   const std::atomic<bool>& cancelled, InputVisitor visit);
  // Serves an attempt on another store.
  absl::StatusOr<InputPage> ReadPage(const internal::v1::JobInputRequest& request,
                                     const std::atomic<bool>& cancelled);

 private:
  // These two run on the loop.
  std::optional<Snapshot> Freeze(const KeyRange& range, Timestamp at);
  bool HasState(GroupId group, uint64_t state_version);

  absl::Status ReportCorruption(const Snapshot& snapshot, const absl::Status& corruption,
                                const std::atomic<bool>& cancelled);

  Loop* const loop_;
  node::Node* const node_;
};

}  // namespace kvd::jobs
