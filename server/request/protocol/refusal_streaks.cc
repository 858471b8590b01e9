#include "server/request/protocol/refusal_streaks.h"

#include "proto/types/error.h"
#include "proto/types/error_rules.h"

namespace kvd::service {
namespace {

bool IsClusterFault(const absl::Status& status) {
  ErrorInfo info = InfoOf(status);
  if (ActionFor(status) == ErrorAction::kRedirect)
    return info.reason == ErrorReason::kNotLeader ? info.leader_address.empty() : !info.group;
  return IsRetryable(status) || info.reason == ErrorReason::kDiskFull ||
         (info.reason == ErrorReason::kNone &&
          (absl::IsDataLoss(status) || absl::IsInternal(status)));
}

}  // namespace

void RefusalStreaks::Note(MonotonicTime now, GroupId group, std::string_view key,
                          const absl::Status& status) {
  if (!IsClusterFault(status)) return;
  Streak& streak = streaks_[group];
  if (streak.refusals == 0 || now - streak.last > kGapMax) streak = {.group = group, .first = now};
  streak.last = now;
  ++streak.refusals;
  streak.key = key;
  streak.cause = std::string(status.message());
}

std::vector<RefusalStreaks::Streak> RefusalStreaks::Lasting(MonotonicTime now) const {
  std::vector<Streak> lasting;
  for (const auto& [group, streak] : streaks_) {
    if (now - streak.last <= kGapMax && streak.last - streak.first >= kLengthMin)
      lasting.push_back(streak);
  }
  return lasting;
}

}  // namespace kvd::service
