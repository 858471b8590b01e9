// The controller leader's part in bulk changes: handles their requests, and runs a driver for each
// active change. Lives on the store's loop.
#pragma once

#include <map>
#include <memory>

#include "mapreduce/coordinator/state/state.h"
#include "server/controller/bulk/change_driver.h"
#include "server/controller/role/leader_role.h"
#include "server/controller/role/machine_log.h"
#include "shardctrler/scheduler/load.h"

namespace kvd::node {

class BulkRole : public LeaderRole {
 public:
  // All outlive the role.
  struct Sources {
    Loop* loop;
    shard::DataGroup* group;  // the controller's
    GroupCaller* caller;
    const BulkMachine* machine;
    const shardctrler::State* cluster;
    const shardctrler::ClusterLoad* load;
    const jobs::State* jobs;
    QuotaRole* quotas;
    MarkCollections mark_collections;
  };
  explicit BulkRole(const Sources& sources);

  // Several times a second.
  void Tick() override;

  // The functions below require that the group is ready.

  // `request` is a serialized BulkRequest. FAILED_PRECONDITION below cluster version 9.
  void Handle(const std::string& request, const StoreDone& done);
  // Whether the operation is a bulk change.
  bool Has(uint64_t operation_id) const { return context_.machine->Find(operation_id) != nullptr; }
  // Controller.Cancel. Requires: Has(operation_id).
  void CancelOperation(uint64_t operation_id, const StoreDone& done);
  // Adds the changes that the request asks for.
  void List(const v1::ListOperationsRequest& request, v1::ListOperationsResponse* out) const;
  // The highest safe point that the undo window and the open changes allow.
  Timestamp HighestSafePoint() const;
  // The oldest timestamp that the undo window promises, even if disk space is low.
  Timestamp PromisedUndo() const;
  // The length of the undo window; 0 while disk space is low.
  uint64_t UndoSeconds() const;

  // The functions below serve the outputs of jobs, whose client runs on this loop.

  const BulkMachine& machine() const { return *context_.machine; }
  // Returns the request with its defaults. INVALID_ARGUMENT if no change can write its ranges.
  absl::StatusOr<v1::BeginChangeRequest> CheckOutput(const v1::BeginChangeRequest& request) const;
  // Whether a command may have `collections`.
  bool MarksCollections() const;
  void Propose(const BulkCommand& command, const MachineLog::Done& done);
  // As MachineLog::Await. The condition is also tested after each command.
  void Await(Duration timeout, std::function<absl::Status()> condition, MachineLog::Done done) {
    log_.Await(timeout, std::move(condition), std::move(done));
  }
  // Null unless the change is active and this replica leads.
  ChangeDriver* DriverOf(uint64_t change_id);
  void Advance(uint64_t change_id);
  // Called after each command, and when a job's output is locked. May be empty.
  std::function<void()> on_progress;

 private:
  using Request = internal::v1::BulkRequest;

  void Begin(const Request& request, const StoreDone& done);
  void PrepareDeleteAll(const StoreDone& done);
  void Continue(const Request& request, uint64_t change_id, const StoreDone& done);
  // Responds when the request has had its effect, or after about a second.
  void RespondSoon(const Request& request, uint64_t change_id, const StoreDone& done);
  void Respond(const Request& request, uint64_t change_id, const StoreDone& done) const;
  void ReportProgress() const;
  void SweepAfterRecovery();
  bool IsDiskLow() const;

  shard::DataGroup* const group_;
  const shardctrler::ClusterLoad* const load_;
  const jobs::State* const jobs_;
  const ChangeDriver::Context context_;
  Term term_;  // of the drivers and the sweep
  std::map<uint64_t, ChangeDriver> drivers_;
  uint64_t swept_epoch_ = 0;
  std::unique_ptr<StepSender> sweep_;
  std::map<std::string, size_t> beginning_;  // proposed changes, by user
  MachineLog log_;                           // last: its destructor calls back, with errors
};

}  // namespace kvd::node
