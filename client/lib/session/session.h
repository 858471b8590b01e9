// The client's decisions: which store to ask, when to try again, and what an answer or its absence
// means, such that a retry never executes a write twice and an unknown outcome is never called a
// failure. Reactive: the same code runs on a thread over gRPC and in the simulator.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/statusor.h"
#include "client/lib/session/range_cache.h"
#include "client/lib/session/send_window.h"
#include "client/lib/session/store_rotation.h"
#include "client/lib/session/surveyor.h"
#include "proto/foundation/base/ids.h"
#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/items/items.h"
#include "proto/network/network.h"
#include "proto/types/timestamp.h"

namespace kvd::client {

using kvd::RequestItem;
using kvd::ResponseItem;

struct SessionOptions {
  std::vector<std::string> addresses;  // at least one, host:port
  ClusterId cluster;                   // 0: whichever answers first
  // If it is set, it decides the cluster and its addresses instead.
  SharedChoice choice;
  // One attempt waits this long for its answer before another store is tried.
  Duration attempt_timeout = milliseconds(2000);
  Duration backoff_min = milliseconds(10);
  Duration backoff_max = milliseconds(500);
  // A write whose token would be older than this fetches a fresh one first: should its first
  // attempt get lost, its retries can still be told from new writes.
  Duration token_age_max = std::chrono::seconds(60);
  // While it is in use, it learns so often which stores there are.
  Duration stores_age_max = std::chrono::seconds(10);
};

class Session {
 public:
  using Callback = std::function<void(absl::StatusOr<ResponseItem>)>;

  // The pointers outlive the session. Draws its client id from the loop's randomness. `surveys`
  // replaces `network` for the surveys of a choice.
  Session(Loop* loop, Network* network, const SessionOptions& options, Network* surveys = nullptr);
  ~Session();

  // Executes a request, exactly once if it is a write, and calls back by `deadline`. Requests
  // beyond what may be on its way to a store (SendWindow) wait here, in order, and their deadlines
  // with them, as long as that store answers earlier ones. UNKNOWN (OutcomeUnknown): a write that
  // may or may not have been applied, now or later. DEADLINE_EXCEEDED: a read, or a write that was
  // never sent. Fills the request's header.
  //
  // A request with WaitOptions bypasses the window, and its wait is added to `deadline`. A request
  // for a lock, queue or collection goes to a store that serves it; FAILED_PRECONDITION if all
  // stores are too old.
  void Submit(RequestItem item, MonotonicTime deadline, Callback callback);

  // Ends all calls, as if their deadlines had passed.
  void FailAll();

  // Highest timestamp seen in any answer.
  Timestamp token() const { return token_; }
  ClientId client_id() const { return client_id_; }
  ClusterId cluster() const { return cluster_; }
  // The stores known so far.
  const std::vector<std::string>& addresses() const { return stores_.addresses(); }
  // The store believed to lead.
  const std::string& leader() const { return leader_; }
  // A store to try when the believed leader did not answer.
  const std::string& NextAddress() { return stores_.Advance(loop_->Now()); }
  // The store is avoided for a while, unless another one names it as a leader.
  void NoteUnresponsive(const std::string& address);
  // Fetches the list of stores in the background, unless it is recent.
  void DiscoverStores() {
    if (StoresAreOld()) Locate("");
  }
  void NoteLeader(const std::string& address);
  // Also forgets the leaders of all groups: the store forwards requests, and names them again.
  void ResetLeaders(const std::string& address);
  // `fresh`: it is at or above the group's clock when the call was made.
  void NoteToken(Timestamp token, bool fresh);
  // Calls `sent` once, when the next write is first sent. The versions of that write and of all
  // later ones are above the token passed.
  void OnNextWrite(std::function<void(Timestamp)> sent) {
    on_next_write_.push_back(std::move(sent));
  }
  // Where the keys are, as far as this client was told.
  const RangeCache& ranges() const { return ranges_; }
  void NoteLocated(const v1::LocateResponse& located);
  // Applies a change of the choice that another part of the client has caused.
  void FollowChoice();
  // Makes a survey soon, if another cluster may have taken over.
  void SuspectFailover();
  size_t in_flight() const { return calls_.size(); }

 private:
  struct Call;

  // session_token.cc
  void FetchTokenFor(uint64_t write);
  bool FetchesToken(uint64_t call) const;
  void RefuseWaiting(GroupId group, uint64_t write, const absl::Status& why);
  void FetchTokens();
  void SendWaiting();
  absl::Status Unsent(const Call& call) const;
  std::string AddressFor(Call& call);
  void Locate(const std::string& key);
  bool StoresAreOld() const { return loop_->Now() - stores_at_ >= options_.stores_age_max; }
  void NoteGroup(const Call& call, GroupId group, const std::string& leader);
  void Send(uint64_t id);
  // session_failover.cc
  bool IsBindingOutdated() const;
  // Each returns whether the call now waits for a survey.
  bool HoldsUnbound(uint64_t id);
  bool HoldsRefused(uint64_t id, Call& call, const absl::Status& error);
  void ReleaseHeld();
  // Takes all calls to the new cluster.
  void Move(bool forced);
  // session_recipes.cc
  std::vector<std::string> UntriedStores(const Call& call) const;
  // Empty if the call is routed like any other.
  std::string AddressForRecipe(const Call& call, const std::string& hint) const;
  void OnStoreTooOld(uint64_t id, Call& call);
  void NoteRecipeResponse(const Call& call, const v1::ResponseHeader& header);
  // Shortens the request's wait to the time that is left of it, and returns that time.
  Duration BeginWait(Call& call);
  // A store that has frozen would go unnoticed until the end of a wait. So a store with waiting
  // calls is probed, and they are sent again if it does not respond.
  void ScheduleProbe(const std::string& address, Duration delay);
  std::vector<uint64_t> WaitsAt(const std::string& address) const;
  void Probe(std::string address);
  // session_window.cc
  // Whether the call may be sent to its address now; if not, it waits until there is room.
  bool EnterWindow(uint64_t id, Call& call);
  void LeaveWindow(Call& call);
  // When the call ends as far as is known now: later if it waits and the store has answered others.
  MonotonicTime EndOf(const Call& call) const;
  void SendQueued(const std::string& address);
  absl::Status StillQueued(const Call& call) const;
  void NoteOutcome(const Call& call, const absl::StatusOr<ResponseItem>& answer);
  void OnAnswer(uint64_t id, uint32_t attempt, absl::StatusOr<ResponseItem> answer);
  void OnError(uint64_t id, Call& call, const absl::Status& error);
  void Fail(uint64_t id, const Call& call, const absl::Status& error);
  void RetryAfter(uint64_t id, Call& call, Duration delay);
  void WatchDeadline(uint64_t id, Call& call, MonotonicTime now);
  void SetDeadlineTimer(uint64_t id, Call& call);
  void OnDeadline(uint64_t id);
  void Finish(uint64_t id, absl::StatusOr<ResponseItem> result);
  absl::Status Unanswered(const Call& call) const;
  Duration RetryDelay(const Call& call);

  Loop* const loop_;
  Network* const network_;
  const SessionOptions options_;
  const ClientId client_id_;
  ClusterId cluster_;
  uint64_t next_sequence_ = 1;
  uint64_t next_call_ = 1;
  Timestamp token_;
  MonotonicTime token_at_ = kLongAgo;
  // The reads that fetch a token, by the group they are sent to; 0: the group is not known.
  std::map<GroupId, uint64_t> token_fetches_;
  std::vector<uint64_t> wait_for_token_;  // writes
  std::vector<std::function<void(Timestamp)>> on_next_write_;
  std::string leader_;
  // Serves locks, queues and collections while the cluster is being upgraded; otherwise empty.
  std::string recipe_store_;
  std::map<std::string, std::unique_ptr<Timer>> probes_;  // by address
  RangeCache ranges_;
  bool locating_ = false;
  StoreRotation stores_;
  size_t locate_turn_ = 0;
  MonotonicTime stores_at_ = kLongAgo;  // when addresses were asked for
  absl::btree_map<uint64_t, std::unique_ptr<Call>> calls_;
  std::unique_ptr<Timer> new_calls_timer_;     // see WatchDeadline
  std::map<std::string, SendWindow> windows_;  // by address
  std::optional<Surveyor> surveyor_;           // set if there is a choice
  Binding binding_;
  std::vector<uint64_t> held_;  // calls that wait for a survey
  Lifetime lifetime_;
};

}  // namespace kvd::client
