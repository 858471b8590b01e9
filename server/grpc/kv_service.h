// The public Kv service, asynchronous on the loop's queue. Translation only: requests go to the
// dispatcher in the pipeline's form.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "kvd/v1/kv.grpc.pb.h"
#include "proto/foundation/runtime/periodic_timer.h"
#include "proto/network/grpc/grpc_network.h"
#include "server/admission/ticket.h"
#include "server/auth/peer_owner.h"
#include "server/grpc/transport/loop_requests.h"
#include "server/grpc/transport/response_batch.h"
#include "server/grpc/transport/unary.h"
#include "server/http/metrics.h"
#include "server/request/dispatcher.h"
#include "server/request/subscription.h"

namespace kvd::service {

// Forwards over the same pipelines that clients use.
class PipelineForwarder : public Forwarder {
 public:
  // Steps of writes over several groups go by `steps`, on connections of their own: the writes that
  // wait for them may be all that a store takes of a connection at a time. Both outlive it.
  PipelineForwarder(client::GrpcNetwork* network, client::GrpcNetwork* steps)
      : network_(network), steps_(steps) {}
  void Forward(const std::string& address, RequestItem item,
               std::function<void(absl::StatusOr<ResponseItem>)> done) override;

 private:
  client::GrpcNetwork* const network_;
  client::GrpcNetwork* const steps_;
};

using KvMethods = KVD_SERVICE_KV;

class KvService {
 public:
  // What answers on one of the store's loops: calls of `service`, which several may share.
  struct Surroundings {
    CqLoop* loop;
    Dispatcher* dispatcher;
    Metrics* metrics;
    KvMethods* service;
  };
  // All given outlive the service.
  explicit KvService(const Surroundings& s)
      : loop_(s.loop),
        dispatcher_(s.dispatcher),
        metrics_(s.metrics),
        requests_(LoopRequests::Of(s.loop)),
        service_(*s.service),
        batch_(std::make_shared<ResponseBatch>(s.loop)) {}

  // How long each other store takes to answer a Raft message: the longer, the more requests may be
  // under way at a time. Call it before Start.
  void set_round_trips(std::function<std::map<StoreId, Duration>()> round_trips) {
    round_trips_ = std::move(round_trips);
  }

  // Decides on a DeleteRange without a range. Receives a description of the caller, and may call
  // back on any thread. Call it before Start.
  using DeleteAllGuard = std::function<void(std::string, Gate::Done)>;
  void set_delete_all_guard(DeleteAllGuard guard) { delete_all_guard_ = std::move(guard); }

  void Start(grpc::ServerCompletionQueue* queue, Gate* gate);
  void Stop();

 private:
  class PipelineStream;
  template <class Stream, class Request, class Response>
  class PagedStream;
  class ScanStream;
  class WatchStream;
  class MultiWatchStream;

  // The source of an admitted request. The pointers live until the request is answered.
  struct Origin {
    const Peer* peer;
    admission::Connection* connection;
    Duration queued;
  };
  struct Trace;

  // Has the dispatcher execute the request, and counts it in the metrics.
  void Execute(const Origin& origin, RequestItem&& item, ItemCallback done);
  void ExecuteWaiting(const Origin& origin, RequestItem item, ItemCallback done);
  // Withholds the result of a wait if the user has lost the permission meanwhile.
  ItemCallback RecheckedAfterWait(Peer peer, RequestItem item, ItemCallback done);
  void ExecuteDeleteAll(const Origin& origin, RequestItem item, ItemCallback done);
  // Responds with the error, and counts it in the metrics.
  void Refuse(const RequestItem& item, const absl::Status& status, const ItemCallback& done);
  // Execute, for an item of a pipeline, if the gate allows it. `peer` is the origin's.
  void ExecuteFor(Peer* peer, const Origin& origin, RequestItem&& item, ItemCallback done);
  void LogSlow(const Trace& trace, Duration took, const ResponseItem& response);
  // A unary call is a pipeline of one item.
  template <class Operation>
  void ServeItem(UnaryServer<KvMethods> server, UnaryServer<KvMethods>::Accept accept);
  void Txn(const Peer& peer, v1::TxnRequest* request, Answer<v1::TxnResponse> answer);
  // In the files *_stream.cc: accept streams from now on.
  void AcceptPipeline();
  void AcceptScan();
  void AcceptWatch();
  void AcceptMultiWatch();

  CqLoop* const loop_;
  Dispatcher* const dispatcher_;
  Metrics* const metrics_;
  admission::RequestQueue& requests_;
  KvMethods& service_;
  grpc::ServerCompletionQueue* queue_ = nullptr;
  Gate* gate_ = nullptr;  // null: nothing is checked or audited
  // Calls may outlive the service.
  const std::shared_ptr<ResponseBatch> batch_;
  const std::shared_ptr<watch::WatchDirectory> watches_ = std::make_shared<watch::WatchDirectory>();
  std::function<std::map<StoreId, Duration>()> round_trips_;
  DeleteAllGuard delete_all_guard_;
  std::vector<std::weak_ptr<CallerWaits>> callers_;
  PeriodicTimer limit_timer_;  // adapts the limit of requests in flight to the round trips
  bool stopped_ = false;
};

}  // namespace kvd::service
