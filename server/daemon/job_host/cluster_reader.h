// What attempts on this store read of the cluster: rows from a replica here, on the attempt's own
// thread, or page by page from wherever they are; and pieces of other stores' files.
#pragma once

#include <memory>

#include "mapreduce/runner/cluster_data.h"
#include "server/node/node.h"
#include "server/storage/mvcc/staged_overlay_before_v15.h"

namespace kvd::jobs {

class ClusterReader : public ClusterData {
 public:
  // Both outlive it and its calls.
  ClusterReader(Loop* loop, node::Node* node) : loop_(loop), node_(node) {}

  absl::Status Read(const KeyRange& range, Timestamp at, const std::atomic<bool>& cancelled,
                    const RowSink& sink) override;
  absl::Status ReadCounting(const KeyRange& range, Timestamp at, const std::atomic<bool>& cancelled,
                            const RowSink& sink, uint64_t* temporary_rows) override;
  // As of now, at most so many rows.
  absl::Status ReadFirst(const KeyRange& range, uint64_t rows, const std::atomic<bool>& cancelled,
                         const RowSink& sink);
  absl::StatusOr<std::string> FetchPart(StoreId store, const AttemptId& attempt, uint32_t partition,
                                        uint64_t offset, uint64_t bytes_max,
                                        const std::atomic<bool>& cancelled) override;

 private:
  // The beginning of a range as a replica here has it; nothing, if none does.
  struct Local {
    KeyRange range;
    std::shared_ptr<storage::View> view;
    GroupId group;
    storage::StagedOverlay overlay;
    uint64_t state_version = 0;
  };
  std::optional<Local> Open(const KeyRange& range, Timestamp at);
  // Whether the replica's state is still the one that was read.
  bool IsSame(GroupId group, uint64_t state_version);
  class Batch;
  absl::Status ReadLocal(const Local& local, Timestamp at, const std::atomic<bool>& cancelled,
                         Batch* batch);
  absl::Status TellDamage(const Local& local, const absl::Status& damage,
                          const std::atomic<bool>& cancelled);
  // Up to where the shard that the range begins in ends: gives that key.
  absl::StatusOr<std::string> ReadRemote(const KeyRange& range, Timestamp at,
                                         const std::atomic<bool>& cancelled, Batch* batch);
  absl::Status ReadPages(const v1::ScanRequest& request, const std::atomic<bool>& cancelled,
                         Batch* batch);

  Loop* const loop_;
  node::Node* const node_;
};

}  // namespace kvd::jobs
