// The routes `controller` and `controller-once`: the call goes unchanged to the controller's
// leader.
#pragma once

#include "server/cluster/routing/group_caller.h"
#include "server/grpc/transport/unary.h"

namespace kvd::service {

// `field` carries the messages in StoreRequest and StoreResponse. With `once`, the request is not
// repeated after an unknown outcome. `caller` outlives the handler's calls.
UnaryHandler ControllerHandler(node::GroupCaller* caller, const char* field, bool once,
                               const Gate::Message& request_type);

// `this` has the member caller().
#define KVD_ROUTE_TO_CONTROLLER(server, Method, Request, Response, field, once) \
  (server).Serve(KVD_ACCEPT(server, Method),                                    \
                 ControllerHandler(caller(), #field, once, Request::default_instance()));
#define KVD_ROUTE_CONTROLLER(...) KVD_ROUTE_TO_CONTROLLER(__VA_ARGS__, false)
#define KVD_ROUTE_CONTROLLER_ONCE(...) KVD_ROUTE_TO_CONTROLLER(__VA_ARGS__, true)

}  // namespace kvd::service
