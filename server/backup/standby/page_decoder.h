// Turns the primary's pages into the rows that a standby's group writes. Blocks, so it runs on a
// worker.
#pragma once

#include <string>
#include <vector>

#include "server/cluster/standby/spans.h"
#include "server/group/etcd/lease_buckets.h"
#include "server/group/state/shard_codec.h"
#include "server/storage/mvcc/mvcc_reader.h"

namespace kvd::backup {

class PageDecoder {
 public:
  // For a snapshot, `local` reads the standby's group and outlives the decoder; otherwise it is
  // null.
  PageDecoder(const storage::MvccReader* local, Timestamp at) : local_(local), at_(at) {}

  // With a snapshot, it also deletes the local keys that the page does not have. INTERNAL if the
  // page is corrupt or contradicts the local keys; DATA_LOSS if those are corrupt.
  absl::Status Add(const internal::v1::VersionPage& page);

  // Instead of Add: takes a snapshot page of the group's own keys, and saves its versions at `at`.
  absl::Status Save(const internal::v1::VersionPage& page, const etcd::LeaseTtls& leases);

  // Each fits a log entry.
  std::vector<std::string> TakeChunks() { return std::move(chunks_); }
  // The parts of a snapshot that had too many deletes, and must be requested again.
  const node::Spans& postponed() const { return postponed_; }
  uint64_t bytes() const { return bytes_; }

 private:
  void AddRow(const shard::ShardRow& row);
  // `rows`: of the primary, in key order.
  absl::Status DeleteOthers(const KeyRange& range, const std::vector<shard::ShardRow>& rows);

  const storage::MvccReader* const local_;
  const Timestamp at_;
  std::vector<std::string> chunks_;
  node::Spans postponed_;
  uint64_t bytes_ = 0;
  uint64_t deleted_bytes_ = 0;
};

}  // namespace kvd::backup
