#include "server/cluster/backup/task_call.h"

namespace kvd::node {
namespace {

struct PendingBackupTask : std::enable_shared_from_this<PendingBackupTask> {
  void Send() {
    // A store responds within about a second, even if the task continues.
    constexpr Duration kTimeout = std::chrono::seconds(4);
    auto respond = [on = loop,
                    weak = weak_from_this()](absl::StatusOr<wire::StoreResponse> response) {
      on->Post([weak, response = std::move(response)] {
        if (auto self = weak.lock()) self->OnResponse(response);
      });
    };
    caller->ToStore(store, request, kTimeout, std::move(respond));
  }

  void OnResponse(const absl::StatusOr<wire::StoreResponse>& response) {
    if (!response.ok()) return done(response.status());
    internal::v1::BackupTaskResult result;
    if (!response->has_backup_task() || !result.ParseFromString(response->backup_task()))
      return done(absl::InternalError("the result of a task is malformed"));
    result.running() ? Send() : done(result);
  }

  Loop* loop = nullptr;
  GroupCaller* caller = nullptr;
  StoreId store;
  wire::StoreRequest request;
  std::function<void(const BackupTaskOutcome&)> done;
};

}  // namespace

BackupTaskCall CallBackupTask(Loop* loop, GroupCaller* caller, StoreId store,
                              internal::v1::BackupTask task,
                              std::function<void(const BackupTaskOutcome&)> done) {
  auto call = std::make_shared<PendingBackupTask>();
  call->loop = loop;
  call->caller = caller;
  call->store = store;
  task.set_id(loop->random().Next() | 1);
  call->request.set_backup_task(task.SerializeAsString());
  call->done = std::move(done);
  call->Send();
  return call;
}

}  // namespace kvd::node
