// The roles of this store's replica of the controller's group, and the requests that they serve
// while it leads. The roles exist only while the store has such a replica. Lives on the store's
// loop.
#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "server/controller/cluster/controller_desk.h"
#include "server/controller/cluster/remote_port.h"
#include "server/controller/jobs/jobs_role.h"
#include "server/node/node_context.h"

namespace kvd::acl {
class AccessMachine;
}  // namespace kvd::acl

namespace kvd::internal::v1 {
class StandbyRequest;
}  // namespace kvd::internal::v1

namespace kvd::backup {
class Environment;
}  // namespace kvd::backup

namespace kvd::node {

class AccessRole;
class BackgroundRole;
class BulkMachine;
class BulkRole;
class HistoryRole;
class OutputRole;
class PinRole;
class QuotaRole;
class RestoreRole;
class ScheduleRole;
class StandbyRole;

class ControllerRoles {
 public:
  // The dispatcher is that of the first lane.
  ControllerRoles(const NodeContext& node, RemotePort* port, service::Dispatcher* dispatcher);
  ~ControllerRoles();

  // `birth`: see ClusterIdentity.
  void Create(const LocalGroup& local, uint64_t birth);
  void Destroy();
  void Tick();
  void SetJobStore(JobStore* store);
  void set_backup_environment(backup::Environment* environment) {
    backup_environment_ = environment;
  }

  // Each is null unless there is a replica of the controller's group here.
  ControllerRole* controller() { return controller_.get(); }
  JobsRole* jobs() { return jobs_.get(); }
  HistoryRole* history() { return history_.get(); }
  const BackgroundRole* background() const { return background_.get(); }
  const ScheduleRole* schedules() const { return schedules_.get(); }
  QuotaRole* quotas() { return quotas_.get(); }
  const BulkRole* bulk() const { return bulk_.get(); }
  const StandbyRole* standby() const { return standby_.get(); }

  // Each responds with NotLeader unless this store leads the controller.
  void TakeReport(const wire::ReportRequest& request, const StoreDone& done);
  void Join(const wire::JoinStoreRequest& request, const StoreDone& done);
  void AskDesk(const wire::StoreRequest& request, const StoreDone& done);
  void AskJobs(const wire::StoreRequest& request, const StoreDone& done);
  void AskStandby(const internal::v1::StandbyRequest& request, const StoreDone& done);

 private:
  struct Added {
    LeaderRole* role = nullptr;
    std::function<void()> destroy;
  };

  // Creates a role, which may use all earlier ones. Roles tick in this order, and are destroyed in
  // the reverse order.
  template <class Role, class... Arguments>
  void Add(std::unique_ptr<Role>* role, Arguments&&... arguments) {
    *role = std::make_unique<Role>(std::forward<Arguments>(arguments)...);
    roles_.push_back({role->get(), [role] { role->reset(); }});
  }

  // OK if this store leads the controller, and has applied its log.
  absl::Status CheckReady() const;
  // The part of AskDesk that follows its checks.
  void Serve(const wire::StoreRequest& request, const StoreDone& done);
  void LetIn(const wire::JoinStoreRequest& request, const StoreDone& done);
  void AskBackups(const std::string& request, const StoreDone& done);
  void ListOperations(const wire::StoreRequest& request, const StoreDone& done);
  absl::Status CheckJobTimestamp(const v1::JobSpec& spec) const;

  // controller_roles_standby.cc
  void CreateStandby(const LocalGroup& local);
  void ServeInherited(const acl::AccessMachine* access, wire::StoreRequest request,
                      const StoreDone& done);
  bool StopWriters(const BulkMachine* bulk);

  const NodeContext& node_;
  RemotePort* const port_;
  service::Dispatcher* const dispatcher_;
  JobStore* job_store_ = nullptr;
  backup::Environment* backup_environment_ = nullptr;
  std::vector<Added> roles_;
  std::unique_ptr<ControllerRole> controller_;
  std::unique_ptr<ControllerDesk> desk_;
  std::unique_ptr<JobsRole> jobs_;
  std::unique_ptr<AccessRole> access_;
  std::unique_ptr<PinRole> pins_;
  std::unique_ptr<BackgroundRole> background_;
  std::unique_ptr<QuotaRole> quotas_;
  std::unique_ptr<BulkRole> bulk_;
  std::unique_ptr<HistoryRole> history_;
  std::unique_ptr<OutputRole> outputs_;
  std::unique_ptr<ScheduleRole> schedules_;
  std::unique_ptr<RestoreRole> restores_;
  std::unique_ptr<StandbyRole> standby_;
  MonotonicTime next_stop_ = kLongAgo;
};

}  // namespace kvd::node
