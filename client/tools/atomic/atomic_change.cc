#include "client/tools/atomic/atomic_change.h"

#include <algorithm>
#include <iostream>

#include "proto/types/etcd_keyspace.h"
#include "proto/types/own_keys.h"

namespace kvd::backup {
namespace {

// A range for each table, because the user may lack the permission for the keys between them.
// Beyond the limit on ranges, the last one is extended.
std::vector<BulkRange> RangesOf(const AtomicChange& change) {
  constexpr size_t kDescriptorRangesMax = 60;
  std::vector<KeyRange> descriptors;
  for (const auto& [key, value] : change.descriptors) {
    if (change.range.Contains(key)) continue;
    bool follows = !descriptors.empty() && TableOfKey(key) == TableOfKey(descriptors.back().start);
    if (!follows && descriptors.size() < kDescriptorRangesMax) descriptors.push_back({key, ""});
    descriptors.back().end = key + '\0';
  }
  std::vector<BulkRange> ranges;
  for (const KeyRange& keys : descriptors) {
    for (const KeyRange& part : Without(keys, change.range))
      ranges.push_back({part.start, part.end});
  }
  for (const KeyRange& part : BulkPartsOf(change.range))
    ranges.push_back({part.start, part.end, change.replace});
  return ranges;
}

absl::StatusOr<BulkResult> AttemptChange(Bulk* bulk, const AtomicChange& change,
                                         const ProduceRows& produce) {
  BulkOptions options = change.options;
  options.ranges = RangesOf(change);
  options.waiting = PrintWaiting;
  auto created = bulk->NewWriter(std::move(options));
  if (!created.ok()) return created.status();
  kvd::BulkWriter* writer = created->get();
  absl::Status status =
      produce(writer->opened(), [writer](const BulkRow& row) { return writer->Add(row); });
  for (const auto& [key, value] : change.descriptors) {
    if (status.ok()) status = value ? writer->Put(key, *value) : writer->Delete(key);
  }
  if (!status.ok()) return status;
  return writer->Commit();
}

}  // namespace

absl::StatusOr<BulkResult> RunAtomicChange(Bulk* bulk, const AtomicChange& change,
                                           const ProduceRows& produce) {
  constexpr int kAttemptsMax = 10;
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<BulkResult> result = AttemptChange(bulk, change, produce);
    if (!IsBulkStale(result.status()) || attempt == kAttemptsMax) return result;
  }
}

void PrintWaiting(const absl::Status& conflict) {
  std::cerr << "kvctl: waiting: " << conflict.message()
            << " (a change whose client has exited ends after 30 s)\n";
}

absl::Status CheckNotCancelled(const std::atomic<bool>* cancel) {
  if (cancel == nullptr || !*cancel) return absl::OkStatus();
  return absl::CancelledError("the change was cancelled");
}

std::vector<KeyRange> BulkPartsOf(const KeyRange& range) {
  if (range.Empty() || IsOwnKey(range.start)) return {};
  return Without(range, EtcdRegion());
}

std::optional<KeyRange> EtcdPartOf(const KeyRange& range) {
  if (!range.Overlaps(EtcdRegion())) return std::nullopt;
  return range.Intersection(EtcdRegion());
}

}  // namespace kvd::backup
