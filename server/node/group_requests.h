// Executes the requests that the controller and other stores send to a group here: steps of shard
// moves and job outputs, exports of rows, and changes of replicas. Lives on the store's loop.
#pragma once

#include <functional>
#include <memory>

#include "server/node/node_context.h"
#include "server/node/store_reporter.h"

namespace kvd::node {

class GroupRequests {
 public:
  GroupRequests(const NodeContext& node, Importer* importer, const StoreReporter* reporter)
      : node_(node), importer_(importer), reporter_(reporter) {}

  void ShardStep(const wire::ShardStepRequest& request, const StoreDone& done);
  // `pieces`: of files, as an attempt before had to have them fetched.
  void OutputStep(const wire::OutputStepRequest& request, const StoreDone& done,
                  std::shared_ptr<Pieces> pieces = nullptr);
  void Usage(const std::string& request, const StoreDone& done);
  void Pull(const wire::PullRequest& request, const StoreDone& done);
  void Fetch(const wire::FetchRequest& request, const StoreDone& done,
             std::shared_ptr<Pieces> pieces = nullptr);
  void CreateReplica(const wire::CreateReplicaRequest& request, const StoreDone& done);
  void RemoveReplica(const wire::RemoveReplicaRequest& request, const StoreDone& done);
  void ChangeReplicas(const wire::ChangeReplicasRequest& request, const StoreDone& done);

 private:
  // The leader replica here, unless the controller has yet to record a recovery of the group.
  absl::StatusOr<LocalGroup*> LeadingForOperation(uint64_t group_id) const;
  void FetchOnWorker(const shard::DataGroup& group, const shard::ExportRequest& request,
                     const StoreDone& done);
  void RespondWithRows(const shard::DataGroup& group, absl::StatusOr<shard::ExportedRows> rows,
                       const StoreDone& done);
  // Has them fetched, then calls `again`; `done`, with why not, if the store stops.
  void AwaitDisk(const shard::DataGroup& group, std::shared_ptr<Pieces> pieces,
                 const StoreDone& done, std::function<void(std::shared_ptr<Pieces>)> again);

  const NodeContext& node_;
  Importer* const importer_;  // destroyed when the node stops
  const StoreReporter* const reporter_;
};

}  // namespace kvd::node
