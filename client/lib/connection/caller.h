// The permissions of the client's own user. The audit log records each refusal, so a client asks
// before an optional call that only operators may make.
#pragma once

#include "client/lib/connection/any_store.h"
#include "kvd/v1/monitor.grpc.pb.h"

namespace kvd::client {

// A release that cannot report the caller counts as permitting all calls.
inline absl::StatusOr<v1::GetCallerResponse> CallerOf(AnyStore* stores) {
  auto caller = stores->Call(&v1::Monitor::Stub::GetCaller, {});
  if (absl::IsUnimplemented(caller.status())) caller.emplace().set_admin(true);
  if (caller.ok() && caller->admin()) caller->set_monitor(true);
  return caller;
}

// Makes a call that needs the permission monitor. Without that permission it returns
// PERMISSION_DENIED, and does not send the call.
template <class Stub, class Request, class Response>
absl::StatusOr<Response> CallIfMonitor(AnyStore* stores,
                                       grpc::Status (Stub::*method)(grpc::ClientContext*,
                                                                    const Request&, Response*),
                                       const Request& request = {}) {
  auto caller = CallerOf(stores);
  if (!caller.ok()) return caller.status();
  if (!caller->monitor())
    return absl::PermissionDeniedError("the call needs the permission monitor");
  return stores->Call(method, request);
}

}  // namespace kvd::client
