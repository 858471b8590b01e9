// What the services that are about the cluster, not about keys, ask of their store. All of it is
// called on the store's loop, and calls back there.
#pragma once

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "kvd/internal/v1/store.pb.h"
#include "kvd/v1/access.pb.h"
#include "server/auth/rules.h"
#include "server/cluster/routing/routing.h"
#include "server/etcd/api/api.h"

namespace kvd::etcd {

class StorePort {
 public:
  template <class Response>
  using Answer = std::function<void(const absl::Status&, Response*)>;

  virtual ~StorePort() = default;
  // Asks the controller's leader.
  virtual void AskController(wire::StoreRequest request,
                             std::function<void(absl::StatusOr<wire::StoreResponse>)> done) = 0;
  // What the store knows of the cluster.
  virtual const client::Routing& routing() const = 0;
  // Has a store lead the group of the keyspace.
  virtual void MoveLeader(const std::string& prefix, StoreId to,
                          std::function<void(const absl::Status&)> done) = 0;
  // Whether this store's disk is too full to add data.
  virtual bool LacksRoom() const = 0;

  // The store's copy of the users; null without TLS.
  virtual std::shared_ptr<const acl::Rules> rules() const = 0;
  // The methods of kvd.v1.Access. The request of a change lives until the answer.
  virtual bool UsersAreOn() const = 0;
  virtual void Login(const service::Peer& peer, const kvd::v1::LoginRequest& request,
                     const Answer<kvd::v1::LoginResponse>& answer) = 0;
  virtual void ShowAccess(const Answer<kvd::v1::ShowAccessResponse>& answer) = 0;
  virtual void ChangeAccess(kvd::v1::ChangeAccessRequest* request,
                            const Answer<kvd::v1::ChangeAccessResponse>& answer) = 0;
};

// Both add to the table of the Api on the store's loop. `store` outlives it.
// Cluster, and the rest of Maintenance.
void ServeCluster(Api* api, StorePort* store);
void ServeAuth(Api* api, StorePort* store);

}  // namespace kvd::etcd
