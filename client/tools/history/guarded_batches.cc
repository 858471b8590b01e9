#include "client/tools/history/guarded_batches.h"

#include "proto/foundation/base/limits.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::history {

absl::Status GuardedBatches::Add(const BulkRow& row) {
  constexpr size_t kBatchBytesMax = 4 << 20;
  std::string key(row.key);
  size_t bytes = key.size() + row.value.size();
  bool next_keyspace = !batch_.empty() && KeyspaceOfKey(key) != KeyspaceOfKey(batch_.back().key);
  if (next_keyspace || batch_.size() == kSmallBatchOperationsMax ||
      batch_bytes_ + bytes > kBatchBytesMax) {
    absl::Status sent = Send(key);
    if (!sent.ok()) return sent;
  }
  batch_bytes_ += bytes;
  batch_.push_back(row.deletes ? Operation::Delete(key)
                               : Operation::Put(key, std::string(row.value)));
  return absl::OkStatus();
}

absl::Status GuardedBatches::Send(const std::string& end) {
  if (batch_.empty()) return absl::OkStatus();
  WriteOptions options;
  options.conditions = {Condition::Unchanged(rest_.start, end, unchanged_since_)};
  auto applied = client_->Batch(batch_, options);
  if (!applied.ok()) return applied.status();
  if (!applied->conditions_held)
    return absl::AbortedError("other clients keep changing the range in etcd's keyspace");
  if (first_version_ == 0) first_version_ = applied->version;
  for (const Operation& operation : batch_)
    ++(operation.type == Operation::Type::kDelete ? deleted_ : written_);
  rest_.start = end;
  batch_.clear();
  batch_bytes_ = 0;
  return absl::OkStatus();
}

}  // namespace kvd::history
