// A store's copy of the record of the cluster's history. Decides whether the history covers a
// client's timestamp or resume token. See docs/internals/replication/history-identity.md.
// Immutable.
#pragma once

#include "absl/status/status.h"
#include "kvd/internal/v1/history.pb.h"
#include "proto/items/kv_operations.h"
#include "proto/types/change_point.h"
#include "proto/types/key_range.h"

namespace kvd::service {

// Errors for timestamps and positions are OUT_OF_RANGE: the client must read the keys again.
class HistoryView {
 public:
  // Accepts everything: the store has no copy yet, or the cluster is below version 15.
  HistoryView() = default;
  explicit HistoryView(internal::v1::HistoryRecord record) : record_(std::move(record)) {}

  const internal::v1::HistoryRecord& record() const { return record_; }
  // For new resume tokens; empty without a copy.
  watch::HistoryName name() const;

  // For a timestamp that names no history.
  absl::Status CheckTimestamp(const KeyRange& range, Timestamp at) const;
  // Checks the timestamps of a snapshot read, and of a write's conditions on ranges. Refuses a
  // retry from before a forced promotion with SessionExpired. Requires: the item has a header.
  absl::Status CheckRequest(const RequestItem& item) const;
  // For a watcher that has received the changes up to `resolved` under this name. `start`: the
  // timestamp at which it began without a named position, or else 0.
  absl::Status CheckPosition(const KeyRange& range, const watch::HistoryName& name,
                             Timestamp resolved, Timestamp start) const;
  // The highest timestamp, at most `upto`, up to which the named history equals this one; 0: none.
  Timestamp CommonUpto(const watch::HistoryName& name, Timestamp upto) const;
  // Refuses a read of a named etcd keyspace before its creation, which would show the keys of an
  // earlier keyspace with that name. Ranges that extend beyond the keyspaces pass.
  absl::Status CheckKeyspaceAge(const KeyRange& range, Timestamp at) const;

 private:
  const internal::v1::HistoryAncestor* FindAncestor(uint64_t nonce) const;
  bool HasMark(Timestamp mark) const;
  // Whether CheckTimestamp can fail for any range.
  bool IsDoubtful(Timestamp at) const;

  internal::v1::HistoryRecord record_;
};

}  // namespace kvd::service
