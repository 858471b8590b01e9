// The action that a caller takes after each error. The table is that of docs/reference/errors.md,
// to which the conformance suite holds the clients of all languages. Pure.
#pragma once

#include "proto/types/error.h"

namespace kvd {

enum class ErrorAction {
  kFail,
  kRedirect,  // correct the routing, and retry
  kTryAnotherStore,
  kWait,        // retry after the delay in the detail
  kRepeat,      // retry if the request is idempotent or has a writer
  kRenewToken,  // begin again with the token in the detail, unless an attempt may have been applied
};

// What an error implies about a write.
enum class WriteOutcome {
  kNotApplied,  // by this attempt
  kUnknown,
  kFinal,  // no attempt was applied, and all attempts get this error
};

struct ErrorRule {
  ErrorAction action = ErrorAction::kFail;
  WriteOutcome outcome = WriteOutcome::kNotApplied;
};

inline ErrorRule RuleFor(const absl::Status& error) {
  using enum ErrorAction;
  switch (ReasonOf(error)) {
    case ErrorReason::kNotLeader:
    case ErrorReason::kShardMoved: return {kRedirect};
    case ErrorReason::kPermissionsUnknown:
    case ErrorReason::kUnreachable: return {kTryAnotherStore};
    case ErrorReason::kBusy:
    case ErrorReason::kRateLimited: return {kWait};
    case ErrorReason::kOutcomeUnknown: return {kRepeat, WriteOutcome::kUnknown};
    case ErrorReason::kSessionExpired: return {kRenewToken};
    case ErrorReason::kConflict:
    case ErrorReason::kLimitExceeded:
    case ErrorReason::kWrongCluster:
    case ErrorReason::kCorruption:
    case ErrorReason::kDiskFull:
    case ErrorReason::kQuotaExceeded:
    case ErrorReason::kBeforeCreation: return {kFail};
    case ErrorReason::kUnsupported:
    case ErrorReason::kReadOnly:
    case ErrorReason::kReplaced:
    case ErrorReason::kArchived: return {kFail, WriteOutcome::kFinal};
    case ErrorReason::kNone: break;
  }
  switch (error.code()) {
    case absl::StatusCode::kUnavailable: return {kTryAnotherStore};
    case absl::StatusCode::kDeadlineExceeded: return {kTryAnotherStore, WriteOutcome::kUnknown};
    case absl::StatusCode::kUnknown: return {kRepeat, WriteOutcome::kUnknown};
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kOutOfRange: return {kFail, WriteOutcome::kFinal};
    default: return {kFail};
  }
}

inline ErrorAction ActionFor(const absl::Status& error) { return RuleFor(error).action; }

// Whether the same request may succeed later, if it is idempotent or has a writer.
inline bool IsRetryable(const absl::Status& error) {
  return ActionFor(error) != ErrorAction::kFail && ActionFor(error) != ErrorAction::kRenewToken;
}

// Whether another store may succeed at once.
inline bool ShouldChangeStore(const absl::Status& error) {
  const ErrorAction action = ActionFor(error);
  return action == ErrorAction::kRedirect || action == ErrorAction::kTryAnotherStore;
}

// Whether a stream of reads may resume. gRPC also reports a broken stream with these two codes.
inline bool IsResumable(const absl::Status& error) {
  return IsRetryable(error) || absl::IsCancelled(error) || absl::IsResourceExhausted(error);
}

}  // namespace kvd
