// Deletes keys whose time to live is over: an entry of kind kExpire. Each entry takes what is due
// by the expiring clock that it carries, oldest first, up to its limit; the leader writes more of
// them until nothing is left. So reads, scans, moves and compactions see deletes like any others.
//
// A due key that can't be written to now, since its shard arrives or leaves or an output is being
// published there, is parked, and comes up again once nothing stands in the way.
//
// A record of a collection must be deleted together with its index entries, which other groups may
// have. It is only listed in the result, and keeps its hint until the leader has deleted it.
//
// Deterministic: the same state and command give the same writes on every replica.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/group/apply/recent_writes.h"
#include "server/group/state/command.h"
#include "server/group/state/group_meta.h"
#include "server/storage/mvcc/mvcc_reader.h"
#include "server/storage/mvcc/row_cache.h"

namespace kvd::shard {

class Expirer {
 public:
  // Writes go to `batch`, and `rows` and `recent` are told of them; reads go to `view`, which does
  // not see the batch. All outlive it.
  Expirer(GroupId group, const storage::View* view, GroupMeta* meta, storage::WriteBatch* batch,
          storage::RowCache* rows, RecentWrites* recent)
      : group_(group),
        view_(view),
        reader_(view, group),
        meta_(meta),
        batch_(batch),
        rows_(rows),
        recent_(recent) {}

  // Applies the command at `timestamp`. INTERNAL or DATA_LOSS: the state could not be read, and the
  // replica must not go on.
  absl::StatusOr<CommandResult> Run(const Command& command, Timestamp timestamp);
  // After Run: the deleted keys, with their sizes in a keyspace.
  const std::vector<std::pair<std::string, uint64_t>>& deleted() const { return due_; }

  // When something may be due, on the group's expiring clock; 0: a parked key can be written to.
  // Nothing: no key has a time to live.
  static absl::StatusOr<std::optional<uint64_t>> NextDue(const storage::View& view, GroupId group,
                                                         const GroupMeta& meta);
  // A standby deletes no key. It examines a hint this much later, when the primary's delete has
  // usually arrived, and parks the key otherwise.
  static uint64_t DelayMillis(const GroupMeta& meta, Timestamp now);

 private:
  absl::Status TakeParked();
  absl::Status TakeDue();
  absl::Status TakeAwaited(const std::vector<std::string>& keys);
  // Returns whether the key's hint is still needed.
  absl::StatusOr<bool> Take(std::string_view key);
  // Take for a key with a hint. The hint of a stalled collection's record is replaced by a later
  // one.
  absl::StatusOr<bool> TakeHinted(std::string_view key);
  bool IsWritable(std::string_view key) const;
  absl::StatusOr<bool> MayHaveEntries(std::string_view key) const;
  void Park(ShardId shard, std::string_view key);
  absl::Status ParkIfDue(ShardId shard, std::string_view key);
  void Delete(const std::string& key, std::string_view stamp);
  bool full() const;

  const GroupId group_;
  const storage::View* const view_;
  const storage::MvccReader reader_;
  GroupMeta* const meta_;
  storage::WriteBatch* const batch_;
  storage::RowCache* const rows_;
  RecentWrites* const recent_;
  Timestamp timestamp_;
  const Command* command_ = nullptr;
  bool keeps_hints_ = false;
  uint32_t limit_ = 0;
  uint32_t looked_ = 0;
  size_t bytes_ = 0;                                   // of values that were read
  std::vector<std::pair<std::string, uint64_t>> due_;  // keys to delete, with etcd::ChargedBytes
  CommandResult result_;
};

}  // namespace kvd::shard
