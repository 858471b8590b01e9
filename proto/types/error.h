// kvd's typed errors: absl::Status whose payload says what the caller should do. The table is in
// docs/reference/errors.md. Pure: no protobuf header is visible here; the payload's bytes are those
// of kvd.v1.ErrorDetail, so the services pass them on as they are. Thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "proto/foundation/base/ids.h"
#include "proto/types/timestamp.h"

namespace kvd {

enum class ErrorKind {
  kNone,            // no detail: the code alone speaks
  kNotLeader,       // nothing applied; retry at the hint
  kShardMoved,      // nothing applied; refresh routing, retry
  kSessionExpired,  // the outcome of an earlier attempt can no longer be told
  kConflict,        // nothing applied; another owner is in the way
  kLimitExceeded,   // the request is wrong; do not retry
  kOutcomeUnknown,  // may have been applied; retry only with the same writer
  kBusy,            // nothing applied; retry after a delay
  kWrongCluster,    // the request is at the wrong cluster; do not retry
  kCorruption,      // bytes do not match their checksum
  kDiskFull,        // nothing applied; retry once data is deleted or the disk has room
};

// The detail of a status in plain form. Only the fields of its kind are set.
struct ErrorInfo {
  ErrorKind kind = ErrorKind::kNone;
  StoreId leader;
  std::string leader_address;
  Timestamp safe_point;
  Timestamp fresh_token;
  uint64_t retry_after_ms = 0;
  // kShardMoved: the shard's present owner, as far as the refusing store knows.
  ShardId shard;
  Epoch epoch;
  GroupId group;
};

absl::Status NotLeaderError(GroupId group, StoreId leader, std::string_view leader_address);
absl::Status SessionExpiredError(Timestamp safe_point, Timestamp fresh_token);
// `key` is the key in conflict; empty if the conflict is not about one key.
absl::Status ConflictError(std::string_view key, std::string_view why);
// The keys of a write seem to belong to several groups: nothing was applied by this attempt.
// INVALID_ARGUMENT.
absl::Status AcrossGroupsError(std::string_view key, std::string_view why);
// "`field` is `seen` `unit`, the limit is `limit`" as INVALID_ARGUMENT; "it must be at least
// `limit`" if `seen` is below.
absl::Status LimitError(std::string_view field, uint64_t limit, uint64_t seen,
                        std::string_view unit);
// OK, or FAILED_PRECONDITION if the cluster's `version` is below `needed`. The message begins with
// `what_needs`, such as "bulk changes need".
absl::Status CheckClusterVersion(std::string_view what_needs, uint32_t needed, uint32_t version);
absl::Status OutcomeUnknownError(std::string_view why);
absl::Status BusyError(std::string_view what, uint64_t retry_after_ms);
// The disk of the leading `store` is full; with store 0, the disks of too many followers are.
absl::Status DiskFullError(StoreId store, uint64_t free_bytes, uint64_t needed_bytes);
absl::Status WrongClusterError(ClusterId ours, ClusterId named);
// The peer has our cluster id but belongs to another cluster; `why` tells how that is known.
absl::Status StrangerError(ClusterId ours, std::string_view why);
absl::Status CorruptionError(std::string_view what, std::string_view key);
// The key belongs to no shard that this group serves. `now` names its owner, if that is known.
absl::Status ShardMovedError(std::string_view why, const ErrorInfo& now = {});

ErrorInfo InfoOf(const absl::Status& status);

// The type under which the detail is attached, as in google.protobuf.Any.
inline constexpr char kErrorDetailUrl[] = "type.googleapis.com/kvd.v1.ErrorDetail";

// Text forms for the gRPC trailer `grpc-status-details-bin`.
std::string SerializeStatus(const absl::Status& status);
// Never OK: INTERNAL if the bytes are no kvd.v1.Status of a failure.
absl::Status ParseStatus(std::string_view bytes);

}  // namespace kvd
