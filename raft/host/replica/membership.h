// The membership change in progress at one replica: a regular one, or the recovery of a group from
// this replica alone (Core::StandAlone).
#pragma once

#include <functional>

#include "raft/host/replica/replica_state.h"

namespace kvd::raft {

class Membership {
 public:
  explicit Membership(ReplicaState* replica) : replica_(*replica) {}

  // See Host.
  void Change(const MembershipChange& change, std::function<void(absl::Status)>&& done);
  absl::Status MayStandAlone() const;
  void StandAlone(const AloneRequest& request, std::function<void(absl::Status)>&& done);

  // Reports success if the change is complete.
  void CheckDone();
  // Reports an unknown outcome if a change is in progress.
  void Abandon(const char* reason) {
    if (done_) std::exchange(done_, nullptr)(OutcomeUnknownError(reason));
  }

 private:
  void Await(Index index, std::function<void(absl::Status)> done);

  ReplicaState& replica_;
  std::function<void(absl::Status)> done_;
  Index index_;
};

}  // namespace kvd::raft
