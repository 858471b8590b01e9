// Divides a restore among the stores, from the manifests and a few frames of its chain.
#pragma once

#include <optional>
#include <vector>

#include "client/tools/backup/contents.h"
#include "client/tools/backup/restore.h"
#include "kvd/internal/v1/restore.pb.h"

namespace kvd::backup {

class LoadPlan {
 public:
  // `chain` was written by the stores, and outlives it.
  LoadPlan(const std::vector<Link>& chain, const KeyRange& range);

  // Whether the range has enough data that kvctl should not read it.
  bool is_large() const { return parts_ > 1; }
  // False if the stores would read the incremental backups so often that kvctl is faster.
  bool is_efficient() const;
  // As ReadContents, but estimates the keys outside of etcd's keyspace, and does not check them.
  absl::StatusOr<Contents> EstimateContents(uint64_t at) const;
  // Sets the record's source and parts. False if the descriptors are too large for it.
  bool Fill(const RestoreOptions& options, const DescriptorRows& descriptors,
            internal::v1::RestoreRecord* record) const;

 private:
  const std::vector<Link>& chain_;
  const KeyRange range_;
  client::KeySample sample_;     // of the first keys of objects
  std::vector<uint64_t> bytes_;  // by link: of the objects that begin in the range
  uint64_t parts_ = 1;
};

}  // namespace kvd::backup
