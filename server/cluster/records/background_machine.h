// The replicated record of background work that health reports on: the state of each backup
// directory, and the standing jobs that have failed. Written from cluster version 8 on.
//
//   command = 'b' kvd.internal.v1.BackgroundCommand
//   record  = "b" -> kvd.internal.v1.BackgroundRecord
#pragma once

#include <string>
#include <string_view>

#include "kvd/internal/v1/store.pb.h"
#include "mapreduce/coordinator/state/machine.h"

namespace kvd::node {

// Deterministic.
class BackgroundMachine : public RecordMachine {
 public:
  static constexpr char kByte = 'b';

  // `jobs` belongs to the same group, and outlives this.
  explicit BackgroundMachine(const jobs::JobsMachine* jobs) : jobs_(jobs) {}

  absl::Status Load(const RecordReader& reader, Timestamp at) override;
  absl::StatusOr<std::string> Apply(std::string_view command, const Position& position,
                                    RecordSink* records) override;

  const internal::v1::BackgroundRecord& record() const { return record_; }
  // Null if the job is not in the record.
  const internal::v1::FailedJob* FindJob(jobs::JobId id) const;

 private:
  absl::Status RecordBackup(const v1::BackupReport& report, Timestamp now);
  void RecordJob(const internal::v1::FailedJob& job);

  const jobs::JobsMachine* const jobs_;
  internal::v1::BackgroundRecord record_;
};

}  // namespace kvd::node
