#include "server/cluster/replicas/replica_change.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/types/error.h"

namespace kvd::node {
namespace {

constexpr Duration kStepInterval = milliseconds(50);

}  // namespace

ReplicaChange::~ReplicaChange() {
  Finish(absl::UnavailableError("the leader replica was removed from its store"));
}

void ReplicaChange::Finish(absl::StatusOr<bool> result) {
  if (!done_) return;
  Done done = std::move(done_);
  done_ = nullptr;
  timer_.reset();
  done(std::move(result));
}

void ReplicaChange::Run(const Change& change, Duration patience, Done done) {
  Finish(absl::AbortedError("the replica change was superseded by a repeated request"));
  change_ = change;
  done_ = std::move(done);
  deadline_ = loop_->Now() + patience;
  Step();
}

void ReplicaChange::Step() {
  if (!done_) return;
  if (!group_->ready()) {
    return Finish(NotLeaderError(group_->group(), host_->LeaderStore(group_->group()), ""));
  }
  over_ = false;
  absl::StatusOr<bool> result = submitted_ ? false : Look();
  if (over_ || !result.ok()) return Finish(std::move(result));
  if (loop_->Now() >= deadline_) {
    return Finish(
        absl::AbortedError(absl::StrCat("group ", group_->group().value(), ": ", progress_)));
  }
  timer_ = loop_->After(kStepInterval, [this] {
    timer_.reset();
    Step();
  });
}

bool ReplicaChange::IsCarriedOut() const {
  const raft::Configuration& now = host_->core(group_->group()).configuration();
  return std::all_of(change_.added.begin(), change_.added.end(),
                     [&](const raft::Member& m) { return now.IsVoter(m.replica); }) &&
         std::none_of(change_.removed.begin(), change_.removed.end(),
                      [&](ReplicaId r) { return now.Contains(r); });
}

bool ReplicaChange::CaughtUp(ReplicaId learner) const {
  const raft::Core& core = host_->core(group_->group());
  auto it = core.progress().find(learner);
  // A few entries may be large, so the learner must also have the log up to its own addition.
  return it != core.progress().end() && it->second.state() == raft::Progress::State::kReplicate &&
         it->second.match() >= core.configuration_index() &&
         it->second.match() + raft::kCaughtUpEntries >= core.commit_index();
}

absl::StatusOr<bool> ReplicaChange::Look() {
  const raft::Core& core = host_->core(group_->group());
  const raft::Configuration& now = core.configuration();
  bool settled = !now.IsJoint() && core.applied_index() >= core.configuration_index();
  if (!settled) {
    progress_ = "a membership change is being committed";
    return false;
  }
  // One that names no replica only has earlier changes refused from now on.
  bool only_fences = change_.abandon && change_.added.empty() && change_.removed.empty();
  if (!only_fences && IsCarriedOut()) {
    KVD_FAULT_POINT(kChangeCarriedOut);
    over_ = true;
    return true;
  }
  raft::MembershipChange next;
  if (change_.abandon) {
    // From then on nothing that comes late begins it anew.
    if (group_->meta().fence < change_.operation) return Fence(change_.operation), false;
    for (const raft::Member& m : change_.added) {
      if (now.Contains(m.replica)) next.remove.push_back(m.replica);
    }
    over_ = next.remove.empty();
    if (!over_) Submit(next);
    return false;
  }
  if (group_->meta().fence >= change_.operation) {
    return absl::FailedPreconditionError(absl::StrCat("operation ", change_.operation.value(),
                                                      " on group ", group_->group().value(),
                                                      " was aborted or has already finished"));
  }
  // Earlier ones are over: one that comes late must not bring back who has left since.
  if (group_->meta().fence + 1 < change_.operation) return Fence(change_.operation - 1), false;
  for (const raft::Member& m : change_.added) {
    if (!now.Contains(m.replica)) next.add_learners.push_back(m);
  }
  if (!next.add_learners.empty()) {
    KVD_FAULT_POINT(kLearnerAdded);
    return Submit(next), false;
  }
  for (const raft::Member& m : change_.added) {
    if (now.IsVoter(m.replica)) continue;
    next.promote.push_back(m.replica);
    if (CaughtUp(m.replica)) continue;
    progress_ = absl::StrCat("replica ", m.replica.value(), " on store ", m.store.value(),
                             " has not caught up yet");
    return false;
  }
  for (ReplicaId r : change_.removed) {
    if (now.Contains(r)) next.remove.push_back(r);
  }
  KVD_FAULT_POINT(kPromoting);
  return Submit(next), false;
}

void ReplicaChange::Fence(OperationId upto) {
  submitted_ = true;
  progress_ = "earlier changes are being fenced off";
  shard::Command command;
  command.kind = shard::CommandKind::kFence;
  command.operation = upto;
  group_->Submit(std::move(command), lifetime_.Bind([this](const auto&) {
    KVD_FAULT_POINT(kChangeFenced);
    submitted_ = false;
  }));
}

void ReplicaChange::Submit(const raft::MembershipChange& change) {
  submitted_ = true;
  progress_ = "a membership change is being committed";
  host_->ChangeMembership(group_->group(), change,
                          lifetime_.Bind([this](const absl::Status& status) {
                            submitted_ = false;
                            if (!status.ok()) progress_ = std::string(status.message());
                          }));
}

}  // namespace kvd::node
