// Applies one command to a group's versions: ownership, the exactly-once rule, conditions,
// operations. Deterministic: the same state and command give the same writes and result on every
// replica.
#pragma once

#include "server/group/apply/range_changes.h"
#include "server/group/apply/recent_writes.h"
#include "server/group/apply/shard_load.h"
#include "server/group/apply/writer_table.h"
#include "server/group/etcd/stamp.h"
#include "server/group/state/command.h"
#include "server/group/state/group_meta.h"
#include "server/group/usage/usage_map.h"
#include "server/storage/mvcc/mvcc_reader.h"
#include "server/storage/mvcc/row_cache.h"

namespace kvd::shard {

// Whether a key's live version, or its absence, satisfies a condition that is not on a range.
bool Satisfies(const std::optional<storage::StoredVersion>& found, const Condition& condition);

class Executor {
 public:
  // Writes go to `batch`, and are noted in `rows`, `recent`, and `load` and `usage` unless null;
  // reads go to `view`, which does not see the batch. All outlive the executor.
  Executor(GroupId group, const storage::View* view, GroupMeta* meta, WriterTable* writers,
           storage::WriteBatch* batch, storage::RowCache* rows, RecentWrites* recent,
           ShardLoad* load, UsageMap* usage = nullptr)
      : group_(group),
        view_(view),
        reader_(view, group),
        meta_(meta),
        writers_(writers),
        batch_(batch),
        rows_(rows),
        recent_(recent),
        load_(load),
        usage_(usage) {}

  // Applies a write at `timestamp`, which is above every earlier one. INTERNAL or DATA_LOSS, beside
  // a result, means that the state could not be read: the replica must not go on.
  absl::StatusOr<CommandResult> Write(const Command& command, Timestamp timestamp);
  // The two halves of Write: the first only reads, and the second only writes. The command must
  // outlive the plan, and its keys must not change in between.
  struct WritePlan;
  absl::Status PlanWrite(const Command& command, Timestamp timestamp, WritePlan* plan);
  CommandResult CommitWrite(const Command& command, Timestamp timestamp, WritePlan* plan);
  // The same effect and result as Write, for a command that reads nothing (WriteHandler::Reads).
  CommandResult WriteBlind(const Command& command, Timestamp timestamp);
  // executor_delete_range.cc
  absl::StatusOr<CommandResult> DeleteRange(const Command& command, Timestamp timestamp);

  // executor_transaction.cc: steps of a write whose keys several groups own. `term` is that of the
  // log entry.
  absl::StatusOr<CommandResult> Prepare(const Command& command, Timestamp timestamp);
  absl::StatusOr<CommandResult> Decide(const Command& command, Timestamp timestamp, Term term);
  // Whether locks have ended.
  bool Resolve(const TransactionStep& step);

  // executor_etcd.cc: a request of etcd's API.
  absl::StatusOr<CommandResult> Etcd(const Command& command, Timestamp timestamp);

  // When the first and the last of the written versions die: of a tombstone now, else at its
  // expiry. first_death() > last_death() if none does.
  Timestamp first_death() const { return first_death_; }
  Timestamp last_death() const { return last_death_; }
  // Whether a written version ends by a timestamp, not by the expiring clock.
  bool ends_by_timestamp() const { return ends_by_timestamp_; }

 private:
  struct Planned {
    std::string key;
    // Not null: the value is this one of the command's, which outlives the plan.
    const std::string* given = nullptr;
    storage::VersionKind kind = storage::VersionKind::kValue;
    std::string value;
    uint32_t crc32c = 0;
    Timestamp expiry;
    bool amends = false;  // a modification: the key keeps its lease of etcd's
    Timestamp put_at;
    bool leased = false;
    std::string stamp;
  };
  struct Outcome {
    bool otherwise = false;
    WriteFailure failure = WriteFailure::kNone;
    uint32_t failed_condition = 0;
    Timestamp current_version;
    uint64_t deleted = 0;
    bool more = false;
    std::string resume_key;
    // Of a write over several groups: what each of its operations gave, and whether any wrote.
    bool several_groups = false;
    bool writes = false;
    std::vector<OperationResult> items;

    std::string Encode() const;
    static bool Decode(std::string_view bytes, Outcome* out);
  };

  // The version of a key in etcd's keyspace that a write replaces.
  struct Replaced {
    etcd::Stamp stamp;
    uint64_t bytes = 0;
  };

  absl::Status CheckSession(const Command& command) const;
  absl::Status CheckOwner(const Command& command) const;
  // Outputs that are being published, and writes over several groups that are not decided: nothing
  // is written there, nor decided by what is there. Not before an earlier attempt was looked for:
  // that one may have been applied.
  absl::Status CheckLocks(const Command& command) const;
  absl::Status CheckTransactions(const Command& command) const;
  // The group must serve all keys that an ordered put may get, and none of them may be locked.
  absl::Status CheckOrderedPut(const Command& command, const Operation& op) const;
  // The result of an earlier attempt, if there was one; a refusal if that can't be told.
  absl::StatusOr<std::optional<CommandResult>> FindDuplicate(const Command& command);
  absl::StatusOr<CommandResult> ResultOf(const Command& command,
                                         const storage::StoredVersion& primary);
  // The key's live value as the command finds it.
  absl::StatusOr<std::optional<storage::StoredVersion>> Get(const std::string& key,
                                                            Timestamp timestamp) const;
  // Calls `changed` for keys of the range that have a version above `since`, in any order and
  // perhaps repeatedly, until it returns false. If `since` is below the floor, deleted keys may be
  // missing.
  absl::Status ForEachChanged(const KeyRange& range, Timestamp since, ChangedKey changed) const;
  // Whether a key of the range has a version above `since`.
  absl::StatusOr<bool> HasChanged(const KeyRange& range, Timestamp since) const;
  absl::StatusOr<bool> Holds(const Condition& condition, Timestamp at, Timestamp* current) const;
  // Evaluates the conditions; the first one that does not hold counts.
  absl::Status Evaluate(const Command& command, Timestamp timestamp, Outcome* outcome) const;
  absl::StatusOr<WriteFailure> Plan(const Command& command, const Operation& op,
                                    Timestamp timestamp, std::vector<Planned>* planned,
                                    OperationResult* result) const;
  // Gives `plan`, which has the key's current value and expiry, the effect of a TTL operation.
  WriteFailure PlanTtl(const Command& command, const Operation& op, Timestamp timestamp,
                       Planned* plan) const;
  // All operations of a list, or none of them if one fails.
  absl::StatusOr<BranchVote> PlanAll(const Command& command,
                                     const std::vector<Operation>& operations, Timestamp timestamp,
                                     std::vector<Planned>* planned) const;
  // Plan tombstones for the first live keys of `range`, which the group serves. If a limit ends
  // them, they return the key at which to resume.
  using Resume = absl::StatusOr<std::optional<std::string>>;
  Resume PlanScannedDeletes(const Command& command, const KeyRange& range, Timestamp timestamp,
                            std::vector<Planned>* planned) const;
  Resume PlanListedDeletes(const Command& command, const KeyRange& range, Timestamp timestamp,
                           std::vector<Planned>* planned) const;
  // Whether a step that has planned `keys` deletes and read `bytes` of values must end.
  static bool IsStepFull(const Command& command, size_t keys, size_t bytes);
  static Planned Tombstone(const std::string& key);
  Timestamp ExpiryFor(const Command& command, uint64_t ttl_ms, Timestamp timestamp) const;
  // In etcd's keyspace: makes the planned versions the next revision, unless the attempt has
  // missed.
  absl::Status Number(Timestamp timestamp, std::vector<Planned>* planned);
  // The two halves of Number.
  absl::Status ReadReplaced(Timestamp timestamp, const std::vector<Planned>& planned,
                            std::vector<Replaced>* replaced) const;
  void AddRevision(Timestamp timestamp, const std::vector<Replaced>& replaced,
                   std::vector<Planned>* planned);
  bool MayOpenEtcd(const internal::v1::EtcdCommand& command) const;
  void Commit(const Command& command, Timestamp timestamp, std::vector<Planned> planned,
              const Outcome& outcome);
  static CommandResult Whole(const Command& command, CommandResult known);
  // Views the planned value.
  static storage::Version VersionOf(Planned* planned, const storage::WriterId& writer);
  // `caches`: the key may enter the row cache.
  void PutVersion(const std::string& key, Timestamp timestamp, const storage::Version& version,
                  bool caches = false);
  void NoteDeath(Timestamp at);
  static absl::Status FailureStatus(WriteFailure failure, const std::string& key);

  const GroupId group_;
  const storage::View* const view_;
  storage::MvccReader reader_;
  GroupMeta* const meta_;
  WriterTable* const writers_;
  storage::WriteBatch* const batch_;
  storage::RowCache* const rows_;
  RecentWrites* const recent_;
  ShardLoad* const load_;
  UsageMap* const usage_;
  // PutVersion reuses their memory.
  std::string version_key_;
  std::string encoded_;
  Timestamp first_death_ = kTimestampMax;
  Timestamp last_death_;
  bool ends_by_timestamp_ = false;
};

struct Executor::WritePlan {
  CommandResult result;
  bool commits = false;  // false: it is refused, or a duplicate
  Outcome outcome;
  std::vector<Planned> planned;
  std::vector<Replaced> replaced;
};

}  // namespace kvd::shard
