// The public Cluster service: status, members, health, leadership, membership, joining,
// verification.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>

#include "kvd/v1/cluster.grpc.pb.h"
#include "server/grpc/outgoing_calls.h"
#include "server/grpc/transport/unary.h"
#include "server/health/health_watch.h"
#include "server/node/node.h"

namespace kvd::service {

class ClusterService {
 public:
  struct Options {
    std::string version;
    std::string commit;
    std::function<uint64_t()> data_bytes;
    std::function<uint64_t()> log_bytes;
    std::function<std::vector<Holding>()> holdings;
    // Both outlive the service.
    const shard::Verifier* verifier = nullptr;
    const shard::Rebuilder* rebuilder = nullptr;
    std::function<void(v1::StatusResponse*)> fill_disk;
    std::function<health::StoreView::Security()> security;  // may be empty
    std::function<health::StoreView::Stalls()> stalls;      // may be empty
    bool strict = false;                                    // see StoreIdentity
    // Told of a group that was brought back from the replica here.
    std::function<void(const v1::RecoverGroupRequest&, const v1::GroupStatus&)> on_recovered;
  };

  ClusterService(CqLoop* loop, raft::HostSet* host, node::Node* node, client::GrpcNetwork* network,
                 Options options);

  grpc::Service* service() { return &service_; }
  void Start(grpc::ServerCompletionQueue* queue, Gate* gate);
  // Answers what waits and cancels what was passed on.
  void Stop();
  // What this store sees by itself. Thread-safe: its Lines().
  const health::HealthWatch& health() const { return health_; }
  // The same, and the view of the controller's leader if that is this store: then `whole` is set.
  v1::ListTroublesResponse OwnTroubles() const;
  // Whether the loop has not come round for 10 s: nothing is answered. Thread-safe.
  bool IsStalled() const;

  // Also for a caller that the gate has admitted.
  void TransferLeadership(v1::TransferLeadershipRequest* request,
                          const Answer<v1::TransferLeadershipResponse>& answer);

 private:
  void Status(v1::StatusRequest* request, const Answer<v1::StatusResponse>& answer);
  void Members(v1::MembersRequest* request, const Answer<v1::MembersResponse>& answer);
  void Health(v1::HealthRequest* request, const Answer<v1::HealthResponse>& answer);
  void AnnounceStop(v1::AnnounceStopRequest* request,
                    const Answer<v1::AnnounceStopResponse>& answer);
  void Join(v1::JoinRequest* request, const Answer<v1::JoinResponse>& answer);
  // cluster_health.cc
  struct Survey;
  void ListTroubles(v1::ListTroublesRequest* request,
                    const Answer<v1::ListTroublesResponse>& answer);
  void AskStores(const std::shared_ptr<Survey>& survey);
  void ProbeController(const std::shared_ptr<Survey>& survey);
  void OnStore(const std::shared_ptr<Survey>& survey, StoreId id, const std::string& address,
               const absl::StatusOr<v1::ListTroublesResponse>& response);
  void FinishSurvey(const std::shared_ptr<Survey>& survey);
  void FillHealth(health::StoreView* view);
  void NoteLeaderless(const node::ControllerRole& role);
  // cluster_members.cc
  void ChangeMembership(v1::ChangeMembershipRequest* request,
                        const Answer<v1::ChangeMembershipResponse>& answer);
  void AwaitOperation(OperationId id, GroupId group, MonotonicTime deadline,
                      const Answer<v1::ChangeMembershipResponse>& answer);
  // cluster_verification.cc
  void StartVerification(v1::StartVerificationRequest* request,
                         const Answer<v1::StartVerificationResponse>& answer);
  void GetVerification(v1::GetVerificationRequest* request,
                       const Answer<v1::GetVerificationResponse>& answer);

  // cluster_recovery.cc
  void RecoverGroup(v1::RecoverGroupRequest* request,
                    const Answer<v1::RecoverGroupResponse>& answer);
  // Why a group can't be brought back from the replica here; OK if it can.
  absl::Status MayRecover(GroupId group) const;

  // The group that a request names, or the one that has the first key; 0: none is known.
  GroupId GroupOf(uint64_t group_id) const;
  void FillGroup(GroupId group, v1::GroupStatus* out) const;
  void FillGroups(google::protobuf::RepeatedPtrField<v1::GroupStatus>* out) const;
  void AwaitLeader(GroupId group, StoreId wanted, MonotonicTime deadline,
                   const Answer<v1::TransferLeadershipResponse>& answer);
  // Runs `then` after `delay`, unless the service stops before: then `stopped`.
  void Later(std::function<void()> then, std::function<void()> stopped,
             Duration delay = milliseconds(20));
  // Whether the group's leader is elsewhere and was asked instead.
  template <class Request, class Response>
  bool Forwarded(GroupId group, Request* request, const Answer<Response>& answer,
                 StubMethod<v1::Cluster::Stub, Request, Response> method);

  CqLoop* const loop_;
  raft::HostSet* const host_;
  node::Node* const node_;
  OutgoingCalls calls_;
  const Options options_;
  const MonotonicTime started_;
  KVD_SERVICE_CLUSTER service_;
  bool stopped_ = false;
  MonotonicTime stop_announced_until_ = kLongAgo;
  struct Waiting {
    std::function<void()> stopped;
    std::unique_ptr<Timer> timer;
  };
  uint64_t next_waiting_ = 1;
  std::map<uint64_t, Waiting> waiting_;
  // Groups that no store tells the controller's leader, if that is here, to lead; and since when.
  std::map<GroupId, MonotonicTime> leaderless_;
  const std::chrono::steady_clock::time_point started_at_ = std::chrono::steady_clock::now();
  // When health_ looked last.
  std::atomic<std::chrono::steady_clock::time_point> looked_at_;
  health::HealthWatch health_;
};

}  // namespace kvd::service
