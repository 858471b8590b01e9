#include "server/grpc/backup/backup_services.h"

#include "kvd/internal/v1/backup_tasks.grpc.pb.h"
#include "kvd/v1/backups.grpc.pb.h"
#include "kvd/v1/standby.grpc.pb.h"
#include "server/cluster/routing/unwrap.h"
#include "server/cluster/standby/primary_call.h"
#include "server/grpc/transport/unary.h"

namespace kvd::service {
namespace {

using internal::v1::BackupTask;
using internal::v1::BackupTaskResult;
using internal::v1::ScheduleResponse;

constexpr Duration kBackupCallTimeout = std::chrono::seconds(4);

template <class Message>
absl::StatusOr<Message> Unwrap(const absl::StatusOr<node::wire::StoreResponse>& response,
                               const std::string& (node::wire::StoreResponse::*field)() const) {
  return node::Unwrap<Message>(response, field, "backups by the stores need",
                               kBackupScheduleClusterVersion);
}

void AskSchedules(node::Node* node, const internal::v1::ScheduleRequest& request,
                  std::function<void(absl::StatusOr<ScheduleResponse>)> done) {
  node::wire::StoreRequest wrapped;
  wrapped.set_backup_schedule(request.SerializeAsString());
  node->caller().ToLeader(
      shardctrler::kControllerGroup, std::move(wrapped), kBackupCallTimeout,
      [done = std::move(done)](const absl::StatusOr<node::wire::StoreResponse>& response) {
        done(Unwrap<ScheduleResponse>(response, &node::wire::StoreResponse::backup_schedule));
      });
}

void AskStandbyRole(node::Node* node, const internal::v1::StandbyRequest& request,
                    const Answer<v1::StandbyStatus>& answer) {
  // A follow may try several addresses of the primary.
  const Duration timeout =
      request.change().has_follow() ? 4 * kBackupCallTimeout : kBackupCallTimeout;
  node->caller().ToLeader(shardctrler::kControllerGroup, node::WrapStandby(request), timeout,
                          [answer](const absl::StatusOr<node::wire::StoreResponse>& wrapped) {
                            auto response = node::UnwrapStandby(wrapped);
                            answer(response.status(),
                                   response.ok() ? response->mutable_status() : nullptr);
                          });
}

void RouteTask(node::Node* node, const BackupTask& task, node::StoreDone done) {
  node::wire::StoreRequest wrapped;
  wrapped.set_backup_task(task.SerializeAsString());
  if (task.store_id() != 0 || !task.has_hash() || task.hash().chain() != 0) {
    StoreId store = task.store_id() != 0 ? StoreId(task.store_id()) : node->options().store;
    return node->caller().ToStore(store, std::move(wrapped), kBackupCallTimeout, std::move(done));
  }
  const internal::v1::BackupPart& part = task.hash().part();
  const auto* shard = node->routing().Find(std::max(part.keys().start(), part.next_key()));
  if (shard == nullptr) return done(absl::UnavailableError("the store has no shard map yet"));
  node->caller().ToLeader(shard->group, std::move(wrapped), kBackupCallTimeout, std::move(done));
}

}  // namespace

struct BackupServices::Services {
  void Start(grpc::ServerCompletionQueue* queue, const UnaryOptions& options) {
    UnaryServer<decltype(schedules)> schedule_server{&schedules, queue, options};
    KVD_SERVE_BACKUPS(schedule_server)
    UnaryServer<decltype(tasks)> task_server{&tasks, queue, options};
    KVD_SERVE_BACKUPTASKS(task_server)
    UnaryServer<decltype(standby)> standby_server{&standby, queue, options};
    KVD_SERVE_STANDBY(standby_server)
  }

  void GetStandby(v1::GetStandbyRequest* /*request*/,
                  const Answer<v1::StandbyStatus>& answer) const {
    AskStandbyRole(node, {}, answer);
  }

  void ChangeStandby(v1::ChangeStandbyRequest* change,
                     const Answer<v1::StandbyStatus>& answer) const {
    internal::v1::StandbyRequest request;
    request.mutable_change()->Swap(change);
    AskStandbyRole(node, request, answer);
  }

  void ListSchedules(v1::ListSchedulesRequest* /*request*/,
                     const Answer<v1::ListSchedulesResponse>& answer) const {
    AskSchedules(node, {}, [answer](absl::StatusOr<ScheduleResponse> response) {
      answer(response.status(), response.ok() ? response->mutable_list() : nullptr);
    });
  }

  void ChangeSchedule(v1::ChangeScheduleRequest* change,
                      const Answer<v1::ChangeScheduleResponse>& answer) const {
    internal::v1::ScheduleRequest request;
    request.mutable_change()->Swap(change);
    AskSchedules(node, request, [answer](absl::StatusOr<ScheduleResponse> response) {
      answer(response.status(), response.ok() ? response->mutable_change() : nullptr);
    });
  }

  void Run(BackupTask* task, const Answer<BackupTaskResult>& answer) const {
    RouteTask(node, *task, [answer](const absl::StatusOr<node::wire::StoreResponse>& response) {
      auto result = Unwrap<BackupTaskResult>(response, &node::wire::StoreResponse::backup_task);
      answer(result.status(), result.ok() ? &*result : nullptr);
    });
  }

  void Restore(internal::v1::RestoreRequest* restore,
               const Answer<internal::v1::RestoreList>& answer) const {
    internal::v1::ScheduleRequest request;
    request.mutable_restore()->Swap(restore);
    AskSchedules(node, request, [answer](absl::StatusOr<ScheduleResponse> response) {
      if (response.ok() && !response->has_restores())
        response = absl::FailedPreconditionError(
            "restores by the stores need cluster version 19: upgrade all stores");
      answer(response.status(), response.ok() ? response->mutable_restores() : nullptr);
    });
  }

  node::Node* node = nullptr;
  KVD_SERVICE_BACKUPS schedules;
  KVD_SERVICE_BACKUPTASKS tasks;
  KVD_SERVICE_STANDBY standby;
};

BackupServices::BackupServices(node::Node* node) : services_(std::make_unique<Services>()) {
  services_->node = node;
}
BackupServices::~BackupServices() = default;

grpc::Service* BackupServices::schedules() { return &services_->schedules; }
grpc::Service* BackupServices::tasks() { return &services_->tasks; }
grpc::Service* BackupServices::standby() { return &services_->standby; }

void BackupServices::Start(grpc::ServerCompletionQueue* queue, Gate* gate) {
  services_->Start(queue, {&stopped_, gate});
}

}  // namespace kvd::service
