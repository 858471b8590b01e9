// A data group's replicated state beside its keys: position, clock, safe point, members, shards.
// Kept in memory and in the group's meta space, written in the same batch as what changed
// it. Pure but for the engine it is given.
//
//   meta "applied"     index, term, last timestamp, replica id
//   meta "config"      the Raft configuration applied last
//   meta "safe"        safe point, floor
//   meta "d" shard     descriptor (shard: 8 B big-endian)
//   meta "f" shard     the last operation that is finished on the shard
//   meta "closed"      below which operations are over
//   meta "fence"       up to which operation changes of members are over
//   meta "o" job       an open output of a job or bulk change; job: submission, number (8 B each)
//   meta "p" job       its output is finished here: the commit timestamp (8 B), 0 if it was
//                      discarded. Old records have 1 B: whether it was committed
//   meta "outputs"     when the jobs were submitted before which all are over
//   meta "bulk"        the same for bulk changes
//   meta "t" run       part of a write over several groups that is prepared here; run: 8 B
//   meta "u" run       decision on such a write, until all its groups know it
//   meta "x" expiry    (8 B big-endian) a pending expiry of versions that were written before
//                      cluster version 2, and expire at a timestamp
//   meta "expiring"    the expiring clock as of the last kExpire entry; where the next one goes on
//   meta "y" end key   (end: milliseconds on the expiring clock, 8 B big-endian) the key may be due
//                      then: a hint, the key's newest version decides
//   meta "z" shard key (shard: 8 B big-endian) the key was due while nothing could be written there
//   meta "ingesting"   { index, term } (8 B each) of the applied entries whose rows are not in the
//                      engine yet. Local to the replica: see ImportBuffer
//   meta "standby"     the role of the cluster: standby_state.h
//   meta "hidden"      the interval whose versions await their purge. Local to the replica
//   meta "E", "K", "L", "R"  etcd's keyspace: server/group/etcd/keyspace.h
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"
#include "raft/core/types.h"
#include "server/group/etcd/keyspace.h"
#include "server/group/state/expiring_clock.h"
#include "server/group/state/output_table.h"
#include "server/group/state/shard_table.h"
#include "server/group/state/standby_state.h"
#include "server/group/state/transaction_table.h"
#include "server/storage/engine/engine.h"
#include "server/storage/layers/layer.h"

namespace kvd::shard {

// Log entries, by index and term.
using EntryIds = std::map<Index, Term>;

struct GroupMeta {
  ReplicaId replica;
  raft::SnapshotMeta applied;
  Timestamp clock;  // timestamp of the last applied entry
  // What was overwritten or deleted up to here may be gone.
  Timestamp safe_point;
  // What happened before is not told any more: at or above the safe point, which waits for shards
  // that are being copied; and of shards that came, as much was told where they come from.
  Timestamp floor;
  ShardTable shards;
  OutputTable outputs;
  TransactionTable transactions;
  OperationId fence;  // changes of members by operations up to it are refused
  // Keys written from cluster version 2 on end by this clock.
  ExpiringRecord expiring;
  // The first "y" record that is left is at this name or behind it: those before it are deleted,
  // and an iterator would have to step over each.
  std::string due_from;
  bool parked = false;  // there may be "z" records
  etcd::Keyspace etcd;
  StandbyState standby;
  // Not replicated. Load finds them, and the replica moves them to its storage::LayeredEngine.
  std::vector<storage::Layer> loaded_layers;
  EntryIds ingesting;   // not replicated either
  TimeInterval hidden;  // not replicated either

  // The history above must be kept; kTimestampMax: nothing depends on it.
  Timestamp pin() const {
    return std::min({shards.pin(), outputs.pin(), transactions.pin(), etcd.pin(), CopiedUpto()});
  }
  // Versions above may still arrive from a primary; kTimestampMax: the group is writable.
  Timestamp CopiedUpto() const {
    if (standby.writable()) return kTimestampMax;
    if (!standby.is_standby()) return standby.fenced_at;
    // A shard can bring a floor from a group that has already heard of a later round.
    return standby.has_copy() ? std::max(standby.role.replicated, floor) : kNothingReplicated;
  }
  // The timestamp of a read of the present.
  Timestamp ReadTime() const { return standby.is_standby() ? CopiedUpto() : clock; }
  // No version up to this timestamp can still appear in the range.
  Timestamp SettledUpto(const KeyRange& range) const {
    return std::min(
        {clock, outputs.SettledUpto(range), transactions.SettledUpto(range), CopiedUpto()});
  }
  // Whether a read at `at` must wait for the next role. While the cluster is being fenced, another
  // group may have acknowledged a later write.
  bool AwaitsRole(Timestamp at) const {
    return !standby.writable() && (standby.is_standby() ? at > CopiedUpto() : at >= CopiedUpto());
  }

  static absl::StatusOr<GroupMeta> Load(const storage::View& view, GroupId group);
  // Takes over what one record says, by its name in the meta space. DATA_LOSS if it is malformed.
  absl::Status Take(std::string_view name, std::string_view bytes);

  // Each writes one of the records above; the first one "E" too.
  void StoreApplied(storage::WriteBatch& batch, GroupId group) const;
  void StoreConfiguration(storage::WriteBatch& batch, GroupId group) const;
  void StoreSafePoint(storage::WriteBatch& batch, GroupId group) const;
  // What a step has changed of the shards' records.
  void StoreShards(const StepEffect& effect, storage::WriteBatch& batch, GroupId group) const;
  // What a step has changed of the outputs' records.
  void StoreOutputs(const OutputEffect& effect, storage::WriteBatch& batch, GroupId group) const;
  // What is prepared, or decided, of a run of a write over several groups; perhaps nothing any
  // more.
  void StorePrepared(uint64_t run, storage::WriteBatch& batch, GroupId group) const;
  void StoreDecision(uint64_t run, storage::WriteBatch& batch, GroupId group) const;
  void StoreFence(storage::WriteBatch& batch, GroupId group) const;
  void StoreIngesting(storage::WriteBatch& batch, GroupId group) const;
  void StoreStandby(storage::WriteBatch& batch, GroupId group) const;
  void StoreHidden(storage::WriteBatch& batch, GroupId group) const;
  void StoreExpiring(storage::WriteBatch& batch, GroupId group) const;
  // Has the key looked at once the expiring clock stands at `end_ms`.
  void StoreDue(storage::WriteBatch& batch, GroupId group, uint64_t end_ms,
                std::string_view key) const;

  // Replaces the position and identity in the encoded "applied" record of a snapshot's content.
  std::string EncodeApplied() const;

 private:
  absl::Status TakeTransaction(std::string_view name, std::string_view bytes);
  absl::Status TakeOutput(std::string_view name, std::string_view bytes);
};

std::string AppliedKey(GroupId group);
std::string ConfigurationKey(GroupId group);
std::string SafePointKey(GroupId group);
std::string HiddenKey(GroupId group);
std::string ExpiryKey(GroupId group, Timestamp expiry);
// The expiry that such a key stands for.
Timestamp ExpiryOf(std::string_view expiry_key);

// A key that may be due at `end_ms`, and what such a record says.
std::string DueName(uint64_t end_ms, std::string_view key);
uint64_t DueEndOf(std::string_view name);
std::string_view DueKeyOf(std::string_view name);
// A key that was due while nothing could be written to the shard.
std::string ParkedName(ShardId shard, std::string_view key);
ShardId ParkedShardOf(std::string_view name);
std::string_view ParkedKeyOf(std::string_view name);

// The safe point that has been flushed. Thread-safe.
absl::StatusOr<Timestamp> DurableSafePoint(const storage::Engine& engine, GroupId group);
// StandbyState::discarded as it has been flushed; all of time if it is unreadable. Read it after
// the durable safe point. Thread-safe.
std::vector<TimeInterval> DurableDiscarded(const storage::Engine& engine, GroupId group);

// The index up to which the state survives a crash without the log.
absl::StatusOr<Index> ReadDurableIndex(const storage::Engine& engine, GroupId group);

// For what was read with Engine::GetPersisted; 0 if absent.
absl::StatusOr<Index> DecodeAppliedIndex(const std::optional<std::string>& bytes);
absl::StatusOr<Timestamp> DecodeSafePoint(const std::optional<std::string>& bytes);

}  // namespace kvd::shard
