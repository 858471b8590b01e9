// The store's gate and services, as etcd's API sees them.
#pragma once

#include <memory>
#include <utility>

#include "proto/types/etcd_keyspace.h"
#include "server/cluster/records/rules_copy.h"
#include "server/daemon/store_services.h"
#include "server/etcd/admin/store_port.h"

namespace kvd::server {

class GateGuard : public etcd::Guard {
 public:
  explicit GateGuard(service::Gate* gate) : gate_(gate) {}

  absl::Status CheckNeed(service::Peer* peer, const acl::Need& need,
                         const etcd::Message& request) override {
    return gate_->CheckNeed(peer, need, request);
  }
  absl::Status Recheck(service::Peer* peer, const acl::Need& need) override {
    return gate_->Recheck(peer, need);
  }
  void RecordRefusal(const service::Peer& peer, const acl::Need& need,
                     const absl::Status& refusal) const override {
    gate_->RecordRefusal(peer, need, refusal);
  }
  void Resolve(service::Peer* peer) const override { gate_->Resolve(peer); }
  bool Outdated(const service::Peer& peer) const override { return gate_->Outdated(peer); }
  void CountBytes(const service::Peer& peer, const etcd::Message& message) const override {
    gate_->CountBytes(peer, message);
  }

 private:
  service::Gate* const gate_;
};

class OwnStore : public etcd::StorePort {
 public:
  OwnStore(const StoreServices::Sources& sources, StoreServices* services)
      : sources_(sources), services_(services) {}

  void AskController(internal::v1::StoreRequest request, node::StoreDone done) override {
    sources_.node->caller().ToLeader(shardctrler::kControllerGroup, std::move(request),
                                     milliseconds(1500), std::move(done));
  }
  const client::Routing& routing() const override { return sources_.node->routing(); }
  void MoveLeader(const std::string& prefix, StoreId to,
                  std::function<void(const absl::Status&)> done) override {
    auto request = std::make_shared<v1::TransferLeadershipRequest>();
    request->set_group_id(sources_.node->router().Find(prefix).group.value());
    request->set_store_id(to.value());
    services_->cluster().TransferLeadership(
        request.get(), [request, done](const auto& status, auto*) { done(status); });
  }
  bool LacksRoom() const override { return sources_.disk->guard().state() != DiskState::kOk; }

  std::shared_ptr<const acl::Rules> rules() const override {
    const node::RulesCopy* copy = sources_.security->policy().rules;
    return copy != nullptr ? copy->rules() : nullptr;
  }
  bool UsersAreOn() const override {
    const node::RulesCopy* copy = sources_.security->policy().rules;
    return copy != nullptr && (copy->rules()->enabled() || !copy->Trusted(sources_.loop->Now()));
  }
  void Login(const service::Peer& peer, const v1::LoginRequest& request,
             const Answer<v1::LoginResponse>& answer) override {
    services_->access().Login(peer, request, answer);
  }
  void ShowAccess(const Answer<v1::ShowAccessResponse>& answer) override {
    services_->access().ShowAccess({}, answer);
  }
  void ChangeAccess(v1::ChangeAccessRequest* request,
                    const Answer<v1::ChangeAccessResponse>& answer) override {
    services_->access().ChangeAccess(request, answer);
  }

 private:
  const StoreServices::Sources sources_;
  StoreServices* const services_;
};

}  // namespace kvd::server
