// Blocking calls of the Controller service, at whichever of the given stores answers. Thread-safe.
#pragma once

#include <chrono>
#include <string>
#include <type_traits>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "kvd/v1/controller.grpc.pb.h"

namespace kvd::client {

class ControllerClient {
 public:
  // Requires: there is an address.
  ControllerClient(std::vector<std::string> addresses, std::chrono::milliseconds deadline,
                   Security security = nullptr)
      : stores_(std::move(addresses), deadline, std::move(security)) {}

  // See AnyStore. An operation is begun once.
  template <class Request, class Response>
  absl::StatusOr<Response> Call(grpc::Status (v1::Controller::Stub::*method)(grpc::ClientContext*,
                                                                             const Request&,
                                                                             Response*),
                                const Request& request) {
    return stores_.Call(method, request,
                        {.repeatable = !std::is_same_v<Request, v1::BeginRequest>});
  }

 private:
  AnyStore stores_;
};

}  // namespace kvd::client
