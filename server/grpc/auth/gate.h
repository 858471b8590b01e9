// Every call passes the gate before a service sees it: the gate finds out who calls, checks rights
// and rate limits, and writes the audit log. Each loop that answers calls has one.
#pragma once

#include <grpcpp/server_context.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "proto/foundation/runtime/loop.h"
#include "server/auth/peer.h"

namespace kvd::node {
class GroupCaller;
class RulesCopy;
}  // namespace kvd::node

namespace kvd::service {

class AuditLog;
class Dispatcher;

struct GatePolicy {
  const node::RulesCopy* rules = nullptr;  // null: the store has no TLS, and so no users
  // While users are off: callers without TLS count as stores; clients need no certificate.
  bool plain = true;
  bool anonymous = false;
  AuditLog* audit = nullptr;  // may be null
  bool audit_reads = false;
};

class Gate {
 public:
  using Message = google::protobuf::Message;
  using Done = std::function<void(const absl::Status&)>;

  // `dispatcher` belongs to the loop. `caller` looks up jobs, and is null on a loop without such
  // calls. All given outlive it.
  Gate(Loop* loop, const GatePolicy& policy, Dispatcher* dispatcher, node::GroupCaller* caller)
      : loop_(loop), policy_(policy), dispatcher_(dispatcher), caller_(caller) {}

  Peer Identify(const grpc::ServerContext& context) const;

  // Finds the peer's user in the current rules. Each check does this too. Thread-safe.
  void Resolve(Peer* peer) const;
  // Whether the request may be executed. Nothing: that depends on a lease or a job, and LookUp
  // tells. Writes the user's name into requests about jobs and leases.
  std::optional<absl::Status> Check(Peer* peer, Message* request);
  // `peer` and `request` live until `done`.
  void LookUp(Peer* peer, const Message& request, const Done& done);
  // Check, and LookUp if need be.
  void Admit(Peer* peer, Message* request, const Done& done);
  // Check, for a request whose needs the caller has found: one of etcd's API.
  absl::Status CheckNeed(Peer* peer, const acl::Need& need, const Message& request);
  // Whether the peer of a stream still has these rights. Counts nothing, and audits only a refusal.
  absl::Status Recheck(Peer* peer, const acl::Need& need);
  // Audits a refusal that was decided outside of the gate.
  void RecordRefusal(const Peer& peer, const acl::Need& need, const absl::Status& refusal) const {
    Record(peer, need, nullptr, refusal);
  }
  // For a stream that only stores may open.
  absl::Status CheckStore(const grpc::ServerContext& context, std::string_view action);

  // Before each message of an admitted stream: whether the peer still has the rights that `request`
  // needs. Counts `answer` against the user's limits; `first`: Check has counted its request.
  absl::Status CheckNext(Peer* peer, const Message& request, const Message& answer, bool first);
  // Counts a request or an answer against the user's limit of bytes.
  void CountBytes(const Peer& peer, const Message& message) const;
  // Whether the rules are others than at the peer's last check, or too old.
  bool Outdated(const Peer& peer) const;

 private:
  absl::Status Decide(Peer* peer, const acl::Need& need) const;
  absl::Status CheckKeyspaceAges(const acl::Need& need) const;
  absl::Status Count(const Peer& peer, const acl::Need& need, const Message& request) const;
  void Record(const Peer& peer, const acl::Need& need, const Message* request,
              const absl::Status& verdict) const;

  Loop* const loop_;
  const GatePolicy policy_;
  Dispatcher* const dispatcher_;
  node::GroupCaller* const caller_;
};

// The resolved caller. With a null `gate`, it has only an address.
Peer PeerOf(const Gate* gate, const grpc::ServerContext& context);

}  // namespace kvd::service
