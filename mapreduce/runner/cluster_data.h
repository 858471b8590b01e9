// What attempts read of the cluster: rows of the input, and what maps left on other stores.
// Implemented by the store, and by tests over rows in memory.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <span>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/types.h"
#include "mapreduce/interface/function.h"
#include "proto/foundation/base/ids.h"
#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd::jobs {

// Thread-safe; its calls block, and end with CANCELLED soon after `cancelled` is set.
class ClusterData {
 public:
  using RowSink = std::function<absl::Status(std::span<const mapreduce::Record>)>;

  virtual ~ClusterData() = default;

  // Gives `sink` the live rows of the range as of `at`, in key order, in batches of about 256 KiB,
  // which need to stay only while it is called. Ends with the sink's first error, as it is.
  // UNAVAILABLE: try again later; the caller goes on behind the last row that it was given.
  virtual absl::Status Read(const KeyRange& range, Timestamp at, const std::atomic<bool>& cancelled,
                            const RowSink& sink) = 0;

  // As Read; adds to `temporary_rows` the rows given to `sink` that have a TTL or a lease.
  virtual absl::Status ReadCounting(const KeyRange& range, Timestamp at,
                                    const std::atomic<bool>& cancelled, const RowSink& sink,
                                    uint64_t* /*temporary_rows*/) {
    return Read(range, at, cancelled, sink);
  }

  // As Read, for the rows with these keys, which ascend.
  virtual absl::Status ReadKeys(std::span<const std::string> keys, Timestamp at,
                                const std::atomic<bool>& cancelled, const RowSink& sink) {
    absl::Status status;
    for (size_t i = 0; i < keys.size() && status.ok(); ++i)
      status = Read({keys[i], keys[i] + '\0'}, at, cancelled, sink);
    return status;
  }

  // What ThreadRunner::ReadPart gives on that store, with its status. NOT_FOUND: the file is not
  // there; DATA_LOSS: it is damaged. With any other error the store could not be reached: it is
  // asked again, and after some seconds given up.
  virtual absl::StatusOr<std::string> FetchPart(StoreId store, const AttemptId& attempt,
                                                uint32_t partition, uint64_t offset,
                                                uint64_t bytes_max,
                                                const std::atomic<bool>& cancelled) = 0;
};

}  // namespace kvd::jobs
