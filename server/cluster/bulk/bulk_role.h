// The controller leader's part in bulk changes: handles their requests, and runs a driver for each
// active change. Lives on the store's loop.
#pragma once

#include <map>
#include <memory>

#include "server/cluster/bulk/change_driver.h"
#include "server/cluster/records/machine_log.h"
#include "shardctrler/scheduler/load.h"

namespace kvd::node {

class BulkRole {
 public:
  // All outlive the role.
  struct Sources {
    Loop* loop;
    shard::DataGroup* group;  // the controller's
    GroupCaller* caller;
    const BulkMachine* machine;
    const shardctrler::State* cluster;
    const shardctrler::ClusterLoad* load;
  };
  explicit BulkRole(const Sources& sources);

  // Several times a second.
  void Tick();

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

 private:
  using Request = internal::v1::BulkRequest;

  void Begin(const Request& request, const StoreDone& done);
  void Continue(const Request& request, uint64_t change_id, const StoreDone& done);
  // Responds when the request has had its effect, or after about a second.
  void RespondSoon(const Request& request, uint64_t change_id, const StoreDone& done);
  void Respond(const Request& request, uint64_t change_id, const StoreDone& done) const;
  void Propose(const BulkCommand& command, const MachineLog::Done& done);
  // Null unless the change is active and this replica leads.
  ChangeDriver* DriverOf(uint64_t change_id);
  void Advance(uint64_t change_id);
  void SweepAfterRecovery();
  bool IsDiskLow() const;
  uint64_t UndoSeconds() const;

  shard::DataGroup* const group_;
  const shardctrler::ClusterLoad* const load_;
  const ChangeDriver::Context context_;
  Term term_;  // of the drivers and the sweep
  std::map<uint64_t, ChangeDriver> drivers_;
  uint64_t swept_epoch_ = 0;
  std::unique_ptr<StepSender> sweep_;
  MachineLog log_;  // last: its destructor calls back, with errors
};

}  // namespace kvd::node
