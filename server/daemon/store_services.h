// The gRPC services of a store. They live on its loop; those of clients' requests and of Raft's
// messages on the groups' loops.
#pragma once

#include <grpcpp/server_builder.h>

#include <functional>
#include <memory>
#include <vector>

#include "raft/host/host_set.h"
#include "server/backup/targets/allowed_targets.h"
#include "server/daemon/diagnostics/profiler.h"
#include "server/daemon/disk/disk_room.h"
#include "server/daemon/group_loops.h"
#include "server/daemon/store_network.h"
#include "server/daemon/store_security.h"
#include "server/datadir/data_directory.h"
#include "server/group/maintenance/rebuilder.h"
#include "server/group/maintenance/verifier.h"
#include "server/grpc/access_service.h"
#include "server/grpc/backup/backup_services.h"
#include "server/grpc/bulk_service.h"
#include "server/grpc/cluster_service.h"
#include "server/grpc/controller_service.h"
#include "server/grpc/health_service.h"
#include "server/grpc/jobs_service.h"
#include "server/grpc/kv_service.h"
#include "server/grpc/reflection_service.h"
#include "server/grpc/store_service.h"
#include "server/grpc/transport/client_connections.h"
#include "server/http/metrics.h"
#include "server/monitor/monitor_service.h"

namespace kvd::server {

class StoreServices {
 public:
  // What the services answer from.
  struct Sources {
    CqLoop* loop;
    const GroupLoops* loops;
    node::Node* node;
    raft::HostSet* hosts;
    StoreNetwork* network;
    node::JobStore* jobs;
    service::Metrics* metrics;
    const DataDirectory* directory;
    const DiskRoom* disk;
    const shard::Verifier* verifier;
    const shard::Rebuilder* rebuilder;
    const StoreSecurity* security;
    const StallDetector* stalls;
    std::vector<admission::RequestQueue*> requests;  // of all loops
    size_t buffer_bytes;                             // of those queues together
    service::ClientConnections* connections;
    const backup::AllowedTargets* targets;
  };
  // All given outlive it.
  explicit StoreServices(const Sources& sources);

  // For the server, which runs before Start.
  std::vector<grpc::Service*> all();
  // On the loop of `queue`: takes calls from now on.
  void Start(grpc::ServerCompletionQueue* queue);
  // Tells those who ask for the store's health.
  void SetServing(bool serving) { health_.SetServing(serving); }
  service::ClusterService& cluster() { return cluster_; }
  monitor::MonitorService& monitor_service() { return monitor_; }
  service::AccessService& access() { return access_; }
  // The gates of the store's loop, and of one of the groups' loops for calls about keys. The latter
  // is null where nothing is checked or audited.
  service::Gate* own_gate() { return &gate_; }
  service::Gate* gate_of(size_t loop) {
    return policy_.rules != nullptr || policy_.audit != nullptr ? gates_[loop].get() : nullptr;
  }
  // Takes no more calls, and answers what waits. On the loop, before the node stops.
  void Stop();

 private:
  const GroupLoops* const loops_;
  const service::GatePolicy policy_;
  service::Gate gate_;                                 // of the store's loop
  std::vector<std::unique_ptr<service::Gate>> gates_;  // of each of the groups' loops
  service::AccessService access_;
  service::KvMethods kv_methods_;
  std::vector<std::unique_ptr<service::KvService>> kv_;  // on each of the groups' loops
  service::ClusterService cluster_;
  service::ControllerService controller_;
  service::BulkService bulk_;
  service::BackupServices backups_;
  service::JobsService jobs_;
  Profiler profiler_;
  monitor::MonitorService monitor_;
  service::StoreService stores_;
  raft::GrpcTransportService raft_;
  service::HealthService health_;
  service::ReflectionService reflection_;
};

}  // namespace kvd::server
