// A request during its dispatch. Lives on one loop.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "proto/foundation/runtime/attempt.h"
#include "raft/host/host.h"
#include "server/request/lease/lease_keeper.h"
#include "server/request/protocol/request_waits.h"

namespace kvd::service {

using ItemCallback = std::function<void(ResponseItem)>;

struct Request {
  // The number of redirects that a store follows for a client.
  static constexpr int kHopsMax = 3;

  // The start of a wait for other replicas, and the counters of the log at that time.
  struct Replication {
    const raft::Host* host = nullptr;
    MonotonicTime began;
    uint64_t syncs = 0;
    Duration sync_time{};
  };

  // A request that is routed by the item's key, and may follow all redirects.
  static std::shared_ptr<Request> Make(RequestItem item, ItemCallback done);

  // Records a wait for the log of slow requests. The next dispatch or the response ends the wait.
  void BeginWait(Loop* loop, RequestWaits::Cause cause);
  // The time between these two calls is divided between replication and this loop's log writes.
  void BeginReplication(Loop* loop, const raft::Host& host);
  void EndReplication(Loop* loop);

  RequestItem item;
  ItemCallback done;
  std::string key;  // for routing; with `reverse`, the end of its range
  bool reverse = false;
  MonotonicTime held_until = kLongAgo;       // if it was held
  int hops = 0;                              // the redirects that it may still follow
  GroupId meant;                             // by the store that forwarded it; 0: unknown
  std::shared_ptr<Pieces> pieces;            // of files that it reads; null: nothing was missing
  std::optional<lease::Office> office;       // a write: only while it lasts
  bool one_attempt = false;                  // a write whose failure must leave no outcome
  bool in_turn = false;                      // a read that has waited for its turn
  bool preparing = false;                    // a read, during the call of GroupReads::Prepare
  bool needs_leader = false;                 // a read that a follower could not serve
  MonotonicTime leader_deadline = kLongAgo;  // if it has waited for a leader
  MonotonicTime forwarded_at = kLongAgo;     // of a write, before any retry
  int retries = 0;                           // of a write, after an unknown outcome
  MonotonicTime reservation_deadline = kLongAgo;  // if it has waited for a reservation
  std::shared_ptr<RequestWaits> waits;            // null until it has waited
  Replication replication;
};

using RequestPtr = std::shared_ptr<Request>;

}  // namespace kvd::service
