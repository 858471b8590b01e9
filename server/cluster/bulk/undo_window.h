// The history that the cluster keeps so that recent bulk changes can be undone. Pure.
#pragma once

#include "kvd/internal/v1/bulk_store.pb.h"
#include "proto/types/timestamp.h"

namespace kvd::node {

// Adds a commit, and removes those whose window has closed. The record stays small: history may be
// kept for 1/64 of the window longer than necessary.
void AddToUndoWindow(Timestamp committed, uint64_t window_seconds, Timestamp now,
                     internal::v1::BulkUndoRecord* record);

// The highest safe point at which all changes of the window can be undone.
Timestamp UndoWindowStart(const internal::v1::BulkUndoRecord& record, uint64_t window_seconds,
                          Timestamp now);

}  // namespace kvd::node
