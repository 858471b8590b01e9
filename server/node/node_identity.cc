#include "server/node/node_identity.h"

#include "absl/strings/str_cat.h"
#include "raft/transport/wire/who.h"
#include "server/controller/records/history_role.h"

namespace kvd::node {

void NodeIdentity::FillWho(wire::Who* who) const {
  ToWire(identity_, who);
  who->set_life(node_.options.life);
  who->set_log_count(node_.options.count_at_start);
}

// The sender may be of another cluster, perhaps one that was founded under the same id. A request
// that names the store that it is for shows that the other cluster has a store at this address.
absl::Status NodeIdentity::CheckWho(const wire::StoreRequest& request) const {
  ClusterId cluster(request.cluster_id());
  bool same_id = !cluster || cluster == node_.options.cluster;
  if (same_id && (!request.has_who() || identity_.MayBe(IdentityOf(request.who()))))
    return absl::OkStatus();
  if (node_.events->on_stranger && request.store_id() != 0) {
    node_.events->on_stranger(
        absl::StrCat(same_id ? "another cluster with the same id, " : "cluster ", cluster.value(),
                     " has its store ", request.store_id(), " at this address"));
  }
  if (!same_id) return WrongClusterError(node_.options.cluster, cluster);
  return StrangerError(
      node_.options.cluster,
      absl::StrCat("the sender belongs to another cluster with the same id: its cluster nonce is ",
                   request.who().birth(), ", this store's is ", identity_.birth));
}

void NodeIdentity::TakeIdentity(const wire::ReportResponse& report) {
  if (report.announced_version() > marked_version_ && node_.events->mark_version) {
    absl::Status marked = node_.events->mark_version(report.announced_version());
    if (marked.ok()) {
      marked_version_ = report.announced_version();
      node_.report_soon();
    }
  }
  // A version that this directory is not marked with could not be in force.
  if (!report.has_who() || report.who().version() > marked_version_) return;
  ClusterIdentity told = IdentityOf(report.who());
  if (!identity_.MayBe(told) || !identity_.Learn(told)) return;
  for (const auto& [id, local] : node_.groups->all())
    local.group->SetClusterVersion(identity_.version);
  if (identity_.version >= kShortLeaseClusterVersion) node_.host->EnableShortLeases();
  if (roles_->controller() != nullptr) roles_->controller()->set_birth(identity_.birth);
  if (node_.events->on_identity) node_.events->on_identity(identity_);
}

void NodeIdentity::Bootstrap(std::function<void(absl::Status)> done) {
  if (roles_->controller() == nullptr || !roles_->controller()->ready())
    return done(absl::UnavailableError("the controller is not ready yet"));
  shardctrler::Command command;
  command.kind = shardctrler::CommandKind::kBootstrap;
  command.cluster = node_.options.cluster;
  shardctrler::JoiningStore self;
  self.address = node_.options.address;
  self.nonce = node_.options.nonce;
  self.cores = node_.options.cores;
  self.labels = node_.options.labels;
  command.joining = {self};
  roles_->controller()->Propose(
      command, [done = std::move(done)](const auto& result) { done(result.status()); });
  if (marked_version_ == kFirstClusterVersion) return;
  // In the next log entry, so that no client meets a new cluster at an older version.
  shardctrler::Command raise;
  raise.kind = shardctrler::CommandKind::kRaiseVersion;
  raise.identity.version = marked_version_;
  raise.identity.birth = identity_.birth;
  raise.stores = {node_.options.store};
  roles_->controller()->Propose(raise, node_.lifetime.Bind([this](const auto& result) {
    if (!result.ok() || roles_->controller() == nullptr) return;
    wire::ReportResponse report;
    ToWire(roles_->controller()->identity(), report.mutable_who());
    TakeIdentity(report);
    // Before the creation of the first data group ends.
    roles_->history()->Tick();
  }));
}

}  // namespace kvd::node
