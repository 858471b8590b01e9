// Runs the bulk change of a delete, a restore or an undo.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "kvd/bulk.h"
#include "proto/types/key_range.h"
#include "proto/types/table_descriptor.h"

namespace kvd::backup {

struct AtomicChange {
  KeyRange range;              // the change covers BulkPartsOf(range), which must not be empty
  DescriptorRows descriptors;  // written with the rows; they may lie outside of the range
  bool replace = false;        // deletes all other keys of the range; requires no descriptors
  BulkOptions options;         // without ranges
};

using AddRow = std::function<absl::Status(const BulkRow&)>;
// Passes all rows to `add`. For an exclusive change it is called again, with a later `opened`, if a
// shard has moved.
using ProduceRows = std::function<absl::Status(uint64_t opened, const AddRow& add)>;

// An error of `produce` cancels the change.
absl::StatusOr<BulkResult> RunAtomicChange(Bulk* bulk, const AtomicChange& change,
                                           const ProduceRows& produce);

// For BulkOptions::waiting: prints the cause on standard error.
void PrintWaiting(const absl::Status& conflict);

// CANCELLED if the flag exists and is set.
absl::Status CheckNotCancelled(const std::atomic<bool>* cancel);

// The zero to two parts of the range outside of etcd's keyspace, which takes no bulk changes.
std::vector<KeyRange> BulkPartsOf(const KeyRange& range);
// The rest of the range, if any.
std::optional<KeyRange> EtcdPartOf(const KeyRange& range);

}  // namespace kvd::backup
