#include "server/controller/jobs/jobs_port.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/state/command.h"
#include "server/cluster/jobs/job_cut.h"
#include "server/cluster/jobs/output_targets.h"

namespace kvd::node {
namespace {

constexpr Duration kJobCallTimeout = milliseconds(5'000);

// The parts of an input that the groups have reported.
struct Cutting {
  std::vector<KeyRange> inputs;
  uint64_t slice_bytes = 0;  // as the job wants them; 0: as suits their size
  uint64_t slices_min = 0;
  bool aggregates_in_one_group = false;
  std::vector<InputPart> parts;
  uint64_t bytes = 0;

  // Whether there are more slices than are ever made. The rest of the input is then not read.
  bool HasTooMany() const {
    return slice_bytes != 0 && bytes / slice_bytes >= 2 * uint64_t{jobs::kSlicesMax};
  }

  bool Take(const wire::JobCutResponse& page, wire::JobCutRequest* request) {
    for (const auto& slice : page.slices()) {
      parts.push_back({{slice.range().start(), slice.range().end()},
                       std::max<uint64_t>(slice.bytes(), 1),
                       GroupId(request->group_id())});
      bytes += slice.bytes();
    }
    request->mutable_range()->set_start(page.next_key());
    return !page.next_key().empty() && !HasTooMany();
  }

  absl::StatusOr<std::vector<jobs::Slice>> Finish(const absl::Status& read, uint64_t wanted) {
    if (HasTooMany()) {
      return absl::InvalidArgumentError(
          absl::StrCat("slice_bytes is ", slice_bytes, ": its input of ", bytes >> 20,
                       " MiB or more would be over ", jobs::kSlicesMax, " splits"));
    }
    if (!read.ok()) return read;
    // Each slice shuffles a state for each key that it meets, so fewer slices shuffle less. Over
    // several groups, a large slice would have to read much from other stores.
    if (slice_bytes == 0 && aggregates_in_one_group)
      slice_bytes = std::clamp(2 * bytes / wanted, kFineSliceBytes, 4 * kCoarseSliceBytes);
    return JoinParts(inputs, std::move(parts), slice_bytes, std::max(wanted, slices_min));
  }
};

}  // namespace

std::vector<GroupId> JobsPort::GroupsOf(const std::vector<KeyRange>& ranges) const {
  return GroupsServing(*cluster_, ranges);
}

// Enough of them that the last ones to end are a small part of all; more would mean more of what
// each has of the same keys.
uint64_t JobsPort::SlicesWanted() const {
  constexpr uint64_t kOfEachCore = 4;
  return kOfEachCore * ClusterCores();
}

uint64_t JobsPort::ClusterCores() const {
  uint64_t cores = 0;
  for (const auto& [id, store] : cluster_->stores()) {
    if (store.state != shardctrler::StoreState::kGone) cores += store.cores;
  }
  return std::max<uint64_t>(cores, 1);
}

void JobsPort::AskAll(std::map<GroupId, wire::StoreRequest> requests, Duration timeout,
                      Done<Answers> done) {
  if (requests.empty()) return loop_->Post([done = std::move(done)] { done(Answers()); });
  auto answers = std::make_shared<Answers>();
  FanIn calls(requests.size(), [answers, done = std::move(done)](const absl::Status& status) {
    status.ok() ? done(std::move(*answers)) : done(status);
  });
  for (auto& [group, request] : requests) {
    auto take = [answers, calls, group = group](absl::StatusOr<wire::StoreResponse> answer) {
      if (answer.ok()) (*answers)[group] = std::move(*answer);
      calls.End(answer.status());
    };
    caller_->ToLeader(group, std::move(request), timeout, std::move(take));
  }
}

void JobsPort::ReadPages(wire::JobCutRequest request, Duration timeout, const TakePage& take,
                         const FanIn& calls) {
  const GroupId group(request.group_id());
  wire::StoreRequest wrapped;
  *wrapped.mutable_job_cut() = request;
  auto received = [this, next = std::move(request), timeout, take,
                   calls](const absl::StatusOr<wire::StoreResponse>& response) mutable {
    const bool more = response.ok() && take(response->job_cut(), &next) && !calls.failed();
    more ? ReadPages(std::move(next), timeout, take, calls) : calls.End(response.status());
  };
  caller_->ToLeader(group, std::move(wrapped), timeout, lifetime_.Bind(std::move(received)));
}

// The highest of the groups' clocks, each at `at` at least.
void JobsPort::Clocks(const std::vector<KeyRange>& ranges, Timestamp at, Done<Timestamp> done) {
  std::map<GroupId, wire::StoreRequest> requests;
  for (GroupId group : GroupsOf(ranges)) {
    requests[group].mutable_job_cut()->set_group_id(group.value());
    requests[group].mutable_job_cut()->set_at(at.value());
  }
  AskAll(std::move(requests), kJobCallTimeout,
         [done = std::move(done)](const absl::StatusOr<Answers>& answers) {
           if (!answers.ok()) return done(answers.status());
           Timestamp clock;
           for (const auto& [group, answer] : *answers)
             clock = std::max(clock, Timestamp(answer.job_cut().clock()));
           done(clock);
         });
}

void JobsPort::Now(const jobs::JobSpec& spec, Done<Timestamp> done) {
  if (spec.timestamp) {
    return loop_->Post([done = std::move(done), at = spec.timestamp] { done(at); });
  }
  std::vector<KeyRange> ranges = spec.inputs;
  if (HandlesTables()) ranges.push_back(DescriptorKeys({}));
  Clocks(ranges, Timestamp(), std::move(done));
}

// What the output may not replace is told before anything is computed.
void JobsPort::Cut(const jobs::JobKey& job, const jobs::JobSpec& spec, Timestamp at,
                   Done<std::vector<jobs::Slice>> done) {
  CheckReplaced(job, spec,
                lifetime_.Bind([this, spec, at,
                                done = std::move(done)](const absl::StatusOr<jobs::Nothing>& may) {
                  if (!may.ok()) return done(may.status());
                  bool aggregates = spec.aggregator != jobs::Aggregator::kNone &&
                                    spec.map.kind == jobs::CodeKind::kBuiltin;
                  CutInputs(spec, SortedInputs(spec), aggregates, at, done);
                }));
}

void JobsPort::CutInputs(const jobs::JobSpec& spec, std::vector<KeyRange> inputs, bool aggregates,
                         Timestamp at, Done<std::vector<jobs::Slice>> done) {
  auto cutting = std::make_shared<Cutting>();
  cutting->inputs = std::move(inputs);
  cutting->slice_bytes = spec.slice_bytes;
  // With small slices, a change costs a standing job little.
  cutting->slices_min = spec.standing ? 256 : 0;
  aggregates = aggregates && !spec.standing;
  auto cut = [this, cutting, aggregates, done = std::move(done)](const auto& clock) {
    if (!clock.ok()) return done(clock.status());
    std::vector<GroupId> groups = GroupsOf(cutting->inputs);
    cutting->aggregates_in_one_group = aggregates && groups.size() == 1;
    const size_t count = groups.size() * cutting->inputs.size();
    if (count == 0) return done(absl::UnavailableError("there is no group yet"));
    FanIn calls(count, [this, cutting, done](const absl::Status& status) {
      done(cutting->Finish(status, SlicesWanted()));
    });
    for (GroupId group : groups) {
      for (const KeyRange& input : cutting->inputs) {
        wire::JobCutRequest request;
        request.set_group_id(group.value());
        request.mutable_range()->set_start(input.start);
        request.mutable_range()->set_end(input.end);
        request.set_slice_bytes(cutting->slice_bytes);
        ReadPages(std::move(request), kJobCallTimeout, std::bind_front(&Cutting::Take, cutting),
                  calls);
      }
    }
  };
  // First all clocks: what is written from then on is above, wherever shards move.
  Clocks(cutting->inputs, at, lifetime_.Bind(std::move(cut)));
}

// Followers have less to do.
std::vector<StoreId> JobsPort::Holders(const jobs::Slice& slice) {
  const client::Routing::Shard* shard = routing_->Find(slice.range.start);
  if (shard == nullptr) return {};
  auto members = routing_->groups().find(shard->group);
  if (members == routing_->groups().end()) return {};
  StoreId leader = routing_->LeaderOf(shard->group);
  std::vector<StoreId> out;
  for (const client::Routing::Member& member : members->second) {
    if (member.store != leader) out.push_back(member.store);
  }
  out.push_back(leader);
  return out;
}

}  // namespace kvd::node
