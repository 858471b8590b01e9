// What a group's leader tells the coordinator about a job's input.
#include "server/cluster/jobs/job_changes.h"
#include "server/cluster/jobs/job_cut.h"
#include "server/cluster/jobs/job_station.h"
#include "server/node/node.h"

namespace kvd::node {
namespace {

std::function<absl::StatusOr<wire::JobCutResponse>()> CutWork(const shard::DataGroup& group,
                                                              const wire::JobCutRequest& request) {
  if (!request.compared().empty()) return FindUnchanged(group, request);
  return [engine = group.shared_engine(), id = group.group(),
          part = FindServed(group, {request.range().start(), request.range().end()}),
          slice_bytes = request.slice_bytes(), find = request.find_client_keys()] {
    return find ? FindClientKeys(*engine, id, part) : CutServed(*engine, id, part, slice_bytes);
  };
}

}  // namespace

void Node::CutRange(const shard::DataGroup& group, const wire::JobCutRequest& request,
                    const StoreDone& done) {
  if (station_ == nullptr) return done(absl::NotFoundError("this store does not run jobs"));
  auto answer = [this, alive = std::weak_ptr<bool>(alive_), id = request.group_id(),
                 compares = !request.compared().empty(), state = group.state_version(),
                 done](absl::StatusOr<wire::JobCutResponse> cut) {
    if (alive.expired()) return;
    auto local = Leading(id);
    if (!cut.ok())
      return done(local.ok() && !absl::IsUnavailable(cut.status())
                      ? (*local)->group->Unreadable(cut.status())
                      : cut.status());
    if (compares && (!local.ok() || (*local)->group->state_version() != state))
      return done(absl::UnavailableError("the group's leader has changed"));
    wire::StoreResponse response;
    response.mutable_job_cut()->Swap(&*cut);
    done(std::move(response));
  };
  station_->store()->Cut(CutWork(group, request), std::move(answer));
}

// Read as of `at`, the group lets nothing be written there any more.
void Node::CutJob(const wire::JobCutRequest& request, const StoreDone& done) {
  auto local = Leading(request.group_id());
  if (!local.ok()) return done(local.status());
  shard::DataGroup* group = (*local)->group.get();
  if (request.has_range() || !request.compared().empty()) return CutRange(*group, request, done);
  shard::ReadSpec read;
  read.consistency = shard::Consistency::kSnapshot;
  read.timestamp = Timestamp(request.at());
  group->reads().Prepare(read, [done](const absl::StatusOr<shard::ReadPoint>& point) {
    if (!point.ok()) return done(point.status());
    wire::StoreResponse response;
    response.mutable_job_cut()->set_clock(point->at.value());
    done(std::move(response));
  });
}

}  // namespace kvd::node
