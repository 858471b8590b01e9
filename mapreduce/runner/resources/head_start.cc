#include "mapreduce/runner/resources/head_start.h"

#include <algorithm>

namespace kvd::jobs {
namespace {

constexpr size_t kHeadStartJobsMax = 1'024;
// A submitter gets a quarter of a core, and may use the share of two seconds in advance.
constexpr int kHeadStartCoreDivisor = 4;
constexpr Duration kHeadStartAdvance = std::chrono::seconds(2);
// Granted even beyond the submitter's rate, since without authentication all clients share one.
constexpr Duration kHeadStartMin = milliseconds(5);

}  // namespace

bool HeadStart::Spend(JobId job, const std::string& submitter, Duration cpu, MonotonicTime now) {
  MutexLock lock(&mutex_);
  if (!spent_.contains(job)) {
    if (spent_.size() == kHeadStartJobsMax) spent_.erase(spent_.begin());
    std::erase_if(repaid_at_, [now](const auto& item) { return item.second <= now; });
  }
  Duration spent = spent_[job] += cpu;
  MonotonicTime& repaid_at = repaid_at_.try_emplace(submitter, now).first->second;
  repaid_at =
      std::min(std::max(repaid_at, now) + cpu * kHeadStartCoreDivisor, now + 2 * kHeadStartAdvance);
  return spent < (repaid_at < now + kHeadStartAdvance ? kJobAllowance : kHeadStartMin);
}

}  // namespace kvd::jobs
