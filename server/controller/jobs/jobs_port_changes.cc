// Asks the groups which slices of a standing job's input have changed.
#include "server/cluster/jobs/job_changes.h"
#include "server/controller/jobs/jobs_port.h"

namespace kvd::node {

struct JobsPort::Comparing {
  std::vector<KeyRange> slices;
  Timestamp since;
  Timestamp at;
  Done<std::vector<uint32_t>> done;
  size_t waits = 0;
  std::vector<KeyRange> unchanged;
  absl::Status failed;
};

void JobsPort::Changed(const jobs::JobSpec& spec, std::vector<KeyRange> slices, Timestamp since,
                       Timestamp at, Done<std::vector<uint32_t>> done) {
  // A query that scans nothing changes only with its tables.
  if (slices.empty())
    return loop_->Post([done = std::move(done)] { done(std::vector<uint32_t>()); });
  Compare(spec.inputs, std::move(slices), since, at, std::move(done));
}

void JobsPort::Compare(const std::vector<KeyRange>& ranges, std::vector<KeyRange> slices,
                       Timestamp since, Timestamp at, Done<std::vector<uint32_t>> done) {
  auto comparing =
      std::make_shared<Comparing>(Comparing{std::move(slices), since, at, std::move(done)});
  Clocks(ranges, at, lifetime_.Bind([this, comparing](const auto& clock) {
    if (!clock.ok()) return comparing->done(clock.status());
    std::vector<GroupId> groups = GroupsOf(comparing->slices);
    comparing->waits = groups.size();
    for (GroupId group : groups) CompareFrom(comparing, group, "");
  }));
}

void JobsPort::CompareFrom(const std::shared_ptr<Comparing>& comparing, GroupId group,
                           const std::string& from) {
  constexpr int kRangesAtOnce = 1'000;
  wire::StoreRequest request;
  auto* cut = request.mutable_job_cut();
  cut->set_group_id(group.value());
  cut->set_since(comparing->since.value());
  cut->set_at(comparing->at.value());
  std::string unasked;
  for (const KeyRange& slice : comparing->slices) {
    if (!slice.end.empty() && slice.end <= from) continue;
    if (cut->compared_size() == kRangesAtOnce) {
      unasked = slice.start;
      break;
    }
    v1::KeyRange* range = cut->add_compared();
    range->set_start(std::max(slice.start, from));
    range->set_end(slice.end);
  }
  auto taken = lifetime_.Bind(
      [this, comparing, group, unasked](const absl::StatusOr<wire::StoreResponse>& answer) {
        comparing->failed.Update(answer.status());
        if (comparing->failed.ok()) {
          const wire::JobCutResponse& told = answer->job_cut();
          for (const auto& part : told.slices())
            comparing->unchanged.push_back({part.range().start(), part.range().end()});
          const std::string& next = told.next_key().empty() ? unasked : told.next_key();
          if (!next.empty()) return CompareFrom(comparing, group, next);
        }
        if (--comparing->waits > 0) return;
        if (!comparing->failed.ok()) return comparing->done(comparing->failed);
        comparing->done(Uncovered(comparing->slices, std::move(comparing->unchanged)));
      });
  caller_->ToLeader(group, std::move(request), std::chrono::seconds(5), std::move(taken));
}

}  // namespace kvd::node
