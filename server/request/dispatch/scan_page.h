// One page of a scan, from the versions of one group. Pure but for the reader.
#pragma once

#include "server/group/etcd/keyspace.h"
#include "server/request/protocol/translate.h"
#include "server/storage/mvcc/empty_ranges.h"

namespace kvd::service {

// What a page is read from.
struct ScanSource {
  storage::MvccReader reader;
  Timestamp at;
  // Ranges without a live key, which the scan skips; may be null.
  storage::EmptyRanges* empty = nullptr;
  // No version lies above `at`. Only then are ranges that the scan finds empty added to `empty`.
  bool newest = false;
  // Has the leases of etcd's keys, for a request with `own_keys`; may be null.
  const etcd::Keyspace* etcd = nullptr;
};

// Fills rows, count, done, and where the next page begins. Bounded in bytes, rows and versions
// looked at, so that the loop gets its turn. `range` is a part of the request's range.
absl::Status FillPage(const v1::ScanRequest& request, const KeyRange& range,
                      const ScanSource& source, v1::ScanResponse* page);

}  // namespace kvd::service
