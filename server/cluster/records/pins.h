// Pins keep history beyond the retention, for backups: the controller grants no safe point above
// one.
//
//   command = 'p' kvd.v1.PinRequest
//   record  = "p" -> kvd.v1.PinResponse
//
// The machine also holds the marks of backups: backup_marks.h.
#pragma once

#include <string>

#include "mapreduce/coordinator/state/machine.h"
#include "server/cluster/records/backup_marks.h"
#include "server/cluster/records/machine_log.h"
#include "server/cluster/records/standby_machine.h"
#include "server/cluster/routing/store_caller.h"

namespace kvd::node {

// Deterministic.
class PinMachine : public RecordMachine {
 public:
  static constexpr char kByte = 'p';

  // `jobs`, of the same group, records the safe point that was granted. Both outlive this.
  PinMachine(const jobs::JobsMachine* jobs, const StandbyMachine* standby)
      : jobs_(jobs), standby_(standby) {}

  absl::Status Load(const RecordReader& reader, Timestamp at) override;
  absl::StatusOr<std::string> Apply(std::string_view command, const Position& position,
                                    RecordSink* records) override;

  // Pins that have not ended.
  v1::PinResponse PinsAt(Timestamp now) const;
  // With the marks of this name. A follow that has discarded writes counts as a recovery.
  v1::PinResponse::History DescribeHistory(const std::string& name,
                                           const shardctrler::State& cluster) const;

 private:
  const jobs::JobsMachine* const jobs_;
  const StandbyMachine* const standby_;
  v1::PinResponse pins_;
  BackupMarks marks_;
};

// The leader's part. Lives on the store's loop.
class PinRole {
 public:
  // All given outlive it.
  PinRole(Loop* loop, shard::DataGroup* group, const PinMachine* machine,
          const shardctrler::State* cluster)
      : group_(group), machine_(machine), cluster_(cluster), log_(loop, group, cluster) {}

  void Tick() { log_.Tick(); }
  // Requires: the group is ready.
  void Handle(const v1::PinRequest& request, const StoreDone& done);
  // The highest safe point that the pins and the setting history-retention-s allow; 0 while a pin
  // is on its way to the log.
  Timestamp Lowest() const;

 private:
  void HandleHistory(const v1::PinRequest::History& request, const StoreDone& done);

  shard::DataGroup* const group_;
  const PinMachine* const machine_;
  const shardctrler::State* const cluster_;
  size_t proposed_ = 0;
  MachineLog log_;
};

}  // namespace kvd::node
