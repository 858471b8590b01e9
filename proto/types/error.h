// kvd's typed errors: an absl::Status with a reason, and perhaps a detail with its parameters. See
// docs/reference/errors.md. Pure and thread-safe. No protobuf header is visible here.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "proto/foundation/base/ids.h"
#include "proto/types/timestamp.h"

namespace kvd {

// As kvd.v1.Status.Reason. error_rules.h has the action for each one.
enum class ErrorReason : uint8_t {
  kNone,
  kNotLeader,
  kShardMoved,
  kSessionExpired,
  kConflict,
  kLimitExceeded,
  kOutcomeUnknown,
  kBusy,
  kWrongCluster,
  kCorruption,
  kDiskFull,
  kRateLimited,
  kQuotaExceeded,
  kPermissionsUnknown,
  kUnreachable,
  kUnsupported,
  kBeforeCreation,
  kArchived,
  kReadOnly,
  kReplaced,
};

// The reason and the detail of a status. Only the fields of that detail are set.
struct ErrorInfo {
  ErrorReason reason = ErrorReason::kNone;
  StoreId leader;
  std::string leader_address;
  Timestamp safe_point;  // also the oldest timestamp that a HistoryLimitError names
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
absl::Status QuotaError(std::string_view why);
// INVALID_ARGUMENT: the request, or one of its operations, is empty or of a later version.
absl::Status UnsupportedError(std::string_view why);
// OUT_OF_RANGE, with a LimitExceeded detail.
absl::Status HistoryLimitError(std::string_view why, std::string_view field, Timestamp oldest = {},
                               Timestamp asked = {});

absl::Status WithReason(absl::Status error, ErrorReason reason);
ErrorReason ReasonOf(const absl::Status& status);
ErrorInfo InfoOf(const absl::Status& status);

// Text forms for the gRPC trailer `grpc-status-details-bin`.
std::string SerializeStatus(const absl::Status& status);
// Never OK: INTERNAL if the bytes are no kvd.v1.Status of a failure.
absl::Status ParseStatus(std::string_view bytes);

}  // namespace kvd
