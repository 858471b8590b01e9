// The reads of this store's attempts: input rows from local or remote replicas, and the shuffle
// files of other stores.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "mapreduce/runner/cluster_data.h"
#include "server/daemon/job_host/local_input.h"
#include "server/daemon/job_host/remote_input.h"
#include "server/node/node.h"

namespace kvd::jobs {

// Bytes of the keys and values that attempts have read, by source.
struct InputBytes {
  std::atomic<uint64_t> local{0};
  std::atomic<uint64_t> remote{0};
  std::atomic<uint64_t> scan{0};
};

class ClusterReader : public ClusterData {
 public:
  // Both outlive it and its calls.
  ClusterReader(Loop* loop, node::Node* node, StoreId self)
      : loop_(loop),
        node_(node),
        local_(loop, node),
        remote_(std::make_shared<RemoteInput>(loop, node, self)) {}

  LocalInput& local() { return local_; }
  const InputBytes& input_bytes() const { return input_bytes_; }

  absl::Status Read(const KeyRange& range, Timestamp at, const std::atomic<bool>& cancelled,
                    const RowSink& sink) override;
  absl::Status ReadCounting(const KeyRange& range, Timestamp at, const std::atomic<bool>& cancelled,
                            const RowSink& sink, uint64_t* temporary_rows) override;
  absl::Status ReadKeys(std::span<const std::string> keys, Timestamp at,
                        const std::atomic<bool>& cancelled, const RowSink& sink) override;
  // As of now, at most so many rows.
  absl::Status ReadFirst(const KeyRange& range, uint64_t rows, const std::atomic<bool>& cancelled,
                         const RowSink& sink);
  absl::StatusOr<std::string> FetchPart(StoreId store, const AttemptId& attempt, uint32_t partition,
                                        uint64_t offset, uint64_t bytes_max,
                                        const std::atomic<bool>& cancelled) override;

 private:
  class Batch;
  // These three read the first part of the range, and return its end.
  absl::StatusOr<std::string> ReadLocal(const LocalInput::Snapshot& snapshot,
                                        const std::atomic<bool>& cancelled, Batch* batch);
  absl::StatusOr<std::string> ReadRemote(const KeyRange& range, Timestamp at,
                                         const std::atomic<bool>& cancelled, Batch* batch);
  // Unlike a replica's snapshot, a scan waits for locks and moves, and every release serves it.
  absl::StatusOr<std::string> ScanShard(const KeyRange& range, Timestamp at,
                                        const std::atomic<bool>& cancelled, Batch* batch);
  absl::Status ReadPages(const v1::ScanRequest& request, const std::atomic<bool>& cancelled,
                         Batch* batch);
  absl::StatusOr<v1::MultiGetResponse> MultiGet(std::span<const std::string> keys, Timestamp at,
                                                const std::atomic<bool>& cancelled);
  LoopCall<InputPage> FetchPage(const KeyRange& range, Timestamp at);

  Loop* const loop_;
  node::Node* const node_;
  LocalInput local_;
  const std::shared_ptr<RemoteInput> remote_;
  InputBytes input_bytes_;
};

}  // namespace kvd::jobs
