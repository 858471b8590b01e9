#include "server/cluster/routing/task_call.h"

namespace kvd::node {
namespace {

// A store responds within about a second, even if the task continues.
constexpr Duration kTaskCallTimeout = std::chrono::seconds(4);

struct PendingBackupTask : std::enable_shared_from_this<PendingBackupTask> {
  void Send() {
    send(request, Posted(loop, [weak = weak_from_this()](const auto& response) {
           if (auto self = weak.lock()) self->OnResponse(response);
         }));
  }

  void OnResponse(const absl::StatusOr<wire::StoreResponse>& response) {
    if (!response.ok()) return done(response.status());
    internal::v1::BackupTaskResult result;
    if (!response->has_backup_task() || !result.ParseFromString(response->backup_task()))
      return done(absl::InternalError("the result of a task is malformed"));
    result.running() ? Send() : done(result);
  }

  Loop* loop = nullptr;
  TaskSender send;
  wire::StoreRequest request;
  std::function<void(const BackupTaskOutcome&)> done;
};

}  // namespace

BackupTaskCall CallBackupTask(Loop* loop, GroupCaller* caller, StoreId store,
                              internal::v1::BackupTask task,
                              std::function<void(const BackupTaskOutcome&)> done) {
  auto send = [caller, store](wire::StoreRequest request, StoreDone respond) {
    caller->ToStore(store, std::move(request), kTaskCallTimeout, std::move(respond));
  };
  return CallBackupTask(loop, send, std::move(task), std::move(done));
}

BackupTaskCall CallBackupTask(Loop* loop, GroupCaller* caller, GroupId group,
                              internal::v1::BackupTask task,
                              std::function<void(const BackupTaskOutcome&)> done) {
  task.set_group_id(group.value());
  auto send = [caller, group](wire::StoreRequest request, StoreDone respond) {
    caller->ToLeader(group, std::move(request), kTaskCallTimeout, std::move(respond));
  };
  return CallBackupTask(loop, send, std::move(task), std::move(done));
}

BackupTaskCall CallBackupTask(Loop* loop, TaskSender send, internal::v1::BackupTask task,
                              std::function<void(const BackupTaskOutcome&)> done) {
  auto call = std::make_shared<PendingBackupTask>();
  call->loop = loop;
  call->send = std::move(send);
  task.set_id(loop->random().Next() | 1);
  call->request.set_backup_task(task.SerializeAsString());
  call->done = std::move(done);
  call->Send();
  return call;
}

}  // namespace kvd::node
