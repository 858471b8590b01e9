// A store's part of jobs: polls the coordinator, starts the attempts that it assigns, and cancels
// them by itself when it has not heard the coordinator for a lease. Knows nothing of how attempts
// run or how polls travel. Reactive; lives on one loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "mapreduce/coordinator/protocol.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::jobs {

// Runs attempts and keeps their files.
class Runner {
 public:
  virtual ~Runner() = default;
  // Begins the attempt. Progress and end are told to the agent later (OnProgress, OnFinished).
  virtual void Start(const Assignment& assignment) = 0;
  // Ends the attempt and removes its file. The agent hears nothing more of it.
  virtual void Cancel(const AttemptId& attempt) = 0;
  // Removes the files of the job except those of the attempts in `keep`.
  virtual void Drop(JobId job, const std::vector<AttemptId>& keep) = 0;
  // Attempts with a whole file here, those from earlier processes of the store included.
  virtual std::vector<AttemptId> Files() const = 0;
  // Attempts that ran when an earlier process of the store crashed, with IsCrash(outcome). Each is
  // listed until Settle.
  virtual std::vector<AttemptResult> Crashed() const { return {}; }
  virtual void Settle(const AttemptId& /*crashed*/) {}
};

struct AgentOptions {
  uint32_t slots = 2;
  Duration poll_interval = std::chrono::seconds(1);
  // A poll without an answer for so long is given up.
  Duration poll_timeout = std::chrono::seconds(2);
  // The same as CoordinatorOptions::lease.
  Duration lease = std::chrono::seconds(5);
};

class Agent {
 public:
  // Sends a poll to the store that is believed to lead the controller. If an answer comes, it is
  // given to OnAnswer.
  using Send = std::function<void(const Poll&)>;

  // `runner` outlives the agent. `incarnation` is higher than at any earlier start of the store.
  Agent(StoreId store, uint64_t incarnation, Runner* runner, Send send, AgentOptions options)
      : store_(store),
        incarnation_(incarnation),
        runner_(runner),
        send_(std::move(send)),
        options_(options) {}

  // Crashes are told only from cluster version 2 on: an older coordinator can't read them. A store
  // that has crashes to tell does not poll before it knows the version.
  void SetClusterVersion(uint32_t version);

  // To be called about each 100 ms.
  void Tick(MonotonicTime now);
  // The coordinator has work to assign: polls at once.
  void Wake(MonotonicTime now);
  // Ignores answers to any poll but the last one, and answers of a leader of an earlier term.
  void OnAnswer(const PollAnswer& answer, MonotonicTime now);
  // Called by the runner. Ignored if the attempt was cancelled.
  void OnProgress(const AttemptId& attempt, uint64_t bytes_done);
  void OnFinished(AttemptResult result, MonotonicTime now);

  const std::map<AttemptId, uint64_t>& running() const { return running_; }
  const std::map<AttemptId, AttemptResult>& finished() const { return finished_; }
  const std::vector<ProgressMark>& marks() const { return marks_; }

 private:
  void SendPoll(MonotonicTime now);
  void CheckLease(MonotonicTime now);
  void DropJob(const Drop& drop);

  const StoreId store_;
  const uint64_t incarnation_;
  Runner* const runner_;
  const Send send_;
  const AgentOptions options_;

  uint64_t term_ = 0;  // the highest of a leader that answered
  uint64_t number_ = 0;
  bool waiting_ = false;  // for the answer to poll number_
  bool again_ = false;    // an attempt ended since the poll was sent
  bool more_ = false;     // some results did not fit into the poll
  bool tell_files_ = false;
  bool knows_version_ = false;
  bool tells_crashes_ = false;
  MonotonicTime sent_at_ = kLongAgo;
  // When the last answered poll was sent. Attempts may run for a lease from then on.
  MonotonicTime renewed_at_ = kLongAgo;
  std::map<AttemptId, uint64_t> running_;        // bytes that each has done
  std::map<AttemptId, AttemptResult> finished_;  // ended, and not settled yet
  std::vector<ProgressMark> marks_;
};

}  // namespace kvd::jobs
