#include "client/tools/history/diff.h"

#include "client/tools/history/range_comparison.h"

namespace kvd::history {

absl::StatusOr<uint64_t> Diff(HistoryReader* reader, const KeyRange& range, uint64_t since,
                              uint64_t until, const TakeDifference& take) {
  RangeComparison comparison(reader, range, since);
  absl::Status status = until == 0 ? comparison.AdvanceToNow() : comparison.Advance(until);
  if (!status.ok()) return status;
  status = comparison.ForEach([&take](const ChangedKey& changed) {
    Difference difference;
    difference.key = changed.key;
    if (changed.before) difference.before = changed.before->value;
    if (changed.after) difference.after = changed.after->value;
    if (difference.before != difference.after) take(difference);
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  return comparison.until();
}

}  // namespace kvd::history
