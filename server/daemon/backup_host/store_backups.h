// The targets, keys and threads of this store's backup tasks.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <optional>

#include "proto/foundation/runtime/thread_worker.h"
#include "server/backup/agent/environment.h"
#include "server/backup/targets/allowed_targets.h"
#include "server/daemon/config/server_options.h"

namespace kvd::server {

class StoreBackups : public backup::Environment {
 public:
  // Reads the keys once. INVALID_ARGUMENT names the flag.
  static absl::StatusOr<std::unique_ptr<StoreBackups>> Create(const ServerOptions& options);

  absl::StatusOr<backup::Archive> OpenTarget(const std::string& target) override;
  Worker* worker(size_t index) override;
  void Warn(const std::string& message) override;
  const backup::AllowedTargets& targets() const { return *targets_; }

  // Interrupts the requests to targets, and waits for the workers. Off the loop, after the node has
  // stopped and before the databases are closed.
  void Stop();

 private:
  StoreBackups() = default;

  std::atomic<bool> stopping_ = false;
  std::optional<backup::AllowedTargets> targets_;
  std::shared_ptr<backup::Keyring> keys_;
  std::array<std::unique_ptr<ThreadWorker>, kWorkersMax> workers_;  // started at their first use
};

}  // namespace kvd::server
