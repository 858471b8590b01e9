// Serves one lock, semaphore or election. Lives on the runner's loop, in a shared_ptr.
//
// Places are added only together with a write of the counter. While the counter has the version
// that this object has last seen, `line_` therefore has all live places up to `synced_`. It may
// also have deleted ones, until the watch reports them. That can delay a grant, but never allows
// one.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "server/recipes/base/entries.h"
#include "server/recipes/base/runner.h"
#include "server/recipes/lock/line.h"

namespace kvd::served {

class Lock : public std::enable_shared_from_this<Lock> {
 public:
  Lock(Runner* runner, std::string name);

  void Acquire(const CallPtr& call);
  void Release(const CallPtr& call);
  void GetLeader(const CallPtr& call);

  bool idle() const { return waiters_.empty() && observers_.empty(); }

 private:
  std::string KeyOf(uint64_t number) const;
  bool IsPlace(const Entry& entry, bool is_queue) const;
  // Wraps the callback of a transaction whose body calls Sync.
  OutcomeCallback AfterSync(OutcomeCallback done);
  // Makes `line_` complete, and lets a commit require that it still is. Returns the counter's
  // value.
  absl::StatusOr<uint64_t> Sync(Transaction& t);
  absl::Status ReadLine(Transaction& t, uint64_t first, bool is_queue);
  // Returns the first of the request's blockers after confirming that they exist; 0 if it has none.
  absl::StatusOr<uint64_t> FindBlocker(Transaction& t, const v1::AcquireRequest& request);
  absl::Status Enter(Transaction& t, Call* call);
  // Continues the wait of a place that exists already.
  void Resume(const CallPtr& call, uint64_t number);
  // The call's place is in the line, and was just found to exist.
  void Wait(const CallPtr& call, uint64_t number);
  void Describe(Call* call, uint64_t number) const;
  void GrantTurns();
  void Grant(const CallPtr& call, uint64_t number);

  void Watch();
  void OnWatch(const absl::StatusOr<v1::WatchResponse>& response);
  void Reload();
  void OnDeleted(uint64_t number);
  // The first place may have changed.
  void WakeObservers();
  void EndWaits(const absl::Status& error);

  Runner& runner_;
  const std::string name_;
  const std::string counter_;
  const std::string places_;  // their prefix
  Line line_;
  uint64_t synced_ = 0;
  uint64_t counter_version_ = 0;  // 0: unknown, or missing
  bool reload_ = true;            // the next Sync reads the whole line
  int syncing_ = 0;               // transactions
  std::map<uint64_t, CallPtr> waiters_;
  std::map<uint64_t, CallPtr> observers_;  // of GetLeader, in their order of arrival
  uint64_t last_observer_ = 0;
  uint64_t changes_ = 0;  // calls of WakeObservers
  std::shared_ptr<void> watch_;
  bool watching_ = false;  // the watch has begun
};

}  // namespace kvd::served
