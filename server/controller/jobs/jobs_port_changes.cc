// Asks the groups which slices of a standing job's input have changed.
#include "server/cluster/jobs/job_changes.h"
#include "server/controller/jobs/jobs_port.h"

namespace kvd::node {
namespace {

struct Comparing {
  std::vector<KeyRange> slices;
  std::vector<KeyRange> unchanged;
  // By group: the start of the first slice that did not fit into its last request, or empty.
  std::map<uint64_t, std::string> unasked;

  void SetRanges(const std::string& from, wire::JobCutRequest* request) {
    constexpr int kRangesAtOnce = 1'000;
    request->clear_compared();
    unasked.erase(request->group_id());
    for (const KeyRange& slice : slices) {
      if (!slice.end.empty() && slice.end <= from) continue;
      if (request->compared_size() == kRangesAtOnce) {
        unasked[request->group_id()] = slice.start;
        break;
      }
      v1::KeyRange* range = request->add_compared();
      range->set_start(std::max(slice.start, from));
      range->set_end(slice.end);
    }
  }

  bool Take(const wire::JobCutResponse& page, wire::JobCutRequest* request) {
    for (const auto& part : page.slices())
      unchanged.push_back({part.range().start(), part.range().end()});
    const std::string next =
        page.next_key().empty() ? unasked[request->group_id()] : page.next_key();
    if (!next.empty()) SetRanges(next, request);
    return !next.empty();
  }
};

}  // namespace

void JobsPort::Changed(const jobs::JobSpec& spec, std::vector<KeyRange> slices, Timestamp since,
                       Timestamp at, Done<std::vector<uint32_t>> done) {
  // A query that scans nothing changes only with its tables.
  if (slices.empty())
    return loop_->Post([done = std::move(done)] { done(std::vector<uint32_t>()); });
  Compare(spec.inputs, std::move(slices), since, at, std::move(done));
}

void JobsPort::Compare(const std::vector<KeyRange>& ranges, std::vector<KeyRange> slices,
                       Timestamp since, Timestamp at, Done<std::vector<uint32_t>> done) {
  auto comparing = std::make_shared<Comparing>(Comparing{std::move(slices)});
  auto compare = [this, comparing, since, at, done = std::move(done)](const auto& clock) {
    if (!clock.ok()) return done(clock.status());
    std::vector<GroupId> groups = GroupsOf(comparing->slices);
    FanIn calls(groups.size(), [comparing, done](const absl::Status& status) {
      if (!status.ok()) return done(status);
      done(Uncovered(comparing->slices, std::move(comparing->unchanged)));
    });
    for (GroupId group : groups) {
      wire::JobCutRequest request;
      request.set_group_id(group.value());
      request.set_since(since.value());
      request.set_at(at.value());
      comparing->SetRanges("", &request);
      ReadPages(std::move(request), std::chrono::seconds(5),
                std::bind_front(&Comparing::Take, comparing), calls);
    }
  };
  Clocks(ranges, at, lifetime_.Bind(std::move(compare)));
}

}  // namespace kvd::node
