// The commands in a group's log, and their results. An entry has one command, or several writes.
// Conditions are evaluated when applying, so every replica decides the same. Values; pure codec.
//
//   entry = command | batched { batched }
//   batched = 3 (1 B) expiring (varint) fields-of-kWrite timestamp; from cluster version 16 on
//   command = 1 (1 B) kind (1 B) timestamp fields-of-kind
//           | 2 (1 B) kind (1 B) timestamp expiring fields-of-kind
//   expiring = where the group's expiring clock stands, milliseconds (8 B): expiring_clock.h. In
//              commands that need it; from cluster version 2 on
//   fields of kDeleteRange = writer start end limit [limit_bytes (varint): from cluster version 6
//                            [listing: from cluster version 8]]
//   listing = timestamp (8 B) end (bytes) count (varint) { key (bytes) }
//   type of an operation = 1 B: Operation::Type; from cluster version 8 on, bit 6 keeps_lifetime,
//                          bit 7 leased; from 21 on, bit 5 ordered, bit 4 an increment's TTL;
//                          from 23 on, bit 3 prechecked
//   test of a condition = 1 B: Condition::Test; from cluster version 23 on, bit 7 prechecked
//   fields of kVerify = the verification's id (8 B big-endian)
//   fields of kMachine = what the machine is told, to the end
//   fields of kShard = shard_codec.h
//   fields of kFence = operation (varint)
//   fields of kOutput = output_codec.h
//   fields of kExpire = limit (varint) wall clock (8 B) marks (expiring_clock.h)
//                       [count (varint) { key (bytes) }]          from cluster version 15 on
//   fields of kTransaction = as of kWrite, then transaction_codec.h; from cluster version 3 on
//   fields of kEtcd = a kvd.internal.v1.EtcdCommand, to the end; from cluster version 7 on
//   fields of kStandby = standby_state.h; from cluster version 20 on
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/foundation/base/ids.h"
#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"
#include "server/group/etcd/command_keys.h"
#include "server/group/state/boxed.h"
#include "server/group/state/expiring_clock.h"
#include "server/group/state/output_table.h"
#include "server/group/state/shard_table.h"
#include "server/group/state/standby_state.h"
#include "server/group/state/transaction_step.h"
#include "server/group/state/write_outcome.h"
#include "server/storage/mvcc/version.h"

namespace kvd::shard {

enum class CommandKind : uint8_t {
  kWrite = 1,  // conditions, operations, otherwise
  kDeleteRange = 2,
  kClockAdvance = 3,  // nothing but a timestamp
  kSafePoint = 4,     // raises the safe point
  kVerify = 5,        // each replica hashes what it holds at this entry's index; changes nothing
  kMachine = 6,       // for the group's record machine, if it has one
  kShard = 7,         // a step of the controller's on one of the group's shards
  kFence = 8,         // changes of members by this operation, or an earlier one, are over
  kOutput = 9,        // a step of a job's output on its way into the data
  kExpire = 10,       // deletes keys whose time to live is over
  kTransaction = 11,  // a step of a write whose keys several groups own
  kEtcd = 12,         // a request of etcd's API
  kStandby = 13,      // the role of the cluster, or versions from its primary
};

struct Condition {
  enum class Test : uint8_t {
    kValueEquals = 1,
    kVersionEquals = 2,
    kAbsent = 3,
    kPresent = 4,
    kUnchanged = 5,  // no key of the range has a later version. From cluster version 4 on
    // From cluster version 8 on.
    kPutVersionEquals = 6,  // of the key's last put, whatever modifications followed
    kChanged = 7,           // a kUnchanged that the leader has found false: it never holds
  };
  std::string key;  // kUnchanged: the start of the range
  Test test = Test::kAbsent;
  std::string value;  // kValueEquals
  Timestamp version;  // kVersionEquals, kPutVersionEquals, kUnchanged
  std::string end;    // kUnchanged
  // The leader has found that it will hold when the command is applied (prechecker.h).
  bool prechecked = false;

  // The keys that it depends on.
  bool on_range() const { return test == Test::kUnchanged || test == Test::kChanged; }
  KeyRange range() const { return {key, on_range() ? end : key + '\0'}; }
};

struct Operation {
  enum class Type : uint8_t {
    kPut = 1,
    kAppend = 2,
    kDelete = 3,
    kIncrement = 4,
    // From cluster version 21.
    kSetTtl = 5,
    kExtendTtl = 6,
  };
  Type type = Type::kPut;
  std::string key;
  std::string value;    // kPut, kAppend
  uint32_t crc32c = 0;  // kPut: of key, then value
  uint64_t ttl_ms = 0;  // kPut, kSetTtl, kIncrement of a missing key: 0 is none. kExtendTtl
  int64_t delta = 0;    // kIncrement
  // The new version keeps the key's TTL and lease. Without it kAppend and kIncrement keep the TTL
  // and a lease of etcd's API, but not one of kvd's. From cluster version 8 on.
  bool keeps_lifetime = false;
  bool leased = false;   // kPut: the write attaches a lease. From cluster version 8 on
  bool ordered = false;  // kPut: the key is a placeholder (ordered_key.h)
  // kDelete: the leader has found that the key will exist when the command is applied.
  bool prechecked = false;

  bool changes_ttl() const { return type == Type::kSetTtl || type == Type::kExtendTtl; }
  bool is_expiring_increment() const { return type == Type::kIncrement && ttl_ms != 0; }
  // Whether its effect depends on the key's current version.
  bool reads() const { return type == Type::kPut ? keeps_lifetime : !prechecked; }
};

// The keys that the leader found live in the first part of a range delete. Replicas delete these,
// corrected by the changes since, and need not read the range and its history themselves.
struct KeyListing {
  Timestamp at;     // no version at or below it can still arrive in the range; 0: no listing
  std::string end;  // of the part that was read, exclusive; empty: the last key
  std::vector<std::string> keys;
};

struct Command {
  CommandKind kind = CommandKind::kWrite;
  // Assigned by the leader; the effective one is at least last applied + 1.
  Timestamp timestamp;
  // Where the group's expiring clock stands, in milliseconds; 0: the command does not need it, or
  // the cluster is at version 1, where keys end by timestamps.
  uint64_t expiring_ms = 0;

  // Writes. A writer of 0: the caller takes care of its own retries.
  storage::WriterId writer;
  uint32_t attempt = 1;
  Timestamp token;

  std::vector<Condition> conditions;  // kWrite
  std::vector<Operation> operations;
  std::vector<Operation> otherwise;

  KeyRange range;      // kDeleteRange
  uint32_t limit = 0;  // kDeleteRange, kExpire: keys
  // kDeleteRange ends once the deleted values have so many bytes; 0: no bound. Set by the leader.
  uint32_t limit_bytes = 0;
  Boxed<KeyListing> listing;  // kDeleteRange. Set by the leader
  // Not logged: the leader has read the command's ranges (range_reader.h).
  bool ranges_read = false;
  // Not logged: that read has found an earlier attempt, so applying the command writes nothing.
  bool is_duplicate = false;

  Timestamp safe_point;  // kSafePoint

  uint64_t verification = 0;  // kVerify: tells it from others; random, not 0

  std::string payload;    // kMachine, kEtcd
  etcd::CommandPtr etcd;  // kEtcd: the payload, parsed

  Boxed<ShardStep> step;  // kShard

  OperationId operation;  // kFence

  Boxed<OutputStep> output;  // kOutput

  Boxed<StandbyStep> standby;  // kStandby

  // kTransaction; conditions and operations are the group's part.
  Boxed<TransactionStep> transaction;

  // kExpire: the voters' median wall clock, in milliseconds, and the replicas' own clocks.
  uint64_t wall_ms = 0;
  std::vector<ClockMark> marks;
  // kExpire: keys that reads wait for. They are deleted if they are due, whatever their turn.
  std::vector<std::string> awaited_keys;
  // kExpire, from cluster version 23: keys that may be records are listed instead of deleted.
  bool lists_records = false;
  // With that: the sorted prefixes of the collections whose due records get later hints.
  std::vector<std::string> stalled_collections;

  // The first key named: holds the outcome that later attempts find. Requires: a write.
  const std::string& PrimaryKey() const;
};

std::string Encode(const Command& command);
// INVALID_ARGUMENT if malformed.
absl::StatusOr<Command> DecodeCommand(std::string_view bytes);
// Nearly always the size of the encoding, or slightly more.
size_t EncodedBytes(const Command& command);
// The timestamp of an entry's last command; 0 if the entry is malformed.
Timestamp LastTimestampOf(std::string_view entry);

// Encodes a write for an entry that it may share with others.
std::string EncodeBatched(const Command& write);
bool IsBatched(std::string_view entry);
// Decodes the first write and removes it from `entry`. Returns false if it is malformed. `write`
// is new or the result of an earlier call, whose memory is reused.
bool TakeBatched(std::string_view* entry, Command* write);
// The command at this position of an entry of either form. INVALID_ARGUMENT if there is none.
absl::StatusOr<Command> DecodeCommandAt(std::string_view entry, uint32_t position);

// Whether the limits of proto/foundation/base/limits.h hold; the error names field, limit and value
// seen.
absl::Status Validate(const Command& command);

// A key whose TTL has elapsed, and which may be a record with index entries.
struct DueRecord {
  std::string key;
  std::string value;
  Timestamp version;
};

struct CommandResult {
  // Not OK: refused, nothing was applied.
  absl::Status status;
  // The group's clock after the command: the client's next token.
  Timestamp applied_at;
  // Its log entry, and its position among the commands of that entry.
  Index index;
  uint32_t position = 0;
  // Found in the history instead of being applied again.
  bool duplicate = false;
  Timestamp earlier_attempt;  // of a duplicate
  // Of a duplicate: it was applied as one of several groups'.
  bool several_groups = false;

  bool conditions_held = true;
  Timestamp version;                   // of everything written; 0 if nothing was
  std::vector<OperationResult> items;  // of the branch that ran
  uint32_t failed_condition = 0;
  Timestamp current_version;  // of that condition's key; 0 if missing

  uint64_t deleted = 0;  // kDeleteRange, kExpire
  bool more = false;     // the limit ended it
  std::string resume_key;
  std::vector<DueRecord> due_records;  // kExpire

  std::string answer;  // kMachine; kShard: StepAnswer; kOutput: OutputAnswer; kTransaction; kEtcd
};

// Whether applying it may add to what is stored, other than tombstones and outcomes.
bool AddsData(const Command& command);
// Whether it begins or decides a change of keys or leases, which a standby refuses.
bool NeedsPrimary(const Command& command);

using CommandCallback = std::function<void(absl::StatusOr<CommandResult>)>;

}  // namespace kvd::shard
