// How the controller's leader lets a store join.
#include <algorithm>

#include "proto/foundation/base/fault_point.h"
#include "raft/transport/wire/who.h"
#include "server/cluster/controller/routing_answer.h"
#include "server/cluster/records/access_role.h"
#include "server/node/node.h"

namespace kvd::node {

void Node::Join(const wire::JoinStoreRequest& request, const StoreDone& done) {
  if (!options_.invited_only) return LetIn(request, done);
  auto local = Leading(shardctrler::kControllerGroup.value());
  if (!local.ok()) return done(local.status());
  if (!controller_->ready())
    return done(absl::UnavailableError("the controller's new leader is not ready yet"));
  access_->CheckInvitation(request, [this, request, done](const absl::Status& invited) {
    invited.ok() ? LetIn(request, done) : done(invited);
  });
}

void Node::LetIn(const wire::JoinStoreRequest& request, const StoreDone& done) {
  auto local = Leading(shardctrler::kControllerGroup.value());
  if (!local.ok()) return done(local.status());
  shardctrler::JoiningStore joining;
  joining.address = request.address();
  joining.nonce = request.join_nonce();
  joining.cores = std::max<uint32_t>(request.cores(), 1);
  for (const auto& [name, value] : request.labels()) joining.labels[name] = value;
  joining.lost = StoreId(request.lost_store_id());
  absl::Status serves =
      controller_->CheckVersion(std::max(request.version(), kFirstClusterVersion));
  if (!serves.ok()) return done(serves);
  const shardctrler::Settings& settings = controller_->state().settings();
  if (settings[shardctrler::Setting::kRequireEncryption] != 0 && !request.encrypted()) {
    return done(absl::FailedPreconditionError(
        "the cluster has the setting require-encryption: start this store with "
        "--encryption-key-file or --encryption-key-command"));
  }
  controller_->Join(joining, [this, done](const absl::StatusOr<StoreId>& id) {
    if (!id.ok()) return done(id.status());
    KVD_FAULT_POINT(kStoreLetIn);
    LocalGroup* local = groups_->Find(shardctrler::kControllerGroup);
    if (local == nullptr) return done(NotLeader(shardctrler::kControllerGroup));
    wire::StoreResponse response;
    auto* join = response.mutable_join();
    join->set_cluster_id(options_.cluster.value());
    join->set_store_id(id->value());
    ToWire(controller_->identity(), join->mutable_who());
    *join->mutable_routing() = AnswerRouting(*local->machine, {});
    done(std::move(response));
  });
}

}  // namespace kvd::node
