// The store's part in etcd's API (--etcd-listen). Calls about keys are answered on the groups'
// loops, those about the cluster on the store's own.
#pragma once

#include <memory>
#include <vector>

#include "server/daemon/server_options.h"
#include "server/daemon/store_services.h"

namespace kvd::server {

class StoreEtcd {
 public:
  // All given outlive it.
  StoreEtcd(const ServerOptions& options, const StoreServices::Sources& sources,
            StoreServices* services);
  ~StoreEtcd();

  // For the server, which runs before Start.
  grpc::Service* service();
  // On the store's loop, whose queue is given: takes calls from now on.
  void Start(grpc::ServerCompletionQueue* queue);
  // Ends all calls. On the store's loop, before the other services and the node stop.
  void Stop();

 private:
  struct Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace kvd::server
