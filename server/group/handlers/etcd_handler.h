// The commands of etcd's API, the expiry of its leases, and the passes over its keys.
#pragma once

#include "server/group/etcd/lease_clock.h"
#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class EtcdHandler final : public CommandHandler {
 public:
  EtcdHandler(ReplicaState* replica, CommandSink* log) : replica_(*replica), log_(log) {}

  absl::StatusOr<CommandResult> Execute(const Command& command, const EntryContext& entry) override;
  bool Reads(const Command&) const override { return true; }
  bool CanRehearse() const override { return true; }
  void OnRoleChange() override { lease_clock_ = {}; }
  // Revokes expired leases.
  void Tick() override;
  std::optional<Command> NextTask(Timestamp now) override;
  bool IsIdle() override { return replica_.meta.etcd.leases.empty() && !IsPassDue(); }

  static Command Wrap(const internal::v1::EtcdCommand& command);
  // Whether the leader of the keyspace's group may propose a command of either API.
  static absl::Status CheckAdmitted(const etcd::Keyspace& keyspace, const Command& command);

  // The leases' deadlines. Requires: the replica is a ready leader.
  etcd::LeaseClock& lease_clock();

 private:
  bool IsPassDue() const;
  void RetryRevoke(int64_t id, Timestamp granted);

  ReplicaState& replica_;
  CommandSink* const log_;
  etcd::LeaseClock lease_clock_;
  LookUp page_look_up_;
};

}  // namespace kvd::shard
