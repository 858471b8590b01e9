#include "server/node/node_job_input.h"

#include "server/cluster/jobs/job_changes.h"
#include "server/cluster/jobs/job_cut.h"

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

void CutRange(const NodeContext& node, JobStation* station, const shard::DataGroup& group,
              const wire::JobCutRequest& request, const StoreDone& done) {
  if (station == nullptr) return done(absl::NotFoundError("this store does not run jobs"));
  auto answer = node.lifetime.Bind(
      [&node, id = request.group_id(), compares = !request.compared().empty(),
       state = group.state_version(), done](absl::StatusOr<wire::JobCutResponse> cut) {
        auto local = node.Leading(id);
        if (!cut.ok())
          return done(local.ok() && !absl::IsUnavailable(cut.status())
                          ? (*local)->group->Unreadable(cut.status())
                          : cut.status());
        if (compares && (!local.ok() || (*local)->group->state_version() != state))
          return done(absl::UnavailableError("the group's leader has changed"));
        wire::StoreResponse response;
        response.mutable_job_cut()->Swap(&*cut);
        done(std::move(response));
      });
  station->store()->Cut(CutWork(group, request), std::move(answer));
}

}  // namespace

// Read as of `at`, the group lets nothing be written there any more.
void CutJob(const NodeContext& node, JobStation* station, const wire::JobCutRequest& request,
            const StoreDone& done) {
  auto local = node.Leading(request.group_id());
  if (!local.ok()) return done(local.status());
  shard::DataGroup* group = (*local)->group.get();
  if (request.has_range() || !request.compared().empty())
    return CutRange(node, station, *group, request, done);
  shard::ReadSpec read;
  read.consistency = shard::Consistency::kSnapshot;
  read.timestamp = Timestamp(request.at());
  auto respond = Responder(done, [](wire::StoreResponse* response, const shard::ReadPoint& point) {
    response->mutable_job_cut()->set_clock(point.at.value());
  });
  group->reads().Prepare(read, std::move(respond));
}

}  // namespace kvd::node
