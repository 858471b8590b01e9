// The backup schedules in the controller's group. The leader computes each new record, and the
// machine only checks that it follows the previous one. From cluster version 13 on. Deterministic.
//
//   command = 'u' kvd.internal.v1.ScheduleRecord
//   record  = "u" target -> kvd.internal.v1.ScheduleRecord
#pragma once

#include <map>
#include <string>

#include "kvd/internal/v1/backup_tasks.pb.h"
#include "proto/types/record_machine.h"

namespace kvd::node {

using ScheduleRecord = internal::v1::ScheduleRecord;

class ScheduleMachine : public RecordMachine {
 public:
  static constexpr char kByte = 'u';

  absl::Status Load(const RecordReader& reader, Timestamp at) override;
  // ABORTED unless the revision is one above the recorded one.
  absl::StatusOr<std::string> Apply(std::string_view command, const Position& position,
                                    RecordSink* records) override;

  // By target.
  const std::map<std::string, ScheduleRecord>& records() const { return records_; }

 private:
  std::map<std::string, ScheduleRecord> records_;
};

}  // namespace kvd::node
