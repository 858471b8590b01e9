// The requests that cannot be executed yet. Each is dispatched again when its cause may have
// passed, and every wait has a time limit.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "server/request/dispatch/leader_wait.h"
#include "server/request/dispatch/request_routing.h"
#include "server/request/txn/turns.h"

namespace kvd::admission {
class RequestQueue;
}  // namespace kvd::admission

namespace kvd::service {

class RequestWaiting {
 public:
  RequestWaiting(const DispatchContext* context, RequestRouting* routing);

  // Gives turns to large reads that have waited. Without it, they continue immediately.
  void set_requests(std::shared_ptr<admission::RequestQueue> requests) {
    requests_ = std::move(requests);
  }

  // Waits until a shard arrives or a lock is released. Refuses the request with `late` if that
  // takes too long.
  void Hold(const RequestPtr& request, absl::Status late);
  void ResumeHeld();
  size_t held() const { return held_.size(); }
  // The local group does not serve `key`: holds, redirects or refuses the request.
  void NotServed(const RequestPtr& request, const Route& route, std::string_view key);

  // Each of these returns whether the request now waits. `until` is the latest end of the wait.
  bool AwaitLeader(const RequestPtr& request, GroupId group, MonotonicTime until);
  bool AwaitReservation(const RequestPtr& request, GroupId group, MonotonicTime until);
  bool AwaitRevision(const RequestPtr& request, const Route& route);
  // A read of a transaction waits for its turn at a contended key.
  bool AwaitTurn(const RequestPtr& request, const Route& route);

  void OnLeaderKnown(GroupId group) { leader_wait_.Wake(group); }
  void OnReservationEnded(GroupId group) { reservation_wait_.Wake(group); }
  void OnRevision(GroupId group, int64_t revision);
  // Returns the function that ends the turns at the write's keys once it is applied, or null if
  // no read waits for them.
  std::function<void()> EndOfTurns(const RequestItem& write);

  // Fetches the request's pieces, and dispatches it again. Only the file contents are reused.
  void AwaitDisk(const RequestPtr& request, const Route& route);
  // Whether a read that has waited may be large enough to need another turn of its owner. Such a
  // read can take milliseconds, which must count towards the owner's share of the loop.
  bool NeedsTurn(const Request& request) const;
  // Runs `task` in the next turn of the request's owner. Requires: NeedsTurn.
  void InOwnersTurn(const RequestPtr& request, Task task);

  // These two refuse the waiting requests. Requires: the context's lifetime has ended.
  void EndTurns() { turns_.EndAll(); }
  void EndWaits();

 private:
  struct Held {
    RequestPtr request;
    size_t bytes = 0;
    std::unique_ptr<Timer> timer;
    uint64_t id = 0;
    absl::Status late;  // the refusal after the time limit
  };

  using AwaitingId = std::pair<GroupId, uint64_t>;
  struct Awaiting {
    RequestPtr request;
    int64_t revision = 0;
    std::unique_ptr<Timer> timer;
  };

  void EndAwaiting(AwaitingId id);
  // Runs `task`, or refuses the request if the dispatcher has been destroyed.
  Task UnlessStopped(const RequestPtr& request, Task task);
  // Dispatches the request again, or refuses it if the store is stopping.
  Task Redispatch(const RequestPtr& request);

  const DispatchContext& context_;
  RequestRouting& routing_;
  std::shared_ptr<admission::RequestQueue> requests_;
  LeaderWait reservation_wait_;
  Turns turns_;
  LeaderWait leader_wait_;
  std::deque<Held> held_;
  size_t held_bytes_ = 0;
  std::map<AwaitingId, Awaiting> awaiting_;
  uint64_t next_held_ = 1;
};

}  // namespace kvd::service
