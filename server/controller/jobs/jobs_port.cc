#include "server/controller/jobs/jobs_port.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/state/command.h"
#include "server/cluster/jobs/job_cut.h"
#include "server/cluster/jobs/output_targets.h"

namespace kvd::node {
namespace {

constexpr Duration kJobCallTimeout = milliseconds(5'000);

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
  struct Gathering {
    size_t waits = 0;
    Answers answers;
    absl::Status failed;
    Done<Answers> done;
  };
  auto gathering = std::make_shared<Gathering>();
  gathering->waits = requests.size();
  gathering->done = std::move(done);
  if (requests.empty()) {
    return loop_->Post([gathering] { gathering->done(std::move(gathering->answers)); });
  }
  for (auto& [group, request] : requests) {
    caller_->ToLeader(group, std::move(request), timeout,
                      [gathering, group = group](absl::StatusOr<wire::StoreResponse> answer) {
                        if (answer.ok()) {
                          gathering->answers[group] = *std::move(answer);
                        } else if (gathering->failed.ok()) {
                          gathering->failed = answer.status();
                        }
                        if (--gathering->waits > 0) return;
                        if (!gathering->failed.ok()) return gathering->done(gathering->failed);
                        gathering->done(std::move(gathering->answers));
                      });
  }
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

struct JobsPort::Cutting {
  std::vector<KeyRange> inputs;
  uint64_t slice_bytes = 0;  // as the job wants them; 0: as suits their size
  uint64_t slices_min = 0;
  bool aggregates_in_one_group = false;
  size_t waits = 0;
  std::vector<InputPart> parts;
  uint64_t bytes = 0;
  absl::Status failed;
  Done<std::vector<jobs::Slice>> done;

  // INVALID_ARGUMENT once there are more than are ever made: the rest need not be looked at.
  void Add(GroupId group, const wire::JobCutResponse& more) {
    for (const auto& slice : more.slices()) {
      parts.push_back({{slice.range().start(), slice.range().end()},
                       std::max<uint64_t>(slice.bytes(), 1),
                       group});
      bytes += slice.bytes();
    }
    if (slice_bytes == 0 || bytes / slice_bytes < 2 * uint64_t{jobs::kSlicesMax}) return;
    failed = absl::InvalidArgumentError(
        absl::StrCat("slice_bytes is ", slice_bytes, ": its input of ", bytes >> 20,
                     " MiB or more would be over ", jobs::kSlicesMax, " splits"));
  }
};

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
  cutting->done = std::move(done);
  aggregates = aggregates && !spec.standing;
  // First all clocks: what is written from then on is above, wherever shards move.
  Clocks(cutting->inputs, at, lifetime_.Bind([this, cutting, aggregates](const auto& clock) {
    if (!clock.ok()) return cutting->done(clock.status());
    std::vector<GroupId> groups = GroupsOf(cutting->inputs);
    cutting->aggregates_in_one_group = aggregates && groups.size() == 1;
    cutting->waits = groups.size() * cutting->inputs.size();
    if (cutting->waits == 0) return cutting->done(absl::UnavailableError("there is no group yet"));
    for (GroupId group : groups) {
      for (size_t i = 0; i < cutting->inputs.size(); ++i)
        CutFrom(cutting, group, i, cutting->inputs[i].start);
    }
  }));
}

void JobsPort::CutFrom(const std::shared_ptr<Cutting>& cutting, GroupId group, size_t input,
                       const std::string& from) {
  wire::StoreRequest request;
  auto* cut = request.mutable_job_cut();
  cut->set_group_id(group.value());
  cut->mutable_range()->set_start(from);
  cut->mutable_range()->set_end(cutting->inputs[input].end);
  cut->set_slice_bytes(cutting->slice_bytes);
  auto taken = lifetime_.Bind([this, cutting, group,
                               input](const absl::StatusOr<wire::StoreResponse>& answer) {
    if (answer.ok()) {
      cutting->Add(group, answer->job_cut());
      const std::string& next = answer->job_cut().next_key();
      if (!next.empty() && cutting->failed.ok()) return CutFrom(cutting, group, input, next);
    } else {
      cutting->failed.Update(answer.status());
    }
    if (--cutting->waits > 0) return;
    if (!cutting->failed.ok()) return cutting->done(cutting->failed);
    uint64_t slice_bytes = cutting->slice_bytes;
    // Each slice shuffles a state for each key that it meets, so fewer slices shuffle less. Over
    // several groups, a large slice would have to read much from other stores.
    if (slice_bytes == 0 && cutting->aggregates_in_one_group) {
      slice_bytes =
          std::clamp(2 * cutting->bytes / SlicesWanted(), kFineSliceBytes, 4 * kCoarseSliceBytes);
    }
    cutting->done(JoinParts(cutting->inputs, std::move(cutting->parts), slice_bytes,
                            std::max(SlicesWanted(), cutting->slices_min)));
  });
  caller_->ToLeader(group, std::move(request), kJobCallTimeout, std::move(taken));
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
