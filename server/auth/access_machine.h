// Users, roles, quotas and invitations in the controller's group. Deterministic.
//
//   command = 'a' AccessCommand
//   record  = "a" -> AccessRecord
#pragma once

#include <string>

#include "kvd/internal/v1/rules.pb.h"
#include "proto/types/record_machine.h"

namespace kvd::acl {

// Whether the command has fields of cluster version 18.
bool NeedsVersion18(const internal::v1::AccessCommand& command);

class AccessMachine : public RecordMachine {
 public:
  static constexpr char kByte = 'a';
  // Every change writes, and every store fetches, the whole record.
  static constexpr size_t kRecordBytesMax = 1 << 20;
  static constexpr uint64_t kInviteSecondsMax = uint64_t{7} * 24 * 3600;

  absl::Status Load(const RecordReader& reader, Timestamp at) override;
  absl::StatusOr<std::string> Apply(std::string_view command, const Position& position,
                                    RecordSink* records) override;

  const internal::v1::AccessRecord& record() const { return record_; }

 private:
  internal::v1::AccessRecord record_;
};

}  // namespace kvd::acl
