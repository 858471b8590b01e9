// etcd's services on a gRPC server. They are made from the descriptors of their methods: generated
// stubs would take long to compile, for nothing.
#pragma once

#include <grpcpp/completion_queue.h>
#include <grpcpp/impl/codegen/service_type.h>

#include <functional>
#include <memory>
#include <vector>

#include "server/etcd/api/keyspace_router.h"
#include "server/grpc/transport/connection_keyspaces.h"

namespace kvd::service {
class Gate;
}

namespace kvd::etcd {

class GrpcServices {
 public:
  // The calls of one loop. All of it outlives them.
  struct Lane {
    KeyspaceRouter* router = nullptr;
    const service::ConnectionKeyspaces* connections = nullptr;
    grpc::ServerCompletionQueue* queue = nullptr;
    const service::Gate* gate = nullptr;  // null: callers need no identity
    // Told of each call of the KV service: whether it only reads, its code, and how long it took.
    std::function<void(bool reads, int code, Duration)> observe;
  };
  class Table;

  // `api` serves all methods, and tells which of them last.
  explicit GrpcServices(const Api& api);
  ~GrpcServices();

  // For the server's builder.
  grpc::Service* service();
  // Takes calls of the methods that `takes` chooses from now on, until the lane's router stops.
  void Accept(const Lane* lane, const std::function<bool(Method)>& takes);

 private:
  const std::unique_ptr<Table> table_;
};

}  // namespace kvd::etcd
