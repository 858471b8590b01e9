// Sends output steps to the leaders of groups, and repeats them after failures. Lives on the
// store's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/types/output_step.h"
#include "server/cluster/routing/group_caller.h"

namespace kvd::node {

// Whether the same step may succeed later.
bool IsTransientStepError(const absl::Status& status);

// Destroying it stops all retries and callbacks; a callback may do so.
class StepSender {
 public:
  // Returns whether to send the step again after this error.
  using Retry = std::function<bool(const absl::Status&)>;
  using Done = std::function<void(const absl::StatusOr<OutputAnswer>&)>;

  // Both outlive it.
  StepSender(Loop* loop, GroupCaller* caller) : loop_(loop), caller_(caller) {}

  // `step` is encoded. Never calls back before it returns.
  void Send(GroupId group, std::string step, Retry retry, Done done);

 private:
  struct Call {
    GroupId group;
    wire::StoreRequest request;
    Retry retry;
    Done done;
    uint32_t retries = 0;
    std::unique_ptr<Timer> timer;
  };
  void Try(uint64_t id);
  void OnResponse(uint64_t id, const absl::StatusOr<wire::StoreResponse>& response);

  Loop* const loop_;
  GroupCaller* const caller_;
  uint64_t last_id_ = 0;
  std::map<uint64_t, Call> calls_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
