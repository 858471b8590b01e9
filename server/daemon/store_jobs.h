// The part that this store has in jobs: attempts run here as far as requests leave room.
#pragma once

#include <memory>

#include "absl/status/statusor.h"
#include "proto/foundation/runtime/periodic_timer.h"
#include "server/daemon/config/server_options.h"
#include "server/daemon/disk/disk_room.h"
#include "server/daemon/job_host/local_jobs.h"
#include "server/daemon/job_host/pressure.h"
#include "server/http/metrics.h"
#include "server/node/node.h"

namespace kvd::server {

class StoreJobs {
 public:
  struct Environment {
    Loop* loop;
    node::Node* node;
    const DiskRoom* disk;
    service::Metrics* metrics;  // tells how long requests take
  };
  // The node has part in jobs from now on. All given outlive it. INVALID_ARGUMENT names the flag.
  static absl::StatusOr<std::unique_ptr<StoreJobs>> Create(const ServerOptions& options,
                                                           const Environment& environment);

  node::JobStore* store() { return local_.get(); }

  // On the loop.
  void Start();
  void Collect(service::Metrics* metrics) const;
  void Stop() { timer_.Stop(); }
  // Ends all attempts and waits for them: first of all. Not on the loop, which their threads ask.
  void EndAttempts() { local_->Stop(); }

 private:
  StoreJobs(const Environment& environment, std::unique_ptr<jobs::LocalJobs> local)
      : environment_(environment), local_(std::move(local)) {}
  void Watch();

  const Environment environment_;
  const std::unique_ptr<jobs::LocalJobs> local_;
  jobs::Pressure pressure_;
  PeriodicTimer timer_;
};

}  // namespace kvd::server
