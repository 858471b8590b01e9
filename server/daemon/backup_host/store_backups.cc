#include "server/daemon/backup_host/store_backups.h"

#include <spdlog/spdlog.h>

#include "proto/archive/local_keyring.h"

namespace kvd::server {

absl::StatusOr<std::unique_ptr<StoreBackups>> StoreBackups::Create(const ServerOptions& options) {
  // A store waits for a running command when it stops.
  constexpr std::chrono::seconds kCommandTimeout(10);
  std::unique_ptr<StoreBackups> backups(new StoreBackups);
  auto targets = backup::AllowedTargets::Parse(options.backup_targets, &backups->stopping_);
  if (!targets.ok()) return targets.status();
  backups->targets_ = *std::move(targets);
  backups->keys_ = std::make_shared<backup::LocalKeyring>(KeySource{
      "--backup-key", options.backup_key_file, options.backup_key_command, kCommandTimeout});
  absl::Status readable = backups->keys_->KeyId().status();
  if (readable.ok()) return backups;
  // An outage of a key service must not keep the database from starting.
  if (options.backup_key_command.empty()) return readable;
  backups->Warn(std::string(readable.message()));
  return backups;
}

absl::StatusOr<backup::Archive> StoreBackups::OpenTarget(const std::string& target) {
  auto objects = targets_->Open(target);
  if (!objects.ok()) return objects.status();
  return backup::Archive{*std::move(objects), keys_};
}

Worker* StoreBackups::worker(size_t index) {
  if (workers_[index] == nullptr) workers_[index] = std::make_unique<ThreadWorker>();
  return workers_[index].get();
}

void StoreBackups::Warn(const std::string& message) { spdlog::warn("backup: {}", message); }

void StoreBackups::Stop() {
  stopping_ = true;
  for (auto& worker : workers_) worker.reset();
}

}  // namespace kvd::server
