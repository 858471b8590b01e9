// Errors are recognised by their reason, and by their text only if a released store has sent them.
#include "proto/types/error_rules.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "kvd/v1/common.pb.h"
#include "proto/foundation/base/status_message.h"
#include "proto/types/history_error.h"
#include "proto/types/storage_quota.h"

namespace kvd {
namespace {

struct ReleasedError {
  absl::Status status;  // with the text and the detail of 0.4.0
  ErrorReason reason;
};

std::vector<ReleasedError> ReleasedErrors() {
  using enum ErrorReason;
  return {
      {BusyError("user ann is limited to 5 requests per second", 1), kRateLimited},
      {BusyError("the queue is full", 1), kBusy},
      {BusyError("storage quota exceeded: prefix \"q/\" has 9 bytes", 1), kBusy},
      {absl::ResourceExhaustedError("storage quota exceeded: prefix \"q/\" has 9 bytes"),
       kQuotaExceeded},
      {absl::UnavailableError("this store does not know the current rights of users: the "
                              "controller is not responding"),
       kPermissionsUnknown},
      {absl::UnavailableError("cannot connect: Connection refused"), kUnreachable},
      {absl::InvalidArgumentError("request: is empty"), kUnsupported},
      {absl::InvalidArgumentError("operations: no operation given for key \"k\""), kUnsupported},
      {HistoryDiscardedError(Timestamp(1), Timestamp(2), "the cluster was created then"),
       kBeforeCreation},
      {HistoryDiscardedError(Timestamp(1), Timestamp(2)), kLimitExceeded},
      {absl::FailedPreconditionError("cannot read s3://b/o: HTTP 403 InvalidObjectState"),
       kArchived},
      {ConflictError("cannot connect: a key that is limited to ", "locked"), kConflict},
      {absl::NotFoundError("request: a key"), kNone}};
}

absl::Status Received(const absl::Status& error, int reason) {
  v1::Status message;
  EXPECT_TRUE(message.ParseFromString(SerializeStatus(error)));
  message.set_reason(static_cast<v1::Status::Reason>(reason));
  return ParseStatus(message.SerializeAsString());
}

TEST(ErrorRules, TheTextOfAReleasedStoreImpliesTheReason) {
  for (const auto& [status, reason] : ReleasedErrors())
    EXPECT_EQ(ReasonOf(Received(status, 0)), reason) << status;
}

TEST(ErrorRules, AReasonSurvivesRewordingAndTheWire) {
  for (const auto& [status, reason] : ReleasedErrors()) {
    const absl::Status reworded = WithMessage(WithReason(status, reason), "any text");
    EXPECT_EQ(ReasonOf(ParseStatus(SerializeStatus(reworded))), reason) << status;
  }
  const absl::Status busy = BusyError("key \" is limited to \" is locked", 1);
  EXPECT_EQ(ReasonOf(ParseStatus(SerializeStatus(busy))), ErrorReason::kBusy);
}

// Released clients see only the code and the detail, and so do these clients for a later reason.
TEST(ErrorRules, AReasonHasTheRuleOfItsDetailOrCode) {
  constexpr int kLaterReason = 1000;
  for (const auto& [status, reason] : ReleasedErrors()) {
    const ErrorRule known = RuleFor(WithReason(status, reason));
    const ErrorRule derived = RuleFor(Received(WithMessage(status, "any text"), kLaterReason));
    EXPECT_EQ(known.action, derived.action) << status;
    EXPECT_EQ(known.outcome, derived.outcome) << status;
  }
}

TEST(ErrorRules, QuotasAndTheCreationHaveTheirReasons) {
  const absl::Status full = StorageQuota{"q/", 10}.CheckWrite({.live = 10});
  EXPECT_EQ(ReasonOf(full), ErrorReason::kQuotaExceeded);
  EXPECT_TRUE(full.message().substr(0, 22) == "storage quota exceeded") << "0.4.0 parses this";
  EXPECT_EQ(CreationNamedBy(WithMessage(BeforeCreationError(Timestamp(1), Timestamp(2)), "")),
            Timestamp(2));
}

}  // namespace
}  // namespace kvd
