// Reads one page of a round from the leader of a primary's group: from the changes in memory if
// they reach back far enough, and otherwise as a backup reads its rows.
#pragma once

#include <optional>

#include "server/backup/agent/local_replicas.h"
#include "server/backup/agent/task.h"
#include "server/cluster/standby/spans.h"

namespace kvd::backup {

class VersionScan : public Task {
 public:
  // `loop` and `replicas` outlive the calls on the loop.
  VersionScan(Loop* loop, const LocalReplicas* replicas, const TaskRequest& request);

  absl::StatusOr<bool> BeforeStep() override;
  absl::StatusOr<uint64_t> Step() override;
  absl::Status AfterStep(const absl::Status& status) override;

 private:
  // False: the group has not settled the round's timestamp yet.
  absl::StatusOr<bool> Open(shard::DataGroup& group);
  // Nothing if the changes in memory are incomplete, or do not fit the page.
  std::optional<std::string> RecentRows(const shard::DataGroup& group) const;
  // False: the page has no room for rows.
  bool AddLeases();
  absl::StatusOr<uint64_t> ReadSpans();
  void AddFrame(std::string_view rows);

  Loop* const loop_;
  const LocalReplicas* const replicas_;
  const GroupId group_;
  const internal::v1::VersionRequest request_;
  const MonotonicTime began_;
  internal::v1::VersionPage& page_ = *result_.add_pages();
  node::Spans served_;
  ReplicaView view_;
  uint64_t expiring_ms_ = 0;
  bool keyspace_ = false;
  std::optional<std::string> recent_;
  RowCompressor compressor_;
};

}  // namespace kvd::backup
