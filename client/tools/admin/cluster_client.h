// Blocking calls of the Cluster service, at whichever of the given stores answers. They fail at
// once if all stores are down.
#pragma once

#include <grpcpp/client_context.h>

#include <chrono>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/lib/connection/any_store.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "proto/foundation/runtime/grpc/channel.h"

namespace kvd::client {

class ClusterClient {
 public:
  ClusterClient(std::vector<std::string> addresses, std::chrono::milliseconds deadline,
                Security security = nullptr)
      : addresses_(std::move(addresses)),
        deadline_(AtMostTimeMax(deadline)),
        security_(std::move(security)) {}

  // Of the store at exactly this address.
  absl::StatusOr<v1::StatusResponse> StatusOf(const std::string& address);
  absl::Status AnnounceStop(const std::string& address, uint32_t seconds);
  absl::StatusOr<v1::MembersResponse> Members();
  // A group as its leader knows it, or, without one, whoever has a replica; 0: the one that has the
  // first key.
  absl::StatusOr<v1::GroupStatus> Group(uint64_t group = 0);
  absl::StatusOr<v1::ChangeMembershipResponse> Change(const v1::ChangeMembershipRequest& request);
  absl::StatusOr<v1::TransferLeadershipResponse> Transfer(
      const v1::TransferLeadershipRequest& request);
  // Of group 0: the one that has the first key.
  absl::StatusOr<v1::StartVerificationResponse> StartVerification(uint64_t group,
                                                                  uint64_t previous_id = 0);
  // Of the store at exactly this address.
  absl::StatusOr<v1::GetVerificationResponse> VerificationOf(
      const std::string& address, const v1::GetVerificationRequest& request);
  // Of the store at exactly this address.
  absl::StatusOr<v1::RecoverGroupResponse> Recover(const std::string& address,
                                                   const v1::RecoverGroupRequest& request);

 private:
  template <class Request, class Response>
  using Method = grpc::Status (v1::Cluster::Stub::*)(grpc::ClientContext*, const Request&,
                                                     Response*);

  template <class Request, class Response>
  absl::StatusOr<Response> CallAt(const std::string& address, std::chrono::milliseconds timeout,
                                  Method<Request, Response> method, const Request& request) const;
  AnyStore Stores() const { return {addresses_, deadline_, security_}; }
  CallOptions LongCall() const { return {.takes = deadline_, .awaits_stores = false}; }

  // For a call to one store that may be down: at most three seconds.
  std::chrono::milliseconds ShortTimeout() const;

  const std::vector<std::string> addresses_;
  const std::chrono::milliseconds deadline_;
  const Security security_;
};

}  // namespace kvd::client
