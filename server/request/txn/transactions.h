// Coordinates writes whose keys several groups own, where a group of this loop owns the primary
// (state/transaction_step.h), and finishes those whose coordinator has ended. Lives on the
// dispatcher's loop.
//
// Conflicting writes queue: first at their coordinator, then at their groups in the order of the
// group IDs, which rules out deadlock. See docs/internals/transactions.md.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "kvd/v1/kv.pb.h"
#include "proto/foundation/runtime/lifetime.h"
#include "server/group/data_group.h"
#include "server/request/protocol/router.h"
#include "server/request/txn/participant.h"
#include "server/request/txn/write_parts.h"

namespace kvd::service {

class Transactions {
 public:
  // Has the group that serves `key` replicate the step, and calls back with its answer.
  using Answer = std::function<void(absl::StatusOr<std::string>)>;
  using Send = std::function<void(const std::string& key, const shard::Command& step,
                                  const v1::Reservation& reservation, Answer answer)>;

  // Both outlive it.
  Transactions(Loop* loop, Router* router, Send send)
      : loop_(loop), router_(router), send_(std::move(send)), participant_(loop, router) {}
  // Calls back for all writes under way: UNAVAILABLE, or OUTCOME_UNKNOWN if the decision was
  // proposed.
  ~Transactions();

  // Calls back as DataGroup::Submit. Requires: `group` lives on this loop, leads, and serves the
  // command's primary key. With `may_begin` it is given up once that says no.
  void Begin(GroupId group, shard::Command write, const v1::Reservation& reservation,
             shard::CommandCallback done,
             std::function<bool(const shard::DataGroup&)> may_begin = nullptr);
  // Whether the run is under way here, and may yet be committed.
  bool Coordinates(uint64_t run) const { return open_.contains(run); }
  // Asks the primary's group about parts that were not resolved in time, and tells other groups its
  // own decisions again. Call it ten times a second while the group leads and has either.
  void Tend(shard::DataGroup* group);
  Participant& participant() { return participant_; }

 private:
  struct Run;
  using RunPtr = std::shared_ptr<Run>;
  struct Known {
    MonotonicTime next = kLongAgo;  // when to ask, or tell, again
  };

  void Start(const RunPtr& run);
  // Whether the run may start now. Otherwise it is queued, and starts again or fails later.
  bool Admit(const RunPtr& run);
  static LockClaim OwnClaim(const Run& run);
  // For LockQueue: continues the run's current attempt.
  std::function<void()> Resume(const RunPtr& run, void (Transactions::*next)(const RunPtr&));
  // Prepares the next group, or all groups of a run that must not wait; decides after the last.
  void Advance(const RunPtr& run);
  static bool Divide(Router* router, Run* run);
  void OnVote(const RunPtr& run, const WritePart& part, const absl::StatusOr<std::string>& answer);
  void Decide(const RunPtr& run);
  void OnDecided(const RunPtr& run, absl::StatusOr<shard::CommandResult> result);
  // Nothing of the run is applied: the locks end, and the write begins anew if that may help.
  void GiveUp(const RunPtr& run, const absl::Status& why);
  void Finish(const RunPtr& run, absl::StatusOr<shard::CommandResult> result);
  void Tell(GroupId group, const shard::TransactionDecision& decision,
            const v1::Reservation& reservation);
  void Settle(GroupId group, const shard::PreparedPart& part);
  void Resolve(GroupId group, const shard::PreparedPart& part, const shard::TransactionFate& fate);
  bool IsDue(GroupId group, uint64_t run);

  Loop* const loop_;
  Router* const router_;
  const Send send_;
  Participant participant_;
  LockQueue admissions_;  // by the keys of other groups
  std::set<RunPtr> runs_;
  std::set<uint64_t> open_;                              // those that may yet be committed
  std::map<std::pair<GroupId, uint64_t>, Known> known_;  // what Tend has seen
  Lifetime lifetime_;
};

}  // namespace kvd::service
