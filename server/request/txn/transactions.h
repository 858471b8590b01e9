// Coordinates writes whose keys several groups own, where a group of this loop owns the primary
// (shard/transaction_step.h), and finishes those whose coordinator has ended. Lives on the
// dispatcher's loop.
//
// A write that meets another one's locks gives its own locks back and starts again after a pause,
// with a new run number, for two seconds; then the client gets RESOURCE_EXHAUSTED. No write waits
// while it holds locks, so there is no deadlock.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/group/data_group.h"
#include "server/request/protocol/router.h"

namespace kvd::service {

class Transactions {
 public:
  // Has the group that serves `key` replicate the step, and calls back with its answer.
  using Answer = std::function<void(absl::StatusOr<std::string>)>;
  using Send =
      std::function<void(const std::string& key, const shard::Command& step, Answer answer)>;

  // Both outlive it.
  Transactions(Loop* loop, Router* router, Send send)
      : loop_(loop), router_(router), send_(std::move(send)) {}
  // Calls back for all writes under way: UNAVAILABLE, or OUTCOME_UNKNOWN if the decision was
  // proposed.
  ~Transactions();

  // Calls back as DataGroup::Submit. Requires: `group` lives on this loop, leads, and serves the
  // command's primary key. With `may_begin` it is given up once that says no.
  void Begin(GroupId group, shard::Command write, shard::CommandCallback done,
             std::function<bool(const shard::DataGroup&)> may_begin = nullptr);
  // Whether the run is under way here, and may yet be committed.
  bool Coordinates(uint64_t run) const { return open_.contains(run); }
  // Asks the primary's group about parts that were not resolved in time, and tells other groups its
  // own decisions again. Call it ten times a second while the group leads and has either.
  void Tend(shard::DataGroup* group);

 private:
  struct Part;
  struct Run;
  using RunPtr = std::shared_ptr<Run>;
  struct Known {
    MonotonicTime next = kLongAgo;  // when to ask, or tell, again
  };

  void Start(const RunPtr& run);
  static std::vector<std::pair<GroupId, KeyRange>> PiecesOf(Router* router,
                                                            const shard::Condition& condition);
  static bool Divide(Router* router, Run* run);
  void OnVote(const RunPtr& run, const Part& part, const absl::StatusOr<std::string>& answer);
  void Decide(const RunPtr& run);
  void OnDecided(const RunPtr& run, absl::StatusOr<shard::CommandResult> result);
  // Nothing of the run is applied: the locks end, and the write begins anew if that may help.
  void GiveUp(const RunPtr& run, const absl::Status& why);
  void Finish(const RunPtr& run, absl::StatusOr<shard::CommandResult> result);
  void Tell(GroupId group, const shard::TransactionDecision& decision);
  void Settle(GroupId group, const shard::PreparedPart& part);
  void Resolve(GroupId group, const shard::PreparedPart& part, const shard::TransactionFate& fate);
  bool IsDue(GroupId group, uint64_t run);

  Loop* const loop_;
  Router* const router_;
  const Send send_;
  std::set<RunPtr> runs_;
  std::set<uint64_t> open_;                              // those that may yet be committed
  std::map<std::pair<GroupId, uint64_t>, Known> known_;  // what Tend has seen
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvd::service
