// How a write is applied at one instant though several groups own its keys: what the coordinator
// and the groups say to each other. Values.
//
//   kPrepare   a group locks the keys of its part, and votes: which conditions hold, what the
//              operations would do
//   kDecide    the primary's group evaluates its own part and writes it, if nothing refuses the
//              write; the timestamp of this log entry is that of the whole write
//   kResolve   another group writes its part as of that timestamp, or drops it; its locks end
//   kSettle    asked by a group whose part was not resolved in time: is the run committed?
//   kForget    all groups have resolved their parts: the decision's record is dropped
//
// The primary is the first key that the write names. The leader of its group coordinates: it keeps
// the run in memory until the decision is applied. A run is committed if the group has a record of
// its decision. Without one, a leader that does not coordinate the run may answer that it is not
// committed, and never will be: kDecide is refused in another term than the one in which the run
// began, and if the primary's shard has been elsewhere since.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proto/foundation/base/ids.h"
#include "proto/types/timestamp.h"
#include "server/group/state/write_outcome.h"

namespace kvd::shard {

enum class TransactionStepKind : uint8_t {
  kPrepare = 1,
  kDecide = 2,
  kResolve = 3,
  kSettle = 4,
  kForget = 5,
};

// What one of the write's two lists of operations would do.
struct BranchVote {
  WriteFailure failure = WriteFailure::kNone;
  std::string failed_key;
  bool writes = false;  // a version of some key
  std::vector<OperationResult> items;

  // Adds the vote of a part, whose operations have these places among those of the whole list.
  // Requires: items has one for each operation of the whole list.
  void Merge(const BranchVote& part, const std::vector<uint32_t>& places) {
    if (part.failure != WriteFailure::kNone && failure == WriteFailure::kNone) {
      failure = part.failure;
      failed_key = part.failed_key;
    }
    writes = writes || part.writes;
    for (size_t i = 0; i < part.items.size() && i < places.size(); ++i) {
      if (places[i] < items.size()) items[places[i]] = part.items[i];
    }
  }

  bool operator==(const BranchVote&) const = default;
};

struct TransactionVote {
  Timestamp prepared;  // the locks hold from here on
  bool conditions_held = true;
  uint32_t failed_condition = 0;  // the first one that does not hold
  Timestamp current_version;      // of its key; 0: the key is missing
  BranchVote operations;
  BranchVote otherwise;

  bool operator==(const TransactionVote&) const = default;
};

struct TransactionStep {
  TransactionStepKind kind = TransactionStepKind::kPrepare;
  uint64_t run = 0;  // random: of one attempt to carry out one write

  // The primary; kResolve: a key of the part. If the group does not serve it, another one is meant.
  std::string key;

  // kPrepare, kDecide: the queues from which the whole write removes items, for the check of quotas
  // (quota_exemptions.h). From cluster version 23 on.
  std::vector<std::string> drained_queues;

  // kDecide. The other groups' votes as one, over all conditions and operations of the write; and
  // which of those are this group's, by their places in the write.
  Term term;
  Epoch epoch;  // of the primary's shard when the run began
  TransactionVote others;
  std::vector<uint32_t> condition_places;
  std::vector<uint32_t> operation_places;
  std::vector<uint32_t> otherwise_places;
  std::vector<std::string> parts;  // a key of each other group's part

  // kResolve
  Timestamp at;  // of the write; 0: it is not committed
  bool otherwise = false;

  std::vector<uint64_t> runs;  // kForget

  bool operator==(const TransactionStep&) const = default;
};

// Of kSettle.
struct TransactionFate {
  bool open = false;  // its coordinator is at work: ask again
  Timestamp at;       // of the write; 0: it is not committed
  bool otherwise = false;

  bool operator==(const TransactionFate&) const = default;
};

}  // namespace kvd::shard
