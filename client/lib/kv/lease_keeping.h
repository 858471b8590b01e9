// Keeps a client's leases alive, all with one request, on a thread of its own, and checks that the
// keys of its locks still exist. Also has the pool of idle leases, which saves a lock or a work
// item the requests for a grant and a revocation. Thread-safe.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/lib/kv/kept_lease.h"
#include "client/lib/session/cluster_choice.h"
#include "kvd/lease.h"
#include "kvd/v1/kv.pb.h"

namespace kvd::client {

class LeaseKeeping {
 public:
  using Clock = std::chrono::steady_clock;
  using Ask = std::function<absl::StatusOr<v1::LeaseResponse>(const v1::LeaseRequest& request,
                                                              std::chrono::milliseconds deadline)>;

  // Reads keys linearizably, without waiting. Calls back only on success, and not after Join.
  using Read = std::function<void(const std::vector<std::string>& keys,
                                  std::function<void(const v1::MultiGetResponse&)> done)>;

  // Revokes a lease without waiting.
  using Revoke = std::function<void(uint64_t id)>;

  // All leases are lost when `choice`, unless it is null, moves by a forced promotion.
  LeaseKeeping(Ask ask, Read read, Revoke revoke, SharedChoice choice = nullptr)
      : ask_(std::move(ask)),
        read_(std::move(read)),
        revoke_(std::move(revoke)),
        choice_(std::move(choice)),
        thread_([this] { Run(); }) {}

  // The lease was granted by a request that was sent at `asked`.
  void Add(uint64_t id, const LeaseOptions& options, Clock::time_point asked);
  void Remove(uint64_t id);
  // See KeptLease.
  Clock::time_point HeldUntil(uint64_t id);
  void DependOn(uint64_t id, KeyVersion key);
  bool SetOnLost(uint64_t id, std::function<void()> on_lost);

  // Adds the lease to the pool. Returns false if it has to be revoked instead.
  bool MakeIdle(uint64_t id);
  // Takes a lease with this TTL out of the pool; 0 if none is safely alive.
  uint64_t TakeIdle(std::chrono::milliseconds ttl);
  // Revokes the leases of the pool, which then accepts no more.
  void ClosePool();

  // Nothing is asked any more. Then Join waits for the thread, unless it is the caller.
  void Stop();
  void Join();

 private:
  struct Kept {
    std::chrono::milliseconds ttl{0};
    std::function<void()> on_lost;
    Clock::time_point next;   // to be kept alive again
    Clock::time_point until;  // it lasts certainly
    KeyVersion depends_on = {};
    bool lost = false;  // no keep-alive raises `until` any more
    int holds = 0;      // that it has served
  };
  struct Idle {
    uint64_t id = 0;
    Clock::time_point until;  // it is revoked then
  };

  void Run();
  // Requires: the mutex is held.
  void LoseAllIfForced();
  // Asks for those that are due, and those that soon are.
  void KeepDue(std::unique_lock<std::mutex>* lock);
  void Renew(const v1::LeaseRequest& request, std::chrono::milliseconds deadline,
             std::unique_lock<std::mutex>* lock);
  // Starts reads of the keys that leases depend on, if they are due.
  void CheckKeys(std::unique_lock<std::mutex>* lock);
  // `read` has an item for each of `leases`.
  void OnKeysRead(const std::vector<std::pair<uint64_t, KeyVersion>>& leases,
                  const v1::MultiGetResponse& read);
  // Takes out those that have ended, and calls them lost without the lock.
  void DropEnded(std::unique_lock<std::mutex>* lock);
  // Revokes the leases that are idle until this time at most.
  void RevokeIdle(Clock::time_point time, std::unique_lock<std::mutex>* lock);

  const Ask ask_;
  const Read read_;
  const Revoke revoke_;
  const SharedChoice choice_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<uint64_t, Kept> leases_;
  Clock::time_point check_keys_at_ = Clock::time_point::max();  // max: no lease depends on a key
  std::deque<Idle> idle_;                                       // the oldest first
  Clock::time_point wakes_at_ = Clock::time_point::max();       // the thread, at the latest
  uint64_t forced_moves_ = 0;
  bool pool_closed_ = false;
  bool stopped_ = false;
  std::thread thread_;
};

}  // namespace kvd::client
