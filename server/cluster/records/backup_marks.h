// Marks prove that a backup belongs to the cluster's history. A backup records its timestamp as a
// mark once the state at that timestamp is final. A copy of the data directories that has the mark
// therefore has that state, unless a group was recovered since. Part of the PinMachine, from
// cluster version 8 on. Deterministic.
//
//   command = 'p' 0x00 kvd.v1.PinRequest.History     no Protobuf message begins with 0x00
//   record  = "pm" -> kvd.internal.v1.BackupMarks
#pragma once

#include <string>
#include <string_view>

#include "kvd/internal/v1/backup.pb.h"
#include "kvd/v1/controller.pb.h"
#include "proto/types/record_machine.h"
#include "shardctrler/state/state.h"

namespace kvd::node {

class BackupMarks {
 public:
  static std::string CommandFor(const v1::PinRequest::History& request);
  static bool IsCommand(std::string_view command);

  // As in RecordMachine.
  absl::Status Load(const RecordReader& reader, Timestamp at);
  absl::StatusOr<std::string> Apply(std::string_view command, RecordSink* records);

  // The history of `cluster`, with the marks of this name.
  v1::PinResponse::History Describe(const std::string& name,
                                    const shardctrler::State& cluster) const;

 private:
  internal::v1::BackupMarks record_;
};

}  // namespace kvd::node
