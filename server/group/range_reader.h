// Commands that depend on history: range deletes, range conditions, ranges of etcd's API, and
// writes with an old token, whose earlier attempt may be among the versions of their first key.
//
// History can have any size, and no read is served while an entry waits for the disk.
// So the leader reads the history before it proposes the command, a bounded page at a time, and
// records the result in the command. Applying the entry needs only the changes since that read,
// which every replica has in its change log.
#pragma once

#include <memory>

#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class RangeReader {
 public:
  RangeReader(const ReplicaState* replica, CommandSink* log) : replica_(*replica), log_(log) {}

  // Raises the token over history in which the leader knows that there is no earlier attempt. A
  // replica that has restarted does not know that, and would search it.
  void AdvanceToken(Command* command) const;
  bool NeedsRangeRead(const Command& command) const;
  // Whether the command is a retry for which ReadRanges may find an applied attempt.
  bool MayBeDuplicate(const Command& command) const;
  // Reads the command's ranges, and then proposes it.
  void ReadRanges(Command&& command, CommandCallback callback);

 private:
  struct RangeRead;

  void ContinueRangeRead(const std::shared_ptr<RangeRead>& read);
  absl::StatusOr<bool> ReadRangePage(RangeRead* read) const;
  bool HasOldToken(const Command& command) const;
  bool CanSearchAttempt(const Command& command) const;
  absl::Status SearchAttempt(RangeRead* read) const;
  absl::StatusOr<bool> ListEtcdRanges(RangeRead* read) const;
  absl::StatusOr<bool> ListKeys(Command* command) const;
  absl::StatusOr<bool> SearchPage(RangeRead* read) const;
  bool NeedsSearch(const Condition& condition) const;
  Timestamp SettledIn(const KeyRange& range) const;

  const ReplicaState& replica_;
  CommandSink* const log_;
};

}  // namespace kvd::shard
