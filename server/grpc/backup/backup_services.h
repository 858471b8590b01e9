// The services Backups, BackupTasks and Standby, at any store. Schedules and the cluster's role are
// the controller leader's, and a task runs at the store that it names. Lives on the store's loop.
#pragma once

#include <memory>
#include <vector>

#include "server/grpc/auth/gate.h"
#include "server/node/node.h"

namespace grpc {
class ServerCompletionQueue;
class Service;
}  // namespace grpc

namespace kvd::service {

class BackupServices {
 public:
  // `node` outlives it.
  explicit BackupServices(node::Node* node);
  ~BackupServices();

  grpc::Service* schedules();
  grpc::Service* tasks();
  grpc::Service* standby();
  void Start(grpc::ServerCompletionQueue* queue, Gate* gate);
  // Accepts no more calls.
  void Stop() { stopped_ = true; }

 private:
  struct Services;

  const std::unique_ptr<Services> services_;
  bool stopped_ = false;
};

}  // namespace kvd::service
