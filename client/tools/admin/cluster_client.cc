#include "client/tools/admin/cluster_client.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/network/grpc/grpc_network.h"

namespace kvd::client {

template <class Request, class Response>
absl::StatusOr<Response> ClusterClient::CallAt(const std::string& address,
                                               std::chrono::milliseconds timeout,
                                               Method<Request, Response> method,
                                               const Request& request) const {
  grpc::ClientContext context;
  context.set_deadline(std::chrono::steady_clock::now() + timeout);
  v1::Cluster::Stub stub(MakeChannel(address, security_));
  Response response;
  absl::Status status = FromGrpc((stub.*method)(&context, request, &response));
  if (!status.ok()) return status;
  return response;
}

std::chrono::milliseconds ClusterClient::ShortTimeout() const {
  return std::min<std::chrono::milliseconds>(deadline_, std::chrono::seconds(3));
}

absl::Status ClusterClient::AnnounceStop(const std::string& address, uint32_t seconds) {
  v1::AnnounceStopRequest request;
  request.set_seconds(seconds);
  return CallAt(address, ShortTimeout(), &v1::Cluster::Stub::AnnounceStop, request).status();
}

absl::StatusOr<v1::StatusResponse> ClusterClient::StatusOf(const std::string& address) {
  return CallAt(address, ShortTimeout(), &v1::Cluster::Stub::Status, v1::StatusRequest());
}

absl::StatusOr<v1::MembersResponse> ClusterClient::Members() {
  return Stores().Call(&v1::Cluster::Stub::Members, {}, {.awaits_stores = false});
}

absl::StatusOr<v1::GroupStatus> ClusterClient::Group(uint64_t group) {
  auto members = Members();
  if (!members.ok()) return members.status();
  std::optional<v1::GroupStatus> best;
  absl::Status last = absl::NotFoundError(absl::StrCat("no store has a replica of group ", group));
  for (const auto& store : members->stores()) {
    auto status = StatusOf(store.address());
    if (!status.ok()) {
      last = status.status();
      continue;
    }
    for (v1::GroupStatus& found : *status->mutable_groups()) {
      bool first = !found.shards().empty() && found.shards(0).range().start().empty() &&
                   found.shards(0).state() == v1::ShardDescriptor::SERVING;
      if (group != 0 ? found.group_id() != group : !first) continue;
      bool leads = found.role() == v1::GroupStatus::LEADER;
      bool led = best && best->role() == v1::GroupStatus::LEADER;
      if (!best || (leads && !led) || (leads == led && found.term() > best->term()))
        best = std::move(found);
    }
  }
  if (!best) return last;
  return *std::move(best);
}

absl::StatusOr<v1::ChangeMembershipResponse> ClusterClient::Change(
    const v1::ChangeMembershipRequest& request) {
  return Stores().Call(&v1::Cluster::Stub::ChangeMembership, request, LongCall());
}

absl::StatusOr<v1::TransferLeadershipResponse> ClusterClient::Transfer(
    const v1::TransferLeadershipRequest& request) {
  return Stores().Call(&v1::Cluster::Stub::TransferLeadership, request, LongCall());
}

absl::StatusOr<v1::StartVerificationResponse> ClusterClient::StartVerification(
    uint64_t group, uint64_t previous_id) {
  v1::StartVerificationRequest request;
  request.set_previous_verification_id(previous_id);
  request.set_group_id(group);
  return Stores().Call(&v1::Cluster::Stub::StartVerification, request, LongCall());
}

absl::StatusOr<v1::GetVerificationResponse> ClusterClient::VerificationOf(
    const std::string& address, const v1::GetVerificationRequest& request) {
  return CallAt(address, ShortTimeout(), &v1::Cluster::Stub::GetVerification, request);
}

absl::StatusOr<v1::RecoverGroupResponse> ClusterClient::Recover(
    const std::string& address, const v1::RecoverGroupRequest& request) {
  return CallAt(address, deadline_, &v1::Cluster::Stub::RecoverGroup, request);
}

}  // namespace kvd::client
