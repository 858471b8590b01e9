#include "mapreduce/coordinator/state/admission.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/error.h"

namespace kvd::jobs {
namespace {

std::map<std::string, uint64_t> OpenBySubmitter(const State& state) {
  std::map<std::string, uint64_t> open;
  for (const auto& [id, entry] : state.jobs()) {
    if (!IsOver(entry.job.state)) ++open[entry.spec->submitter];
  }
  return open;
}

uint64_t EqualShare(uint64_t limit, size_t submitters) {
  return std::max<uint64_t>(limit / submitters, 1);
}

bool IsBelowEqualShare(const State& state, const std::string& submitter, uint64_t limit) {
  std::map<std::string, uint64_t> open = OpenBySubmitter(state);
  const uint64_t own = open[submitter];
  return own < EqualShare(limit, open.size());
}

}  // namespace

absl::Status CheckOpenJobs(const State& state, const std::string& submitter, bool shares) {
  uint64_t limit = state.settings()[Setting::kJobsOpenMax];
  size_t open = state.CountOpen();
  if (open < limit || (shares && IsBelowEqualShare(state, submitter, limit)))
    return absl::OkStatus();
  return BusyError(
      absl::StrCat("there are ", open, " unfinished jobs, the limit (jobs-open-max) is ", limit),
      1'000);
}

std::vector<Holding> ListOpenJobs(const State& state) {
  const uint64_t limit = state.settings()[Setting::kJobsOpenMax], all = state.CountOpen();
  const std::map<std::string, uint64_t> open = OpenBySubmitter(state);
  std::vector<Holding> held;
  held.reserve(open.size());
  for (const auto& [submitter, own] : open) {
    const uint64_t left = limit - std::min(limit, all - own);
    held.push_back({HolderOfUser(NameOfOwner(submitter)), "jobs", own,
                    std::max(left, EqualShare(limit, open.size()))});
  }
  return held;
}

RunningJobs::RunningJobs(const State& state, bool shares)
    : shares_(shares),
      limit_(state.settings()[Setting::kJobsAtOnce]),
      limit_is_set_(state.settings().IsSet(Setting::kJobsAtOnce)) {
  for (const auto& [id, entry] : state.jobs()) {
    bool runs = entry.job.state == JobState::kRunning || entry.job.state == JobState::kPublishing;
    if (!runs || IsExempt(*entry.spec)) continue;
    ++count_;
    ++by_submitter_[entry.spec->submitter];
  }
}

// Only running a query shows whether it is short, so queries do not queue by default.
bool RunningJobs::IsExempt(const JobSpec& spec) const {
  return shares_ && !limit_is_set_ && spec.query && !spec.standing;
}

bool RunningJobs::Admits(const JobSpec& spec) const {
  return count_ < limit_ || IsExempt(spec) || (shares_ && CountOf(spec.submitter) == 0);
}

size_t RunningJobs::CountOf(const std::string& submitter) const {
  auto it = by_submitter_.find(submitter);
  return it == by_submitter_.end() ? 0 : it->second;
}

}  // namespace kvd::jobs
