// Distinguishes connections that have the same client address and port. A call can read neither its
// socket nor the server's port from gRPC, but it can read the properties of its connection's
// authentication context, which a client cannot set. The listener has one set of credentials for
// each slot, and these credentials record their slot in such a property.
#pragma once

struct grpc_server_credentials;

namespace grpc {
class ServerContext;
}

namespace kvd::service {

// The number of etcd keyspaces that one client address and port can use at the same time. It is
// fixed because gRPC accepts no further credentials once its server is built.
inline constexpr int kConnectionSlots = 8;

// Makes SlotOf return `slot` for all calls on connections that are accepted with `credentials`.
// Requires: 0 <= slot < kConnectionSlots, and no server uses `credentials` yet.
void AssignSlot(grpc_server_credentials* credentials, int slot);

// Returns the slot of the call's connection. Thread-safe.
int SlotOf(const grpc::ServerContext& context);

}  // namespace kvd::service
