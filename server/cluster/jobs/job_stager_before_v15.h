// Sends the rows of outputs that lie on this store to the groups that will have them. Each page is
// on its way to several groups at once, and few pages are under way at a time. Lives on the store's
// loop.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/types/output_step.h"
#include "server/cluster/jobs/job_store.h"
#include "server/cluster/routing/group_caller.h"

namespace kvd::node {

class JobStager {
 public:
  // All given outlive it.
  JobStager(Loop* loop, GroupCaller* caller, JobStore* store)
      : loop_(loop), caller_(caller), store_(store) {}
  // Who waits is told that it ended.
  ~JobStager();

  // Answers when all rows are sent, or in vain, or after some seconds with how far it is. Asked the
  // same again it goes on; asked for other targets it begins anew.
  void Stage(const internal::v1::JobStageRequest& request, StoreDone done);

 private:
  struct Output {
    jobs::AttemptId attempt;
    std::string request;  // serialized: tells whether it is the same
    OutputOwner owner;
    OutputPageRequest page;         // the next one
    std::vector<size_t> target_of;  // by range
    std::vector<std::pair<GroupId, Timestamp>> targets;
    bool distinct = false;
    bool reading = false;
    bool read = false;  // to the end
    int sending = 0;
    bool lost = false;  // the output is not there, or damaged
    absl::Status failed;
    StoreDone waiter;
    MonotonicTime asked;  // last
    std::unique_ptr<Timer> patience;
  };
  using OutputPtr = std::shared_ptr<Output>;

  static OutputPtr Make(const internal::v1::JobStageRequest& request);
  void Go(const OutputPtr& output);
  void OnPage(const OutputPtr& output, absl::StatusOr<OutputPage> page);
  void Send(const OutputPtr& output, size_t target, std::string rows, int tries);
  void Fail(const OutputPtr& output, const absl::Status& status);
  void Answer(const OutputPtr& output);
  // Whether it is wanted still: as asked for last, and not long ago.
  bool IsWanted(const OutputPtr& output) const;
  // Whoever wanted it is gone, or the job is over.
  bool IsForgotten(const Output& output) const;

  Loop* const loop_;
  GroupCaller* const caller_;
  JobStore* const store_;
  std::map<jobs::AttemptId, OutputPtr> outputs_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
