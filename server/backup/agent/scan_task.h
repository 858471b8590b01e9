// Reads more of a part from this store's replicas, and saves or hashes the rows. The task ends
// after a bounded amount, or at the first key that no replica here serves, and returns its
// position.
#pragma once

#include <optional>

#include "proto/foundation/runtime/loop.h"
#include "server/backup/agent/local_replicas.h"
#include "server/backup/agent/part_writer.h"
#include "server/backup/agent/task.h"

namespace kvd::backup {

class ScanTask : public Task {
 public:
  // `request` is a Copy, or a Hash of the cluster, which ignores `archive`. `loop` and `replicas`
  // outlive the calls on the loop.
  ScanTask(Loop* loop, const LocalReplicas* replicas, const TaskRequest& request, Archive archive);

  absl::StatusOr<bool> BeforeStep() override;
  absl::StatusOr<uint64_t> Step() override;
  absl::Status AfterStep(const absl::Status& status) override;

 private:
  KeyRange Remaining() const;
  absl::StatusOr<uint64_t> Read();

  Loop* const loop_;
  const LocalReplicas* const replicas_;
  const Timestamp after_;  // 0: reads the live keys
  const Timestamp at_;
  const uint64_t step_bytes_;
  const MonotonicTime began_;
  internal::v1::BackupPart& part_ = *result_.mutable_part();
  std::optional<PartWriter> writer_;
  std::optional<ReplicaView> view_;
  std::optional<ReplicaView::Source> unconfirmed_;
  MonotonicTime advanced_at_;
  MonotonicTime next_clock_request_ = kLongAgo;
  uint64_t bytes_ = 0;
  bool advanced_ = false;
  bool closing_ = false;  // the next step is the last, and reads nothing
};

}  // namespace kvd::backup
