#include "mapreduce/coordinator/state/types.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {

void AddCounters(const Counters& from, Counters* to) {
  for (const auto& [name, value] : from) {
    int64_t& sum = (*to)[name];
    sum = static_cast<int64_t>(static_cast<uint64_t>(sum) + static_cast<uint64_t>(value));
  }
}

void SubtractCounters(const Counters& from, Counters* to) {
  for (const auto& [name, value] : from) {
    int64_t& sum = (*to)[name];
    sum = static_cast<int64_t>(static_cast<uint64_t>(sum) - static_cast<uint64_t>(value));
    if (sum == 0) to->erase(name);
  }
}

Counters ToldOf(const Counters& all) {
  if (all.size() <= kCountersMax) return all;
  auto own = [](const auto& counter) { return counter.first.rfind("kvd.", 0) == 0; };
  Counters told;
  std::copy_if(all.begin(), all.end(), std::inserter(told, told.end()), own);
  for (auto it = all.begin(); it != all.end() && told.size() < kCountersMax; ++it) told.insert(*it);
  return told;
}

std::string_view ToString(JobState state) {
  switch (state) {
    case JobState::kPending: return "pending";
    case JobState::kRunning: return "running";
    case JobState::kPublishing: return "publishing";
    case JobState::kDone: return "done";
    case JobState::kFailed: return "failed";
    case JobState::kCancelled: return "cancelled";
  }
  return "?";
}

std::string_view ToString(Phase phase) {
  switch (phase) {
    case Phase::kPlan: return "plan";
    case Phase::kSample: return "sample";
    case Phase::kMap: return "map";
    case Phase::kReduce: return "reduce";
    case Phase::kPublish: return "publish";
  }
  return "?";
}

std::string ToString(const TaskId& task) {
  return absl::StrCat(ToAbsl(ToString(task.phase)), "-", task.number);
}

std::string ToString(const AttemptId& attempt) {
  uint64_t low = attempt.number & ((uint64_t{1} << kAttemptBits) - 1);
  return absl::StrCat(ToString(attempt.task), " of job ", attempt.job.value(), " attempt ",
                      attempt.number >> kAttemptBits, ".", low);
}

}  // namespace kvd::jobs
