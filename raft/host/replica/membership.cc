#include "raft/host/replica/membership.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"

namespace kvd::raft {

void Membership::Change(const MembershipChange& change, std::function<void(absl::Status)>&& done) {
  if (done_) {
    return done(absl::FailedPreconditionError("another membership change is in progress"));
  }
  auto index = replica_.core->ChangeMembership(replica_.loop->Now(), change);
  if (!index.ok()) return done(index.status());
  Await(*index, std::move(done));
}

absl::Status Membership::MayStandAlone() const {
  if (replica_.installing) return absl::FailedPreconditionError("a snapshot is being installed");
  if (replica_.halted) return absl::FailedPreconditionError("the replica's state is corrupt");
  if (done_) {
    return absl::FailedPreconditionError("a membership change is in progress");
  }
  return replica_.core->MayStandAlone(replica_.loop->Now());
}

void Membership::StandAlone(const AloneRequest& request, std::function<void(absl::Status)>&& done) {
  absl::Status may = MayStandAlone();
  if (!may.ok()) return done(may);
  if (replica_.core->id() != request.replica) {
    return done(absl::FailedPreconditionError(absl::StrCat("replica ", replica_.core->id().value(),
                                                           " is on this store, not replica ",
                                                           request.replica.value())));
  }
  auto index =
      replica_.core->StandAlone(replica_.loop->Now(), request.last_index, request.last_term);
  if (!index.ok()) return done(index.status());
  // It leads: what it is given goes into the same write.
  for (const std::string& command : request.commands) {
    index = replica_.core->Propose(replica_.loop->Now(), command);
    KVD_CHECK(index.ok());
  }
  Await(*index, std::move(done));
}

void Membership::Await(Index index, std::function<void(absl::Status)> done) {
  done_ = std::move(done);
  index_ = index;
  KVD_FAULT_POINT(kMembershipProposed);
  replica_.Schedule();
}

void Membership::CheckDone() {
  if (!done_) return;
  // The final configuration too must be committed: until then the old members are needed.
  if (replica_.core->applied_index() < index_ || replica_.core->configuration().IsJoint() ||
      replica_.core->applied_index() < replica_.core->configuration_index()) {
    return;
  }
  KVD_FAULT_POINT(kMembershipDone);
  std::exchange(done_, nullptr)(absl::OkStatus());
}

}  // namespace kvd::raft
