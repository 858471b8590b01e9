// The only place that recognises kvd's errors by their text. Stores before 0.5.0 send no reason,
// and the records of the released formats keep only the text of an error. Pure.
#pragma once

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "proto/types/error.h"

namespace kvd {

// Stored records contain these two texts, so new messages must have them too.
inline constexpr char kQuotaRefusalText[] = "storage quota exceeded: ";
inline constexpr char kHashDifferenceText[] = " differs between the backup (";

inline bool RecordsQuotaRefusal(absl::string_view text) {
  return absl::StartsWith(text, kQuotaRefusalText);
}
inline bool RecordsHashDifference(absl::string_view text) {
  return absl::StrContains(text, kHashDifferenceText);
}

// Adds the reason that the text implies, to an error that has arrived without one.
inline absl::Status WithReleasedReason(const absl::Status& error) {
  using Code = absl::StatusCode;
  using enum ErrorReason;
  static constexpr struct {
    Code code;
    ErrorReason detail;
    bool (*matches)(absl::string_view message, absl::string_view text);
    const char* text;
    ErrorReason reason;
  } kTexts[] = {
      {Code::kResourceExhausted, kBusy, absl::StrContains, " is limited to ", kRateLimited},
      {Code::kResourceExhausted, kNone, absl::StartsWith, kQuotaRefusalText, kQuotaExceeded},
      {Code::kUnavailable, kNone, absl::StrContains, "current rights of users",
       kPermissionsUnknown},
      {Code::kUnavailable, kNone, absl::StartsWith, "cannot connect: ", kUnreachable},
      {Code::kInvalidArgument, kNone, absl::StartsWith, "request: ", kUnsupported},
      {Code::kInvalidArgument, kNone, absl::StrContains, ": no operation given", kUnsupported},
      {Code::kOutOfRange, kLimitExceeded, absl::StrContains, "was created then", kBeforeCreation},
      {Code::kFailedPrecondition, kNone, absl::StrContains, "403 InvalidObjectState", kArchived}};
  for (const auto& row : kTexts) {
    if (error.code() == row.code && ReasonOf(error) == row.detail &&
        row.matches(error.message(), row.text))
      return WithReason(error, row.reason);
  }
  return error;
}

}  // namespace kvd
