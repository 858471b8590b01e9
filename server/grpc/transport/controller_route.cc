#include "server/grpc/transport/controller_route.h"

#include "shardctrler/state/types.h"

namespace kvd::service {

UnaryHandler ControllerHandler(node::GroupCaller* caller, const char* field, bool once,
                               const Gate::Message& request_type) {
  using internal::v1::StoreRequest;
  using internal::v1::StoreResponse;
  const auto* request_field = StoreRequest::descriptor()->FindFieldByName(field);
  const auto* response_field = StoreResponse::descriptor()->FindFieldByName(field);
  auto run = [=](const Peer&, Gate::Message* request, Responder respond) {
    StoreRequest wire;
    request->GetReflection()->Swap(
        request, StoreRequest::GetReflection()->MutableMessage(&wire, request_field));
    caller->ToLeader(
        shardctrler::kControllerGroup, std::move(wire), milliseconds(3000),
        [respond, response_field](absl::StatusOr<StoreResponse> told) {
          if (!told.ok()) return respond(told.status(), nullptr);
          respond(absl::OkStatus(),
                  StoreResponse::GetReflection()->MutableMessage(&*told, response_field));
        },
        once);
  };
  return {&request_type, run};
}

}  // namespace kvd::service
