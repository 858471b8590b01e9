// The public Controller service, at any store: each call goes to the controller's leader.
#pragma once

#include "kvd/v1/controller.grpc.pb.h"
#include "server/grpc/transport/controller_route.h"

namespace kvd::service {

class ControllerService {
 public:
  explicit ControllerService(node::GroupCaller* caller) : caller_(caller) {}

  grpc::Service* service() { return &service_; }
  void Start(grpc::ServerCompletionQueue* queue, Gate* gate) {
    UnaryServer<decltype(service_)> server{&service_, queue, {&stopped_, gate}};
    KVD_SERVE_CONTROLLER(server)
  }
  void Stop() { stopped_ = true; }

 private:
  node::GroupCaller* caller() const { return caller_; }

  node::GroupCaller* const caller_;
  KVD_SERVICE_CONTROLLER service_;
  bool stopped_ = false;
};

}  // namespace kvd::service
