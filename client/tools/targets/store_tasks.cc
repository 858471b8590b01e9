#include "client/tools/targets/store_tasks.h"

#include <random>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kvd/internal/v1/backup_tasks.grpc.pb.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "proto/types/cluster_identity.h"

namespace kvd::backup {
namespace {

constexpr size_t kConnectionsMax = 16;
constexpr int kTaskTimeoutsMax = 3;
// A store responds within a second, and forwards a call for at most four.
constexpr std::chrono::seconds kTaskCallDuration(5);

}  // namespace

absl::Status WithVersionAdvice(const absl::Status& status) {
  if (!absl::IsUnimplemented(status)) return status;
  return absl::FailedPreconditionError(absl::StrCat("backups by the stores need cluster version ",
                                                    kBackupScheduleClusterVersion,
                                                    ": upgrade all stores"));
}

absl::StatusOr<std::shared_ptr<StoreTasks>> StoreTasks::Create(const Connect& connect) {
  auto tasks = std::make_shared<StoreTasks>();
  tasks->own_ = connect({});
  auto members = tasks->own_->Call(&v1::Cluster::Stub::Members, {});
  if (!members.ok()) return members.status();
  std::vector<std::string> addresses;
  for (const auto& store : members->stores()) {
    tasks->members_.push_back({store.store_id(), store.address()});
    if (!store.address().empty()) addresses.push_back(store.address());
  }
  tasks->own_->Add(addresses);
  do {
    size_t i = tasks->connections_.size();
    tasks->connections_.push_back(i < addresses.size() ? connect({addresses[i]}) : connect({}));
    tasks->connections_.back()->Add(addresses);
  } while (tasks->connections_.size() < std::min(addresses.size(), kConnectionsMax));
  return tasks;
}

absl::StatusOr<internal::v1::BackupTaskResult> StoreTasks::Run(internal::v1::BackupTask task) {
  std::random_device random;
  task.set_id(uint64_t{random()} << 32 | random() | 1);
  const bool routed = task.store_id() != 0;
  client::AnyStore* stores =
      routed ? own_.get() : connections_[next_++ % connections_.size()].get();
  internal::v1::BackupTaskResult result;
  // One attempt lasts as long as the task, so that a task that keeps failing reaches the deadline.
  auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, client::AnyStore::Time) {
    grpc::Status status;
    do {
      grpc::ClientContext context;
      context.set_deadline(
          std::max(stores->Deadline(), std::chrono::steady_clock::now() + kTaskCallDuration));
      status = internal::v1::BackupTasks::Stub(channel).Run(&context, task, &result);
    } while (status.ok() && result.running());
    return status;
  };
  absl::Status status;
  for (int timeouts = 0; timeouts < (routed ? 1 : kTaskTimeoutsMax); ++timeouts) {
    absl::Status last = stores->Try(attempt, stores->Deadline(),
                                    {.repeatable = !routed, .takes = kTaskCallDuration});
    // At the deadline no connection is made any more, which would hide the cause.
    if (status.ok() || !absl::EndsWith(last.message(), "unreachable")) status = last;
    if (!client::IsPassing(last)) break;
  }
  if (!status.ok()) return WithVersionAdvice(status);
  return result;
}

}  // namespace kvd::backup
