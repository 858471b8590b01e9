// What tells a store of this cluster from a stranger's, and how a store follows the cluster's
// version: proto/types/cluster_identity.h.
#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "raft/transport/wire/who.h"
#include "server/node/node.h"

namespace kvd::node {

void Node::FillWho(wire::Who* who) const {
  ToWire(identity_, who);
  who->set_life(options_.life);
  who->set_log_count(options_.count_at_start);
}

// The sender may be of another cluster, perhaps one that was founded under the same id. A request
// that names the store that it is for shows that the other cluster has a store at this address.
absl::Status Node::CheckWho(const wire::StoreRequest& request) const {
  ClusterId cluster(request.cluster_id());
  bool same_id = !cluster || cluster == options_.cluster;
  if (same_id && (!request.has_who() || identity_.MayBe(IdentityOf(request.who()))))
    return absl::OkStatus();
  if (on_stranger && request.store_id() != 0) {
    on_stranger(absl::StrCat(same_id ? "another cluster with the same id, " : "cluster ",
                             cluster.value(), " has its store ", request.store_id(),
                             " at this address"));
  }
  if (!same_id) return WrongClusterError(options_.cluster, cluster);
  return StrangerError(
      options_.cluster,
      absl::StrCat("the sender belongs to another cluster with the same id: its cluster nonce is ",
                   request.who().birth(), ", this store's is ", identity_.birth));
}

void Node::TakeIdentity(const wire::ReportResponse& report) {
  if (report.announced_version() > marked_version_ && mark_version) {
    absl::Status marked = mark_version(report.announced_version());
    if (marked.ok()) {
      marked_version_ = report.announced_version();
      ReportSoon();
    }
  }
  // A version that this directory is not marked with could not be in force.
  if (!report.has_who() || report.who().version() > marked_version_) return;
  ClusterIdentity told = IdentityOf(report.who());
  if (!identity_.MayBe(told) || !identity_.Learn(told)) return;
  for (const auto& [id, local] : groups_->all()) local.group->SetClusterVersion(identity_.version);
  if (identity_.version >= kShortLeaseClusterVersion) host_->EnableShortLeases();
  if (controller_ != nullptr) controller_->set_birth(identity_.birth);
  if (on_identity) on_identity(identity_);
}

void Node::TakeHistory(const std::string& serialized) {
  wire::HistoryRecord record;
  if (serialized.empty() || !record.ParseFromString(serialized)) return;
  auto view = std::make_shared<const service::HistoryView>(std::move(record));
  // A deposed leader can respond with an older copy.
  const service::HistoryView& known = dispatcher().history();
  if (view->name().mark < known.name().mark &&
      view->record().recovery_epoch() <= known.record().recovery_epoch())
    return;
  for (auto& lane : lanes_) lane->dispatcher().set_history(view);
  recovery_marks_.Follow(view->record());
}

absl::Status Node::CheckJobTimestamp(const v1::JobSpec& spec) {
  const service::HistoryView& history = dispatcher().history();
  Timestamp at(spec.timestamp());
  if (!at) return absl::OkStatus();
  absl::Status status = spec.inputs().empty() ? history.CheckTimestamp({}, at) : absl::OkStatus();
  for (const v1::JobInput& input : spec.inputs()) {
    status.Update(history.CheckTimestamp(input.has_range()
                                             ? KeyRange{input.range().start(), input.range().end()}
                                             : PrefixRange(input.prefix()),
                                         at));
  }
  return status;
}

}  // namespace kvd::node
