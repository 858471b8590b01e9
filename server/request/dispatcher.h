// Executes each request on the local replica that serves its key, or forwards it to the group's
// leader. It follows redirects, and retries a forwarded write with an unknown outcome under its
// writer identity. The entry point for unary calls, pipelines and the simulator. Lives on the
// store's loop.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "proto/foundation/runtime/lifetime.h"
#include "raft/host/host.h"
#include "server/request/forward/forward_monitor.h"
#include "server/request/forward/proxy_writer.h"
#include "server/request/leader_wait.h"
#include "server/request/lease/lease_keeper.h"
#include "server/request/protocol/history_view.h"
#include "server/request/protocol/refusal_streaks.h"
#include "server/request/protocol/request_waits.h"
#include "server/request/protocol/router.h"
#include "server/request/protocol/translate.h"
#include "server/request/txn/reservations.h"
#include "server/request/txn/transactions.h"
#include "server/request/txn/turns.h"
#include "server/request/watch/change_polls.h"

namespace kvd::admission {
class RequestQueue;
}

namespace kvd::service {

using ItemCallback = std::function<void(ResponseItem)>;

// Carries a request to the loop of this store on which a group lives.
class LoopSwitch {
 public:
  virtual ~LoopSwitch() = default;
  // Requires: the group has a replica here, on another loop. Calls back once, on this loop.
  virtual void Carry(GroupId group, RequestItem item, ItemCallback done) = 0;
  // Answers a get in the place of the group's loop, if that stands still and needs nobody else for
  // it. Whether it did. Requires: as Carry.
  virtual bool Answer(GroupId group, const RequestItem& item, ResponseItem* out) = 0;
};

struct Identity {
  ClusterId cluster;
  StoreId store;
  std::string address;
};

struct DispatcherOptions {
  // Requests for a shard that is just arriving wait for it so long, and so many of them; so do
  // reads of what a job's output is just about to replace.
  Duration hold_max = milliseconds(2000);
  size_t held_max = 8192;
  size_t held_bytes_max = 64 << 20;
  watch::WatchBudgets watch;
};

class Dispatcher {
 public:
  // Requests that went on to another store.
  uint64_t forwarded() const { return forwarded_; }
  const DispatcherOptions& options() const { return options_; }
  // All given outlive the dispatcher, which lives on `loop`. `forwarder` may be null: then nothing
  // is forwarded.
  Dispatcher(Loop* loop, Router* router, Forwarder* forwarder, Identity identity,
             const DispatcherOptions& options = {});
  // Requests that are held are refused.
  ~Dispatcher();

  // For groups on other loops of this store. Without it there are none.
  void set_loop_switch(LoopSwitch* loops) { loops_ = loops; }
  // Gives turns to large reads that have waited. Without it, they continue immediately.
  void set_requests(std::shared_ptr<admission::RequestQueue> requests) {
    requests_ = std::move(requests);
  }

  // Answers a get for a group on this loop, if that needs nobody else: the group may answer now,
  // and all that it takes is in memory. Whether it did.
  bool Answer(GroupId group, const RequestItem& item, ResponseItem* out);

  // Calls back exactly once, perhaps at once.
  void Execute(RequestItem item, ItemCallback done);
  // A hint that these keys are about to be read. Only the group of the first one benefits.
  void Prefetch(absl::Span<const std::string_view> keys);

  // The same for a request of this store's to etcd's keyspace, which no client may send.
  void ExecuteEtcd(RequestItem item, ItemCallback done);
  // Reads that wait for a revision up to this one go on: DataGroup::on_revision.
  void OnRevision(GroupId group, int64_t revision);

  // The shards of a group here have changed, or an output is published: what was held may go on.
  void OnShardsChanged();
  // Resumes the requests that wait for the group's leader: DataGroup::on_leader_known.
  void OnLeaderKnown(GroupId group) { leader_wait_.Wake(group); }

  // Looks after the group's parts of writes over several groups: DataGroup::on_transactions.
  void TendTransactions(GroupId group);
  // Tells those who watch keys of the group, and who looks after leases: DataGroup::on_changes.
  void OnChanges(GroupId group);

  // Valid until the loop's next task.
  const HistoryView& history() const { return *history_; }
  void set_history(std::shared_ptr<const HistoryView> history) { history_ = std::move(history); }
  // Records that a resume token was issued.
  void NoteWatched() { watched_ = true; }
  // Whether any was issued since the last call.
  bool TakeWatched() { return std::exchange(watched_, false); }

  const Identity& identity() const { return identity_; }
  Router* router() const { return router_; }
  uint64_t held() const { return held_.size(); }
  const RefusalStreaks& refusals() const { return refusals_; }

 private:
  // Places that a request goes on to.
  static constexpr int kHopsMax = 3;
  // The start of a wait for other replicas, and the counters of the log at that time.
  struct Replication {
    const raft::Host* host = nullptr;
    MonotonicTime began;
    uint64_t syncs = 0;
    Duration sync_time{};
  };
  struct Request {
    RequestItem item;
    ItemCallback done;
    std::string key;  // that it goes by; with `reverse` the end of its range
    bool reverse = false;
    MonotonicTime held_until = kLongAgo;       // if it was held
    int hops = 0;                              // places that it may still go on to
    GroupId meant;                             // by the store that passed it on; 0: not told
    std::shared_ptr<Pieces> pieces;            // of files that it reads; null: nothing was missing
    std::optional<lease::Office> office;       // a write: only while it lasts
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
  struct Held {
    RequestPtr request;
    size_t bytes = 0;
    std::unique_ptr<Timer> timer;
    uint64_t id = 0;
    absl::Status late;  // what to say if it has waited in vain
  };

  using AwaitingId = std::pair<GroupId, uint64_t>;
  struct Awaiting {
    RequestPtr request;
    int64_t revision = 0;
    std::unique_ptr<Timer> timer;
  };

  absl::Status Check(const RequestItem& item) const;
  void Dispatch(const RequestPtr& request);
  void ExecuteWrite(const RequestPtr& request, const Route& route);
  // Whether the write can't be carried out at once: it was held, refused or sent on, or `several`
  // is set, as other groups have some of its keys.
  bool IsHindered(const RequestPtr& request, const Route& route, bool* several);
  // Whether a condition is on a range of which the group has a part alone.
  bool HasRangeElsewhere(const shard::Command& command, const Route& route);
  // dispatcher_leader.cc: what the group's leader answers from its memory.
  void AwaitChanges(const RequestPtr& request, const Route& route);
  void AskOfLeases(const RequestPtr& request, const Route& route);
  // Of the store itself, for its own keys too.
  void ExecuteIn(const lease::Office& office, RequestItem item, ItemCallback done);
  static bool Lasts(const lease::Office& office, const shard::DataGroup& group);
  // Has the leader of the group that serves `key` carry out a step of a write over several groups.
  void SendStep(const std::string& key, const shard::Command& step,
                const v1::Reservation& reservation, Transactions::Answer answer);
  // Whether the write now waits for another transaction's reservation.
  bool AwaitReservation(const RequestPtr& request, GroupId group);
  void ExecuteStep(const Route& route, shard::Command step, const v1::Reservation& reservation,
                   shard::CommandCallback done);
  void EndReservation(GroupId group, uint64_t id);
  // dispatcher_forward.cc
  bool CanForward(const Request& request, const Route& route) const;
  void Forward(const RequestPtr& request, const Route& route);
  // Whether the write is sent again, because its outcome is unknown.
  bool RetryWrite(const RequestPtr& request, const Route& route,
                  const absl::StatusOr<ResponseItem>& answer);
  // Makes the write anonymous again. True if it was refused only because of this store's token.
  bool ReleaseIdentity(const RequestPtr& request, const Route& route,
                       const absl::StatusOr<ResponseItem>& answer);
  // The item to pass on, for the group that the route names. A copy if `kept`.
  static RequestItem PassedOn(const RequestPtr& request, const Route& route, bool kept);
  void ToOtherLoop(const RequestPtr& request, const Route& route);
  void OnForwarded(const RequestPtr& request, const Route& route, bool kept,
                   absl::StatusOr<ResponseItem> answer);

  // Whether the request now waits for a new leader of the group, until `until` at the latest.
  bool AwaitLeader(const RequestPtr& request, GroupId group, MonotonicTime until);
  void Hold(const RequestPtr& request, absl::Status late);
  void ResumeHeld();
  // The group here does not serve `key`: waits, goes on elsewhere, or refuses.
  void NotServed(const RequestPtr& request, const Route& route, std::string_view key);
  void Refuse(const RequestItem& item, const Route& route, const absl::Status& status,
              const ItemCallback& done);
  void FillHeader(v1::ResponseHeader* header, const Route& route, Timestamp token) const;
  Route RouteOf(const Request& request);
  // What was passed on to a group here is for that group, though the map here may not know yet that
  // it has, or is about to have, the keys: else both stores would send it to each other.
  Route RouteMeant(GroupId meant, std::string_view key, bool reverse);
  // The group refused when applying: with whom to ask instead.
  absl::Status WithNewOwner(const absl::Status& refusal, const Request& request,
                            const Route& route);

  // dispatcher_waits.cc
  // Makes the request's response carry its waits. The next Dispatch ends a wait in progress.
  RequestWaits& WaitsOf(Request* request);
  // The time between these two calls is divided between replication and this loop's log writes.
  void BeginReplication(Request* request, const raft::Host& host);
  void EndReplication(Request* request);

  // dispatcher_etcd.cc
  // Whether the read waits for a revision.
  bool AwaitRevision(const RequestPtr& request, const Route& route);
  void EndAwaiting(AwaitingId id);
  absl::Status ReadEtcd(const RequestItem& item, const Route& route, ResponseItem* out) const;

  // dispatcher_resume.cc
  // Whether a read that has waited may be large enough to need another turn of its owner.
  bool NeedsTurn(const Request& request) const;
  // Runs `task`, or refuses the request if the dispatcher has been destroyed.
  Task UnlessStopped(const RequestPtr& request, Task task);
  // Dispatches the request again, or refuses it if the store is stopping.
  Task Redispatch(const RequestPtr& request);
  // Fetches the request's pieces, and dispatches it again. Only the file contents are reused.
  void AwaitDisk(const RequestPtr& request, const Route& route);
  void ReadInTurn(const RequestPtr& request, GroupId group, const shard::ReadSpec& spec,
                  const shard::ReadPoint& point);

  // dispatcher_read.cc
  // As Answer, of whichever group has the key. If it can't, `pieces` has what it lacks in memory,
  // if that is why.
  bool AnswerAtOnce(const RequestItem& item, ResponseItem* out, std::shared_ptr<Pieces>* pieces);
  bool AnswerFrom(const Route& route, const RequestItem& item, ResponseItem* out,
                  std::shared_ptr<Pieces>* pieces);
  void DeleteNothing(const RequestItem& item, const ItemCallback& done) const;
  // What this store knows of the map.
  void Locate(const RequestItem& item, const ItemCallback& done);
  absl::Status ReadAny(const RequestItem& item, const Route& route, Timestamp at,
                       ResponseItem* out) const;
  // Whether the read waits for its turn at a key.
  bool AwaitTurn(const RequestPtr& request, const Route& route);
  // To be called when the write is applied: then others have their turn at its keys. Null: nobody
  // waits.
  std::function<void()> EndOfTurns(const RequestItem& write);
  bool FollowerMayServe(const Request& request, const Route& route) const;
  void ExecuteRead(const RequestPtr& request, const Route& route, bool read_index);
  static absl::Status CheckScanExpiry(const RequestItem& item, const Route& route);
  void Read(const RequestPtr& request, const Route& route,
            const absl::StatusOr<shard::ReadPoint>& point);
  absl::Status ReadGet(const RequestItem& item, const Route& route, Timestamp at,
                       ResponseItem* out) const;
  absl::Status ReadMultiGet(const RequestItem& item, const Route& route, Timestamp at,
                            ResponseItem* out) const;
  static absl::StatusOr<KeyRange> FillScan(const v1::ScanRequest& request, const Route& route,
                                           Timestamp at, v1::ScanResponse* response);
  absl::Status ReadScan(const RequestItem& item, const Route& route, Timestamp at,
                        ResponseItem* out) const;
  // Keys of a multi-get that several groups own.
  class MultiGetGathering;
  bool Gather(const RequestPtr& request, const Route& route);

  Loop* const loop_;
  Router* const router_;
  Forwarder* const forwarder_;
  LoopSwitch* loops_ = nullptr;
  std::shared_ptr<admission::RequestQueue> requests_;
  uint64_t forwarded_ = 0;
  std::shared_ptr<const HistoryView> history_ = std::make_shared<HistoryView>();
  bool watched_ = false;
  RefusalStreaks refusals_;
  const Identity identity_;
  const DispatcherOptions options_;
  ForwardMonitor forward_monitor_;
  ProxyWriter proxy_writer_;
  Reservations reservations_;
  LeaderWait reservation_wait_;
  std::unique_ptr<Transactions> transactions_;
  Turns turns_;
  LeaderWait leader_wait_;
  std::unique_ptr<watch::ChangePolls> watches_;
  std::unique_ptr<lease::LeaseKeeper> leases_;
  std::deque<Held> held_;
  size_t held_bytes_ = 0;
  std::map<AwaitingId, Awaiting> awaiting_;
  uint64_t next_held_ = 1;
  Lifetime lifetime_;
};

}  // namespace kvd::service
