// The store's gRPC port and the server behind it. The port is taken first of all: a store that
// can't be reached must not found or join anything, nor leave files.
#pragma once

#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/grpc/transport/listener.h"

namespace kvd::server {

class GrpcPort {
 public:
  // `listen`: HOST:PORT. Connections are turned away until Serve. The error names the flag.
  static absl::StatusOr<std::unique_ptr<GrpcPort>> Take(const std::string& listen);

  // Takes a second port, for clients of etcd's API; the same server answers on it. Before Serve.
  // The error names the flag.
  absl::Status TakeEtcd(const std::string& listen);
  // Null until TakeEtcd has succeeded.
  Listener* etcd_listener() const { return etcd_listener_.get(); }
  const service::ConnectionKeyspaces* keyspaces() const { return &keyspaces_; }

  // Where a loop gets its calls from: one for each loop that answers any. Before Serve.
  std::unique_ptr<grpc::ServerCompletionQueue> AddQueue();
  // Serves from now on. The services outlive this; the loops of all queues run until after Stop.
  absl::Status Serve(const std::vector<grpc::Service*>& services,
                     const service::PortSecurity& security);
  // A channel to the services that bypasses the port. Requires: Serve gave OK.
  std::shared_ptr<grpc::Channel> InProcessChannel();
  // Accepts no more connections; calls under way have 300 ms to end. Requires: Serve gave OK.
  void Stop();

 private:
  explicit GrpcPort(std::unique_ptr<Listener> listener);

  service::ConnectionKeyspaces keyspaces_;
  std::unique_ptr<grpc::ServerBuilder> builder_;  // null once it has built
  std::unique_ptr<grpc::Server> server_;
  const std::unique_ptr<Listener> listener_;
  std::unique_ptr<Listener> etcd_listener_;  // may be null
};

}  // namespace kvd::server
