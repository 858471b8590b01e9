// Reads etcd's keys from the versions of their group. Cheap to make; lives on the group's loop.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "etcd/mvcc.pb.h"
#include "proto/types/key_range.h"
#include "server/group/etcd/keyspace.h"
#include "server/group/etcd/stamp.h"
#include "server/storage/mvcc/mvcc_reader.h"
#include "server/storage/mvcc/row_cache.h"

namespace kvd::etcd {

// kvd's key for one of etcd's.
std::string StoredKey(std::string_view prefix, std::string_view key);
// kvd's range for etcd's `key` and `range_end`. It may be empty.
KeyRange StoredRange(std::string_view prefix, std::string_view key, std::string_view range_end);

// A live key. The views are valid during the call that gets it.
struct Row {
  std::string_view key;  // with kvd's prefix
  Stamp stamp;
  std::string_view value;
  // Set through kvd's own API, and invisible in etcd's. As in storage::Version.
  Timestamp expiry = {};

  void Fill(mvccpb::KeyValue* out, bool keys_only = false) const;
};
// False ends the scan.
using RowVisitor = absl::FunctionRef<bool(const Row&)>;

// A range, and the revision at which a request reads it.
struct RangeAt {
  const KeyRange& range;
  int64_t revision;  // 0 or less: the newest
  Timestamp at;      // of the revision
};
// Visits the live keys of a range in order.
using RangeScanner = absl::FunctionRef<absl::Status(const RangeAt&, RowVisitor)>;

class KeyspaceReader {
 public:
  // `now` is at or above every version. `rows` may be null. All given outlive the reader.
  KeyspaceReader(const storage::View* view, GroupId group, const Keyspace* keyspace,
                 storage::RowCache* rows, Timestamp now)
      : view_(view), group_(group), keyspace_(keyspace), rows_(rows), now_(now) {}

  const Keyspace& keyspace() const { return *keyspace_; }
  const std::string& prefix() const { return keyspace_->prefix; }
  GroupId group() const { return group_; }
  Timestamp now() const { return now_; }

  // The timestamp of a revision; of 0 or less, now(). Refuses one that is compacted or to come.
  absl::StatusOr<Timestamp> TimestampOf(int64_t revision) const;
  // KeyIndex::dead_bytes as of a revision that can be read.
  absl::StatusOr<uint64_t> DeadBytesAt(int64_t revision) const;
  // ChargedBytes of a key, which has no prefix, according to the index; 0 if it is not there.
  absl::StatusOr<uint64_t> IndexedBytesOf(std::string_view key) const;
  // Visits the live keys of a range in order. Gives the key to go on at if `examined_max` versions
  // have ended the scan; see storage::ScanOptions.
  absl::StatusOr<std::optional<std::string>> Scan(const KeyRange& range, Timestamp at,
                                                  RowVisitor visit, uint64_t examined_max = 0,
                                                  uint64_t examined_unit_bytes = 0,
                                                  bool fill_cache = true) const;
  // Visits the keys of a lease in order, without kvd's prefix, until `visit` returns false.
  absl::Status ScanLease(int64_t lease, absl::FunctionRef<bool(std::string_view)> visit) const;

 private:
  // The first record of a revision, without its views.
  absl::StatusOr<EventRecord> FirstRecordOf(int64_t revision) const;

  const storage::View* const view_;
  const GroupId group_;
  const Keyspace* const keyspace_;
  storage::RowCache* const rows_;
  const Timestamp now_;
};

}  // namespace kvd::etcd
