// The replicated records of bulk changes, in the controller's group. Written from cluster version 9
// on. See docs/internals/bulk/protocol.md.
//
//   command = 'k' kvd.internal.v1.BulkCommand
//   records = "k" -> BulkUndoRecord;  "k" decimal change ID -> BulkRecord
#pragma once

#include <map>
#include <set>
#include <string>

#include "proto/foundation/base/share.h"
#include "proto/types/record_machine.h"
#include "server/cluster/bulk/bulk_record.h"

namespace kvd::node {

// Deterministic.
class BulkMachine : public RecordMachine {
 public:
  static constexpr char kByte = 'k';
  static constexpr size_t kActiveMax = 256;
  // Clean records are kept for repeated requests and for the list of operations.
  static constexpr size_t kCleanMax = 1024;

  // Both belong to the same group, and outlive this. `jobs` receives the decisions on job outputs.
  BulkMachine(const shardctrler::State* cluster, RecordMachine* jobs)
      : cluster_(cluster), jobs_(jobs) {}

  absl::Status Load(const RecordReader& reader, Timestamp at) override;
  absl::StatusOr<std::string> Apply(std::string_view command, const Position& position,
                                    RecordSink* records) override;

  const std::map<uint64_t, BulkRecord>& changes() const { return changes_; }
  // The IDs of the changes that are not clean.
  const std::set<uint64_t>& active() const { return active_; }
  const internal::v1::BulkUndoRecord& undo() const { return undo_; }
  // Null if there is none. Valid until the next command.
  const BulkRecord* Find(uint64_t change_id) const;
  const BulkRecord* FindByRequest(uint64_t request_id) const;
  // The active changes of clients, by their users.
  std::map<std::string, Holding> Holdings() const;
  // The newest change of that run.
  const BulkRecord* FindByJob(uint64_t job_id, Timestamp submitted) const;
  // All changes that began earlier are clean. kTimestampMax if none is active.
  Timestamp ClosedBelow() const;

 private:
  absl::Status Begin(const BulkCommand& command, const Position& position, RecordSink* records);
  absl::Status CheckNoOverlap(const BulkCommand& command) const;
  void CancelEarlierOutputs(const BulkCommand& command, Timestamp now, RecordSink* records);
  absl::StatusOr<std::string> DecideJob(const BulkCommand& command, const Position& position,
                                        RecordSink* records);
  // Returns whether the command has changed the record.
  bool Update(const BulkCommand& command, Timestamp now, BulkRecord* record) const;
  void OpenUndoWindow(Timestamp committed, Timestamp now, RecordSink* records);
  void Reopen(Timestamp now, BulkRecord* record) const;
  void Recover(Timestamp committed, BulkRecord* record) const;
  void Store(BulkRecord* record, Timestamp now, RecordSink* records);
  void Erase(uint64_t change_id, RecordSink* records);

  const shardctrler::State* const cluster_;
  RecordMachine* const jobs_;
  std::map<uint64_t, BulkRecord> changes_;
  std::set<uint64_t> active_;
  std::map<uint64_t, uint64_t> by_request_;
  std::set<std::pair<uint64_t, uint64_t>> clean_;  // time of the last update, and ID
  internal::v1::BulkUndoRecord undo_;
};

}  // namespace kvd::node
