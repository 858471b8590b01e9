#include "server/cluster/bulk/undo_window.h"

#include <algorithm>

namespace kvd::node {
namespace {

using UndoInterval = internal::v1::BulkUndoRecord::Interval;

constexpr int kIntervalsPerWindow = 64;

bool HasClosed(const UndoInterval& interval, uint64_t window_seconds, Timestamp now) {
  return window_seconds == 0 ||
         MillisOf(Timestamp(interval.last())) + window_seconds * 1000 < MillisOf(now);
}

}  // namespace

void AddToUndoWindow(Timestamp committed, uint64_t window_seconds, Timestamp now,
                     internal::v1::BulkUndoRecord* record) {
  auto* all = record->mutable_intervals();
  auto closed = [&](const UndoInterval& one) { return HasClosed(one, window_seconds, now); };
  all->erase(std::remove_if(all->begin(), all->end(), closed), all->end());
  if (window_seconds == 0) return;
  uint64_t width_ms = window_seconds * 1000 / kIntervalsPerWindow;
  // The number alone matters only after the setting has changed.
  bool extends = !all->empty() &&
                 (all->size() >= 2 * kIntervalsPerWindow ||
                  MillisOf(committed) <= MillisOf(Timestamp(all->rbegin()->first())) + width_ms);
  if (!extends) all->Add()->set_first(committed.value());
  UndoInterval& newest = *all->rbegin();
  newest.set_first(std::min(newest.first(), committed.value()));
  newest.set_last(std::max(newest.last(), committed.value()));
}

Timestamp UndoWindowStart(const internal::v1::BulkUndoRecord& record, uint64_t window_seconds,
                          Timestamp now) {
  Timestamp start = kTimestampMax;
  for (const UndoInterval& interval : record.intervals()) {
    if (!HasClosed(interval, window_seconds, now))
      start = std::min(start, Timestamp(interval.first() - 1));
  }
  return start;
}

}  // namespace kvd::node
