#include "server/grpc/backup/backup_services.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kvd/internal/v1/backup_tasks.grpc.pb.h"
#include "kvd/v1/backups.grpc.pb.h"
#include "server/grpc/transport/unary.h"

namespace kvd::service {
namespace {

using internal::v1::BackupTask;
using internal::v1::BackupTaskResult;
using internal::v1::ScheduleResponse;

constexpr Duration kBackupCallTimeout = std::chrono::seconds(4);

// Parses the serialized message that `field` selects. An older store finds the request empty.
template <class Message>
absl::StatusOr<Message> Unwrap(const absl::StatusOr<node::wire::StoreResponse>& response,
                               const std::string& (node::wire::StoreResponse::*field)() const) {
  if (absl::IsInvalidArgument(response.status()) &&
      absl::StartsWith(response.status().message(), "request: ")) {
    return absl::FailedPreconditionError(
        absl::StrCat("backups by the stores need cluster version ", kBackupScheduleClusterVersion,
                     ", and a store runs an older version of kvd: upgrade all stores"));
  }
  if (!response.ok()) return response.status();
  Message message;
  if (message.ParseFromString(((*response).*field)())) return message;
  return absl::InternalError("the response of another store is malformed");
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
  v1::Backups::AsyncService schedules;
  internal::v1::BackupTasks::AsyncService tasks;
};

BackupServices::BackupServices(node::Node* node)
    : node_(node), services_(std::make_unique<Services>()) {}
BackupServices::~BackupServices() = default;

grpc::Service* BackupServices::schedules() { return &services_->schedules; }
grpc::Service* BackupServices::tasks() { return &services_->tasks; }

void BackupServices::Start(grpc::ServerCompletionQueue* queue, Gate* gate) {
  auto accept = [queue](auto* service, auto method) {
    return [=](auto* context, auto* request, auto* responder, void* tag) {
      (service->*method)(context, request, responder, queue, queue, tag);
    };
  };
  using Schedules = v1::Backups::AsyncService;
  Serve<v1::ListSchedulesRequest, v1::ListSchedulesResponse>(
      2, &stopped_, gate, accept(&services_->schedules, &Schedules::RequestListSchedules),
      [this](v1::ListSchedulesRequest*, const auto& answer) {
        AskSchedules(node_, {}, [answer](absl::StatusOr<ScheduleResponse> response) {
          answer(response.status(), response.ok() ? response->mutable_list() : nullptr);
        });
      });
  Serve<v1::ChangeScheduleRequest, v1::ChangeScheduleResponse>(
      2, &stopped_, gate, accept(&services_->schedules, &Schedules::RequestChangeSchedule),
      [this](v1::ChangeScheduleRequest* change, const auto& answer) {
        internal::v1::ScheduleRequest request;
        request.mutable_change()->Swap(change);
        AskSchedules(node_, request, [answer](absl::StatusOr<ScheduleResponse> response) {
          answer(response.status(), response.ok() ? response->mutable_change() : nullptr);
        });
      });
  Serve<BackupTask, BackupTaskResult>(
      4, &stopped_, gate,
      accept(&services_->tasks, &internal::v1::BackupTasks::AsyncService::RequestRun),
      [this](BackupTask* task, const auto& answer) {
        RouteTask(node_, *task,
                  [answer](const absl::StatusOr<node::wire::StoreResponse>& response) {
                    auto result =
                        Unwrap<BackupTaskResult>(response, &node::wire::StoreResponse::backup_task);
                    answer(result.status(), result.ok() ? &*result : nullptr);
                  });
      });
}

}  // namespace kvd::service
