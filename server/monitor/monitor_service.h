// The public Monitor service. Lives on the store's loop.
#pragma once

#include "server/grpc/transport/unary.h"
#include "server/monitor/client_usage.h"
#include "server/monitor/load_recorder.h"

namespace kvd::monitor {

class MonitorService {
 public:
  // The pointers outlive it.
  MonitorService(CqLoop* loop, const raft::HostSet* hosts, node::Node* node,
                 client::GrpcNetwork* network, LoadSampler sampler,
                 std::vector<admission::RequestQueue*> queues, const node::RulesCopy* rules,
                 ClientUsage::ListHoldings holdings)
      : loop_(loop),
        hosts_(hosts),
        node_(node),
        peers_(loop, node, network),
        recorder_(loop, &peers_, std::move(sampler)),
        storage_(loop, &node->groups(), rules),
        clients_(std::move(queues), &storage_, std::move(holdings)) {}

  grpc::Service* service() { return &service_; }
  void Start(grpc::ServerCompletionQueue* queue, service::Gate* gate);
  void Stop();
  void Collect(service::Metrics* metrics);

  // Takes a profile of the process. Set before Start.
  std::function<void(const v1::ProfileRequest&, std::function<void(absl::StatusOr<std::string>)>)>
      take_profile;

 private:
  void GetCaller(const service::Peer& peer, v1::GetCallerRequest* request,
                 const service::Answer<v1::GetCallerResponse>& respond) const;
  void ListReplicas(v1::ListReplicasRequest* request,
                    const service::Answer<v1::ListReplicasResponse>& respond);
  void GetLoad(v1::GetLoadRequest* request, const service::Answer<v1::GetLoadResponse>& respond);
  void ListClients(v1::ListClientsRequest* request,
                   const service::Answer<v1::ListClientsResponse>& respond);
  void Disconnect(const service::Peer& peer, v1::DisconnectRequest* request,
                  const service::Answer<v1::DisconnectResponse>& respond);
  void Profile(v1::ProfileRequest* request,
               const service::Answer<v1::ProfileResponse>& respond) const;
  v1::GetCallerResponse Describe(const service::Peer& peer) const;
  v1::ListReplicasResponse OwnReplicas() const;
  v1::ListReplicasResponse AllReplicas(PeerCalls::Results<v1::ListReplicasResponse> results) const;

  Loop* const loop_;
  const raft::HostSet* const hosts_;
  node::Node* const node_;
  PeerCalls peers_;
  LoadRecorder recorder_;
  OwnerStorage storage_;
  ClientUsage clients_;
  KVD_SERVICE_MONITOR service_;
  bool stopped_ = false;
};

}  // namespace kvd::monitor
