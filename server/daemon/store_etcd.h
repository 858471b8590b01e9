// The store's part in etcd's API (--etcd-listen). Calls about keys are answered on the groups'
// loops, those about the cluster on the store's own.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "server/daemon/config/server_options.h"
#include "server/daemon/grpc_port.h"
#include "server/daemon/store_services.h"
#include "server/http/http_message.h"

namespace kvd::server {

class StoreEtcd {
 public:
  // All given outlive it.
  StoreEtcd(const ServerOptions& options, const StoreServices::Sources& sources,
            StoreServices* services, GrpcPort* port);
  ~StoreEtcd();

  // For the server, which runs before Start.
  grpc::Service* service();
  // Starts the JSON gateway, which takes the HTTP/1 connections of `port` and runs their calls on
  // the store's loop. Before the port serves. The functions are called on its thread, from Start
  // on.
  absl::Status OpenGateway(GrpcPort* port, const service::PortSecurity& security,
                           std::function<std::string(const service::HttpPeer&)> metrics,
                           std::function<v1::ClusterRole::Kind()> role);
  // Closes the gateway's connections. After the port has stopped, and before the loops do.
  void CloseGateway();
  // On the store's loop, whose queue is given: takes calls from now on.
  void Start(grpc::ServerCompletionQueue* queue);
  // Ends all calls. On the store's loop, before the other services and the node stop.
  void Stop();

  // Both on the store's loop.
  void FillReport(internal::v1::ReportRequest* report) const;
  void Collect(service::Metrics* metrics);

 private:
  struct Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace kvd::server
