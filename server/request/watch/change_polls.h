// Answers how keys of the groups on this loop change, at their leaders: at once, or once there is a
// change. Each request says how far it has been told, so nothing has to be kept between one and the
// next, and another leader can go on. Lives on the dispatcher's loop.
//
// A change is told once nothing of an earlier time can come any more: parts of writes over several
// groups, and outputs of jobs, can.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <unordered_map>

#include "proto/foundation/runtime/lifetime.h"
#include "server/request/protocol/router.h"
#include "server/request/watch/history_searches.h"
#include "server/request/watch/range_index.h"
#include "server/request/watch/watch_budgets.h"

namespace kvd::watch {

class ChangePolls {
 public:
  // ShardMoved, whose text is the key, if the group does not serve it.
  using Done = std::function<void(absl::StatusOr<v1::ChangesResponse>)>;

  // Both outlive it.
  ChangePolls(Loop* loop, service::Router* router, const WatchBudgets& budgets)
      : loop_(loop), router_(router), budgets_(budgets), searches_(loop, budgets) {}
  // Calls back for all that wait: UNAVAILABLE.
  ~ChangePolls();

  // Requires: `group` lives on this loop.
  void Begin(GroupId group, v1::ChangesRequest request, Done done);
  // DataGroup::on_changes
  void OnChanges(GroupId group);
  // DataGroup::on_shards_changed, of whichever group.
  void OnShardsChanged();

 private:
  struct Poll;
  using PollPtr = std::shared_ptr<Poll>;
  struct Group {
    RangeIndex ranges;                           // of those that wait
    std::set<uint64_t> all;                      // their ids
    std::set<uint64_t> held;                     // know of a change that can't be told yet
    std::set<uint64_t> reaching;                 // wait for the clock
    std::unordered_map<uint64_t, uint64_t> ids;  // by watch_id
    bool advancing = false;                      // the clock is being brought on
    uint64_t mark = 0;                           // see ServedMark
    uint64_t state = 0;                          // that it is of
    uint64_t changes = 0;
  };

  // Stands for the shards that the group serves, the same on every replica.
  static uint64_t ServedMark(Group* group, const shard::DataGroup& here);
  // The leader's replica; null if it is not here.
  shard::DataGroup* Leader(GroupId group);

  // Starts the poll at the group's clock, which is first raised to the request's `reach`.
  void TellHowFar(const PollPtr& poll);
  // Starts the poll at its position, unless that is in the future: it would skip all changes.
  void CheckStart(const PollPtr& poll);
  // Answers, or leaves the poll waiting.
  void Look(const PollPtr& poll);
  // Calls `what`, or the poll's callback if this has ended by then.
  std::function<void()> Later(const PollPtr& poll, void (ChangePolls::*what)(const PollPtr&));
  // Responds with the poll's next page, or leaves the poll waiting if the page is empty.
  void SendPage(const PollPtr& poll, shard::DataGroup* here, Timestamp settled);
  // Queues one step of the poll's history search. Searches take steps in turn, and none keeps its
  // turn between two steps.
  void QueueStep(const PollPtr& poll);
  void StartSteps();
  void Step(const PollPtr& poll);
  void Wait(const PollPtr& poll);
  void OnTime(const PollPtr& poll);
  void Wake(const std::set<uint64_t>& ids);
  void Wake(uint64_t id);
  void LookAtAwake();
  void Advance(GroupId id, Timestamp to);
  void Finish(const PollPtr& poll, absl::StatusOr<v1::ChangesResponse> answer);

  Loop* const loop_;
  service::Router* const router_;
  const WatchBudgets budgets_;
  std::map<GroupId, Group> groups_;
  std::unordered_map<uint64_t, PollPtr> polls_;   // that wait
  std::map<uint64_t, size_t> waiting_by_client_;  // their numbers
  std::deque<uint64_t> awake_;                    // of those, to be looked at
  bool looks_ = false;                            // soon
  uint64_t next_id_ = 1;
  HistorySearches searches_;
  std::deque<PollPtr> step_queue_;
  size_t steps_ = 0;  // in progress; at most budgets_.steps_max
  Lifetime lifetime_;
};

}  // namespace kvd::watch
