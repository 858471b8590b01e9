// The record of the cluster's history, in the controller's group. Written from cluster version 15
// on. See docs/internals/replication/history-identity.md.
//
//   command = 'h' kvd.internal.v1.HistoryCommand
//   record  = "h" -> kvd.internal.v1.HistoryRecord
#pragma once

#include "kvd/internal/v1/history.pb.h"
#include "proto/types/record_machine.h"
#include "shardctrler/state/state.h"

namespace kvd::node {

// Deterministic.
class HistoryMachine : public RecordMachine {
 public:
  static constexpr char kByte = 'h';
  // Beyond these limits the two oldest are merged.
  static constexpr int kErasMax = 32;
  static constexpr int kForksMax = 16;
  // Beyond this limit the oldest is forgotten.
  static constexpr int kAncestorsMax = 4;

  // `cluster` belongs to the same group, and outlives this.
  explicit HistoryMachine(const shardctrler::State* cluster) : cluster_(cluster) {}

  absl::Status Load(const RecordReader& reader, Timestamp at) override;
  absl::StatusOr<std::string> Apply(std::string_view command, const Position& position,
                                    RecordSink* records) override;

  const internal::v1::HistoryRecord& record() const { return record_; }
  // The first mark; 0 if there is none.
  Timestamp since() const {
    return Timestamp(record_.eras().empty() ? 0 : record_.eras(0).first());
  }
  bool HasFork(uint64_t group_id, uint64_t recovery_id) const;

 private:
  void AddMark(bool begins_era, Timestamp mark);
  void AddChange(const internal::v1::HistoryCommand::Change& change, Timestamp mark);
  void AddAncestor(internal::v1::HistoryRecord history, uint64_t until);
  void AddFork(internal::v1::HistoryFork fork, Timestamp mark);

  const shardctrler::State* const cluster_;
  internal::v1::HistoryRecord record_;
};

}  // namespace kvd::node
