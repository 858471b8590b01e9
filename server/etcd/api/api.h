// etcd's services for one keyspace on one of a store's loops: the table of their methods, and what
// they share. Uses no gRPC, so the simulator runs the same code.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "server/etcd/api/call.h"
#include "server/etcd/api/keyspace_client.h"
#include "server/etcd/api/list_prefetcher.h"
#include "server/etcd/api/ranges.h"
#include "server/etcd/api/rights.h"
#include "server/etcd/api/watch_hub.h"
#include "server/etcd/requests/request_summary.h"

namespace kvd::etcd {

// The defaults are etcd's.
struct ApiOptions {
  size_t txn_operations_max = 128;
  size_t request_bytes_max = 3 << 19;
  Duration progress_interval = std::chrono::minutes(10);
};

class Api;

// A call that a service answers. As it is, one with one request and one response.
class Exchange : public Call, public std::enable_shared_from_this<Exchange> {
 public:
  using Handler = std::function<void(const std::shared_ptr<Exchange>&)>;
  struct Ends {
    Api* api = nullptr;
    Caller caller;
    std::shared_ptr<Reply> reply;
    std::shared_ptr<void> counted;  // see Api::has_calls
  };

  // `handler` outlives it.
  explicit Exchange(Ends ends, const Handler* handler = nullptr)
      : ends_(std::move(ends)), handler_(handler), ticket_(ends_.reply->ticket) {}

  // Waits for admission, checks the caller's permissions, and passes the request to Handle.
  void Receive(MessagePtr request) override;
  void Cancel() override { End(absl::CancelledError("the client disconnected")); }

  Api& api() const { return *ends_.api; }
  Caller& caller() { return ends_.caller; }
  // Null if the call bypasses admission, or has ended.
  const admission::TicketPtr& ticket() const { return ticket_; }
  // Ends the call with an error if it has waited until about its deadline. Returns ended().
  bool EndIfLate();
  template <class Request>
  Request& request() const {
    return static_cast<Request&>(*request_);
  }
  // OK, or etcd's error.
  absl::Status Admit(Needed& needed, const Message& request);
  // The same for a call that goes on: whether it still may. Counts nothing.
  absl::Status Readmit(Needed& needed);
  absl::Status Readmit(const Message& request);
  // Whether users or roles have changed since the last of these two.
  bool RightsAreOutdated() const;

  // Fills in the header; `revision` as for KeyspaceClient::FillHeader.
  template <class Response>
  void Send(Response* response, int64_t revision = 0);
  template <class Response>
  void Answer(Response* response, int64_t revision = 0) {
    Send(response, revision);
    End(absl::OkStatus());
  }
  // As in Reply. Requires: TakesParts().
  void SendPart(const Message& part);
  bool TakesParts() const { return ticket_ != nullptr && ends_.reply->takes_parts(); }
  // Only the first call counts.
  void End(const absl::Status& status);
  bool ended() const { return ended_; }

 protected:
  virtual void Handle() { (*handler_)(shared_from_this()); }
  virtual void OnEnd(const absl::Status&) {}
  void SendFilled(const Message& response);
  // Whether the stream may queue a response of `bytes`: its owner has the memory, and is within the
  // limit of bytes. After false, OnDrained follows.
  bool HasRoom(size_t bytes = SIZE_MAX);
  // Count the requests that a stream has received and not answered against the owner's buffers.
  absl::Status AddWaiting(size_t bytes, bool renews = false);
  void RemoveWaiting(size_t bytes) {
    if (ticket_ != nullptr) ticket_->ReturnBuffers(bytes);
  }
  // Runs `task` in a turn of the owner, or now if the call has no ticket.
  void RunInTurn(Task task) { ticket_ != nullptr ? ticket_->Continue(std::move(task)) : task(); }
  template <class Self>
  std::shared_ptr<Self> Share(Self* self) {
    return {shared_from_this(), self};
  }

 private:
  void Start();
  bool HasMemoryFor(size_t bytes);
  absl::Status CheckKeyspace(const acl::Need& need);
  // Converts a verdict of the guard, which has audited it.
  absl::Status FromGuard(const absl::Status& verdict);
  void EndTicket(const absl::Status& status);

  Ends ends_;
  const Handler* const handler_;
  admission::TicketPtr ticket_;
  MessagePtr request_;
  RequestSummary summary_;
  MonotonicTime received_at_;
  std::unique_ptr<Timer> pause_;  // for the limit of bytes
  size_t part_bytes_ = 0;
  bool refusal_audited_ = false;
  bool ended_ = false;
};
using ExchangePtr = std::shared_ptr<Exchange>;

class Api : public CallServer {
 public:
  // Has the services KV, Watch, Lease, Lock, Election and Import, and Maintenance's snapshots and
  // hashes. `guard` may be null: all is allowed. All given outlive it.
  Api(Loop* loop, KeyspacePort port, KeyspaceView* view, Guard* guard, const ApiOptions& options);

  // `name`: a method's full name. `handle` takes the request and the exchange.
  template <class Request, class Handle>
  void Serve(const std::string& name, Handle handle) {
    EntryOf(name).handler = [handle](const ExchangePtr& x) { handle(x->request<Request>(), x); };
  }
  // For calls that last: they end when the store stops, or lack the leader that they require.
  template <class Stream>
  void ServeStream(const std::string& name) {
    EntryOf(name).make = [](Exchange::Ends ends) {
      return std::make_shared<Stream>(std::move(ends));
    };
  }
  bool Serves(Method method) const { return entries_.contains(method); }
  bool Lasts(Method method) const { return entries_.at(method).make != nullptr; }

  // Requires: Serves(method).
  std::shared_ptr<Call> Begin(Method method, Caller caller, std::shared_ptr<Reply> reply) override;
  // Ends all calls, and refuses further ones.
  void Stop(const absl::Status& reason);
  // Whether a call refers to it, even one that has ended.
  bool has_calls() const { return call_counter_.use_count() > 1; }
  const KeyspaceView& view() const { return client_.view(); }

  KeyspaceClient& client() { return client_; }
  Ranges& ranges() { return ranges_; }
  ListPrefetcher& lists() { return lists_; }
  WatchHub& hub() { return hub_; }
  const ApiOptions& options() const { return options_; }

 private:
  friend class Exchange;
  struct Entry {
    Exchange::Handler handler;
    std::function<ExchangePtr(Exchange::Ends)> make;
  };

  Entry& EntryOf(const std::string& name);
  void WatchLeader();

  const ApiOptions options_;
  Guard* const guard_;
  KeyspaceClient client_;
  Ranges ranges_{&client_};
  ListPrefetcher lists_{&client_, &ranges_};
  WatchHub hub_{&client_};
  std::map<Method, Entry> entries_;
  std::map<const Exchange*, ExchangePtr> streams_;
  std::unique_ptr<Timer> leader_watch_;
  const std::shared_ptr<void> call_counter_ = std::make_shared<bool>();
};

template <class Response>
void Exchange::Send(Response* response, int64_t revision) {
  api().client().FillHeader(revision, response->mutable_header());
  SendFilled(*response);
}

}  // namespace kvd::etcd
