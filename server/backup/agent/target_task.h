// The tasks that only access the target and the keys, in one step.
#pragma once

#include "proto/archive/archive.h"
#include "server/backup/agent/task.h"

namespace kvd::backup {

class TargetTask : public Task {
 public:
  // `marker` is this cluster's, with a new token.
  TargetTask(TaskRequest request, Archive archive, internal::v1::TargetMarker marker)
      : request_(std::move(request)), archive_(std::move(archive)), marker_(std::move(marker)) {}

  absl::StatusOr<uint64_t> Step() override;

 private:
  absl::Status Run();
  absl::Status SaveHashes(const TaskRequest::SaveHashes& request) const;
  absl::Status Prune(const TaskRequest::Prune& request);
  absl::Status List(const TaskRequest::List& request);
  absl::Status SetData(absl::StatusOr<std::string> data);

  const TaskRequest request_;
  const Archive archive_;
  const internal::v1::TargetMarker marker_;
};

}  // namespace kvd::backup
