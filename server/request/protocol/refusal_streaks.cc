#include "server/request/protocol/refusal_streaks.h"

#include "proto/types/error.h"

namespace kvd::service {
namespace {

bool IsClusterFault(const absl::Status& status) {
  ErrorInfo info = InfoOf(status);
  switch (info.kind) {
    case ErrorKind::kBusy:
    case ErrorKind::kOutcomeUnknown:
    case ErrorKind::kDiskFull: return true;
    case ErrorKind::kNotLeader: return info.leader_address.empty();
    case ErrorKind::kShardMoved: return !info.group;
    case ErrorKind::kNone:
      return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
             absl::IsDataLoss(status) || absl::IsInternal(status);
    default: return false;
  }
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
