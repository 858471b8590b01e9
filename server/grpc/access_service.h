// The public Access service, at any store. Passwords are hashed here, by a thread of its own; only
// hashes go to the controller's leader.
#pragma once

#include <functional>
#include <memory>

#include "kvd/internal/v1/rules.pb.h"
#include "kvd/v1/access.grpc.pb.h"
#include "proto/foundation/runtime/thread_worker.h"
#include "proto/types/cluster_identity.h"
#include "server/admission/login_queue.h"
#include "server/auth/password_cache.h"
#include "server/grpc/transport/client_connections.h"
#include "server/grpc/transport/unary.h"

namespace kvd::service {

class AccessService {
 public:
  // All given outlive it.
  AccessService(Loop* loop, node::GroupCaller* caller, const GatePolicy& policy,
                const ClusterIdentity* cluster,
                std::function<std::chrono::seconds()> token_lifetime,
                ClientConnections* connections)
      : loop_(loop),
        caller_(caller),
        policy_(policy),
        cluster_(cluster),
        token_lifetime_(std::move(token_lifetime)),
        connections_(connections) {}

  grpc::Service* service() { return &service_; }
  void Start(grpc::ServerCompletionQueue* queue, Gate* gate);
  void Stop();

  // The methods, for a caller that the gate has admitted.
  void Login(const Peer& peer, const v1::LoginRequest& request,
             const Answer<v1::LoginResponse>& answer);
  void ShowAccess(const v1::ShowAccessRequest& request,
                  const Answer<v1::ShowAccessResponse>& answer);
  void ChangeAccess(v1::ChangeAccessRequest* request,
                    const Answer<v1::ChangeAccessResponse>& answer);
  void ChangePassword(const Peer& peer, const v1::ChangePasswordRequest& request,
                      const Answer<v1::ChangeAccessResponse>& answer);
  void ListQuotas(const Peer& peer, const v1::ListQuotasRequest& request,
                  const Answer<v1::ListQuotasResponse>& answer);

 private:
  void Propose(const v1::ChangeAccessRequest& change,
               const Answer<v1::ChangeAccessResponse>& answer,
               const std::string& previous_password_hash = "");
  // UNIMPLEMENTED if the controller's leader runs a release without quotas.
  void FetchQuotas(const Answer<v1::ListQuotasResponse>& answer);
  // Runs `work` on the thread in the turn of `attempt`, and `done` on the loop with its result.
  void Hash(admission::LoginQueue::Attempt attempt, std::function<absl::Status()> work,
            const Gate::Done& done);

  Loop* const loop_;
  node::GroupCaller* const caller_;
  const GatePolicy policy_;
  const ClusterIdentity* const cluster_;
  const std::function<std::chrono::seconds()> token_lifetime_;
  ClientConnections* const connections_;
  KVD_SERVICE_ACCESS service_;
  bool stopped_ = false;
  admission::LoginQueue logins_{loop_};
  acl::PasswordCache passwords_;          // the worker's
  std::unique_ptr<ThreadWorker> worker_;  // made for the first password
};

}  // namespace kvd::service
