// Executes StageBlocks on the store that receives it: asks the controller for the parts of the
// change, checks the blocks on a worker, and sends them to the groups' leaders. Lives on the
// store's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/worker.h"
#include "server/cluster/bulk/ask_bulk.h"
#include "server/cluster/bulk/stage_plan.h"
#include "server/cluster/bulk/step_sender.h"

namespace kvd::node {

class BlockStager {
 public:
  // All given outlive it. Without a worker, the loop checks the blocks.
  BlockStager(Loop* loop, GroupCaller* caller, Worker* worker)
      : loop_(loop), caller_(caller), worker_(worker) {}

  // `identity` has only `user` and `restricted`. Calls back once, unless this is destroyed first.
  void Stage(const internal::v1::BulkRequest& identity, v1::StageBlocksRequest request,
             BulkDone done);
  // Ends all calls with UNAVAILABLE.
  void Stop();

 private:
  struct Call {
    internal::v1::BulkRequest report;  // with the identity
    v1::StageBlocksRequest request;
    BulkDone done;
    internal::v1::BulkResponse change;
    bool planned = false;  // all steps have been sent
    size_t steps_in_flight = 0;
    std::unique_ptr<StepSender> sender;  // null once a group has lost its staged rows
  };

  // Returns a function that calls `method` unless the call has ended.
  template <class Result>
  std::function<void(Result)> Resume(uint64_t id, void (BlockStager::*method)(uint64_t, Result));
  void OnRecord(uint64_t id, absl::StatusOr<internal::v1::BulkResponse> response);
  void OnCollections(uint64_t id, std::vector<std::string> prefixes);
  // No steps: the plan is complete.
  void OnPlanned(uint64_t id, absl::StatusOr<StagePlan::Steps> steps);
  void OnStaged(uint64_t id, uint32_t part, const absl::StatusOr<OutputAnswer>& answer);
  void FinishIfStaged(uint64_t id);
  void Finish(uint64_t id, absl::StatusOr<internal::v1::BulkResponse> response);

  Loop* const loop_;
  GroupCaller* const caller_;
  Worker* const worker_;
  uint64_t last_id_ = 0;
  std::map<uint64_t, Call> calls_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
