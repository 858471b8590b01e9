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
#include "server/cluster/records/standby_machine.h"
#include "shardctrler/state/state.h"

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

}  // namespace kvd::node
