#include "server/cluster/records/schedule_machine.h"

namespace kvd::node {

absl::Status ScheduleMachine::Load(const RecordReader& reader, Timestamp at) {
  records_.clear();
  bool parsed = true;
  auto visit = [&](const std::string& key, std::string_view value) {
    return parsed = records_[key.substr(1)].ParseFromString(std::string(value));
  };
  std::string prefix(1, kByte);
  absl::Status scanned = reader.ScanRecords({prefix, PrefixEnd(prefix)}, at, visit);
  return parsed ? scanned : absl::DataLossError("the record of a backup schedule is malformed");
}

absl::StatusOr<std::string> ScheduleMachine::Apply(std::string_view command, const Position&,
                                                   RecordSink* records) {
  ScheduleRecord record;
  if (!record.ParseFromString(std::string(command.substr(1))))
    return absl::InvalidArgumentError("backup schedule: malformed command");
  const std::string target = record.schedule().target();
  auto known = records_.find(target);
  if (record.revision() != (known == records_.end() ? 0 : known->second.revision()) + 1)
    return absl::AbortedError("the backup schedule was changed concurrently");
  if (record.removed()) {
    records->Delete(kByte + target);
    records_.erase(target);
  } else {
    records->Put(kByte + target, command.substr(1));
    records_[target] = std::move(record);
  }
  return std::string();
}

}  // namespace kvd::node
